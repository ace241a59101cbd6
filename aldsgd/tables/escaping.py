"""Escape text, such as a name that a user chose, so that terminals and spreadsheets show it as it is."""

import re
from typing import Any

#: Signed numbers with the words that tables put beside them, such as "-0.39 ± 1.29 (n = 5)", and a lone dash.
_SIGNED_NUMBERS = re.compile(
    r"-|[+-](inf|\d[\d.]*(e[+-]?\d+)?)(,? ([+-]?\d[\d.]*(e[+-]?\d+)?|[a-z]+|[±%]|\(n = \d+\)))*"
)


def printable(text: str) -> str:
    r"""Replace line breaks and control characters by their escape sequences, such as \n."""
    return re.sub(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]", lambda found: ascii(found[0])[1:-1], text)


def escape_formula(value: Any) -> Any:
    """Put an apostrophe before text that a spreadsheet would evaluate. Numbers and other values are unchanged."""
    if not isinstance(value, str):
        return value
    text = printable(value)
    is_formula = text.lstrip().startswith(("=", "@", "+", "-")) and not _SIGNED_NUMBERS.fullmatch(text)
    return f"'{text}" if is_formula else text
