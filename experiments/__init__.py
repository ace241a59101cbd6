"""One script per table or figure of the paper, and what they share."""

from aldsgd.compat.names import lost
from aldsgd.support.shared_names import share_name

__getattr__ = lost(__name__)
share_name(__name__)
