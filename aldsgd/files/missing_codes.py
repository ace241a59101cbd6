"""Numbers that stand for no value, as surveys and instruments write them: -999, 999, -200."""

import re

import numpy as np

from aldsgd.support.errors import ConfigError

#: As many nines as a cell holds, one or two less, or as many eights or sevens.
CODE = re.compile(r"-?(?:9+[789]|88+|77+)(?:\.9+)?|-9(?:\.9+)?")


def check_codes(values: np.ndarray, where: str, ends: tuple[float, float] | None = None) -> None:
    """Raise ConfigError if the least or the largest number of a column is a code that lies far from all others.

    ``ends`` is the range of the other numbers, if it is known from training.
    """
    known = values[~np.isnan(values)]
    for tip in (known.min(), known.max()) if len(known) else ():
        count, is_code = np.count_nonzero(known == tip), CODE.fullmatch(f"{tip:.15g}")
        if not is_code and not (tip < -1 and count > max(2, len(known) / 20)):
            continue
        others = ends or [value for value in np.unique(known[known != tip]) if not CODE.fullmatch(f"{value:.15g}")]
        if len(others) < 2:
            continue
        low, high = min(others), max(others)
        are_prices = sum(f"{value:.15g}"[-1] == "9" for value in others[-20:]) > min(len(others), 20) / 2
        if tip > 0:  # a rare 99 among small counts is a number
            is_far = tip > 3 * max(high, -low) and not are_prices and (tip > 900 or count > max(1, len(known) / 100))
        elif is_code:
            is_far = low > tip / 2 and (tip < -10 or low >= 0 and count > 1)
        else:
            is_far = len(others) > 20 and low - tip > high - low
        if is_far:
            raise ConfigError(
                f"{where} has {tip:.15g}, far {'above' if tip > 0 else 'below'} all others: empty these cells if they "
                "mark missing values, and otherwise write the column in another unit"
            )
