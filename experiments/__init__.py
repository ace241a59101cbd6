"""One script per table or figure of the paper, and what they share."""

from aldsgd.support.shared_names import share_name

share_name(__name__)
