"""The table of the built-in datasets. A new row is all that a new dataset needs (docs/data.md). Imports no torch."""

from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from aldsgd.support.errors import ConfigError


@dataclass(frozen=True, kw_only=True)
class DatasetInfo:
    """One row of the table.

    Attributes:
        title: Its name in tables and figures.
        shape: The shape of one sample, (C, H, W) for images.
        classes: The number of classes.
        sizes: The numbers of training and test samples. A copy with other numbers is rejected.
        mean, std: The statistics of each channel, on a scale of 0 to 1. By default, those of the training images.
        augment: Whether the presets' random crops and horizontal flips suit it.
        pattern: A regular expression for the names of its folders and archives. By default, its own name.
        torchvision_class, torchvision_folder: The class that downloads it, and the folder that this class fills.
        repository: Its repository on the Hugging Face hub, and the folder of its Parquet files there.
        kind: "images" are searched for in the data folder. The two other kinds have loaders of their own.
    """

    title: str
    shape: tuple[int, ...]
    classes: int
    sizes: tuple[int, int]
    mean: tuple[float, ...] | None = None
    std: tuple[float, ...] | None = None
    augment: bool = False
    pattern: str = ""
    torchvision_class: str = ""
    torchvision_folder: str = ""
    repository: tuple[str, str] | None = None
    kind: Literal["images", "bundled", "text"] = "images"

    def counted(self, train: int, test: int) -> str:
        """Describe the sizes of a copy next to the right ones."""
        return f"{train:,} training and {test:,} test images instead of {self.sizes[0]:,} and {self.sizes[1]:,}"

    def check_sizes(self, path: Path, train: int, test: int) -> None:
        """Raise ConfigError unless the copy at ``path`` has all training and test images."""
        if self.sizes == (test, train) and train != test:
            raise ConfigError(f"{path} has {self.counted(train, test)}: its training and test sets are swapped")
        if self.sizes != (train, test):
            raise ConfigError(
                f"{path} has {self.counted(train, test)}: replace it, or download the data set with --download "
                "(to train on other images, use --data folder:PATH)"
            )


# The statistics are those of public training scripts, MATCHA's among them. CIFAR-10's deviations are the mean over the
# images of each image's own deviation; over all pixels they are 0.2470, 0.2435 and 0.2616.
DATASETS = {
    "digits": DatasetInfo(title="digits", shape=(1, 8, 8), classes=10, sizes=(1438, 359), kind="bundled"),
    "mnist": DatasetInfo(
        title="MNIST",
        shape=(1, 28, 28),
        classes=10,
        sizes=(60_000, 10_000),
        mean=(0.1307,),
        std=(0.3081,),
        pattern=r"(?<![a-z])mnist",
        torchvision_class="MNIST",
        torchvision_folder="MNIST/raw",
    ),
    "svhn": DatasetInfo(
        title="SVHN",
        shape=(3, 32, 32),
        classes=10,
        sizes=(73_257, 26_032),
        mean=(0.4377, 0.4438, 0.4728),
        std=(0.1980, 0.2010, 0.1970),
        torchvision_class="SVHN",
        torchvision_folder="SVHN",
    ),
    "fashionmnist": DatasetInfo(
        title="Fashion-MNIST",
        shape=(1, 28, 28),
        classes=10,
        sizes=(60_000, 10_000),
        mean=(0.2860,),
        std=(0.3530,),
        pattern=r"fashion|fmnist",
        torchvision_class="FashionMNIST",
        torchvision_folder="FashionMNIST/raw",
        repository=("zalando-datasets/fashion_mnist", "fashion_mnist"),
    ),
    "cifar10": DatasetInfo(
        title="CIFAR-10",
        shape=(3, 32, 32),
        classes=10,
        sizes=(50_000, 10_000),
        mean=(0.4914, 0.4822, 0.4465),
        std=(0.2023, 0.1994, 0.2010),
        augment=True,
        pattern=r"cifar[-_ ]?10(?!\d)",
        torchvision_class="CIFAR10",
        torchvision_folder="cifar-10-batches-py",
        repository=("uoft-cs/cifar10", "plain_text"),
    ),
    "cifar100": DatasetInfo(
        title="CIFAR-100",
        shape=(3, 32, 32),
        classes=100,
        sizes=(50_000, 10_000),
        mean=(0.5071, 0.4867, 0.4408),
        std=(0.2675, 0.2565, 0.2761),
        augment=True,
        pattern=r"cifar[-_ ]?100(?!\d)",
        torchvision_class="CIFAR100",
        torchvision_folder="cifar-100-python",
        repository=("uoft-cs/cifar100", "cifar100"),
    ),
    "tinyshakespeare": DatasetInfo(title="tinyshakespeare", shape=(64,), classes=65, sizes=(15_680, 1740), kind="text"),
}
#: The datasets whose images are searched for in the data folder.
IMAGE_SETS = tuple(name for name, info in DATASETS.items() if info.kind == "images")
#: The datasets on which a model classifies images, as the paper's six experiments need.
CLASSIFICATION_SETS = tuple(name for name, info in DATASETS.items() if info.kind != "text")
