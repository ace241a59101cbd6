"""The names that many tables and figures share."""

MODELS = {"worst": "worst worker", "mean": "mean worker", "averaged": "averaged model"}
#: Parts of the labels in stored lists of runs -> the names that readers see.
METHOD_NAMES = {"D-PSGD (released schedule)": "authors' D-PSGD", "on released schedule": "on authors' D-PSGD"}


def shown_label(label: str) -> str:
    """Return what a reader sees of a run's label."""
    for stored, shown in METHOD_NAMES.items():
        label = label.replace(stored, shown)
    return label
