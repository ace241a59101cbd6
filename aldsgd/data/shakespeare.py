"""tinyshakespeare: 1.1 MB of Shakespeare's plays, the usual small text for models of characters.

The plays are in the public domain; Andrej Karpathy put them together for char-rnn.
"""

import hashlib
from pathlib import Path

from aldsgd.support.errors import ConfigError

NAME = "tinyshakespeare"
URL = "https://raw.githubusercontent.com/karpathy/char-rnn/master/data/tinyshakespeare/input.txt"
SHA256 = "86c4e6aa9db7c042ec79f339dcb96d42b0075e16b8fc2e86bf0ca57e2dc565ed"


def text(root: Path, download: bool) -> Path:
    """Its file in the data folder ``root``, fetched if it is missing and ``download`` says so. Raises ConfigError where
    there is none, or another text."""
    path = root / f"{NAME}.txt"
    if download and not path.exists():
        from aldsgd.data.downloads import download_file, downloading

        with downloading(NAME, root):
            download_file([URL], path, "sha256", SHA256)
    if not path.is_file():
        raise ConfigError(
            f"no {NAME} data in {root}: {path.name} is not there; fetch it with --download, or name another folder "
            "with --data or $ALDSGD_DATA"
        )
    if hashlib.sha256(path.read_bytes()).hexdigest() != SHA256:
        raise ConfigError(
            f"{path} is damaged, or another text: remove it and fetch it again with --download; text:PATH names any "
            "text"
        )
    return path
