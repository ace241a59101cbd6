"""The baselines under a name that no user's package can hide. Their files are in the top-level ``baselines`` folder.

Only a checkout has this file. An installation puts that folder here instead (pyproject.toml).
"""

from typing import TYPE_CHECKING

from aldsgd.support.installation import baselines_folder

if TYPE_CHECKING:
    from baselines import *  # noqa: F403

__path__ = [str(baselines_folder())]
