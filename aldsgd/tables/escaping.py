"""Escape text, such as a name that a user chose, so that Markdown and spreadsheets show it as it is."""

import re
from typing import Any

#: Characters that begin inline markup. An underscore inside a word and a lone bracket or ampersand begin none.
_INLINE_MARKUP = re.compile(r"[`*$~]|\\(?![^\W_])|(?<![^\W_])_|_(?![^\W_])|<(?=\S)|(?<=<)!|&(?=#?\w+;)|(?<=\])[(:\[]")
_BLOCK_MARKUP = re.compile(r"^(\d*)((?<=\d)[.)](?= )|(?<!\d)[#>+=-])")
#: Signed numbers with the words that tables put beside them, such as "-0.39 ± 1.29 (n = 5)", and a lone dash.
_SIGNED_NUMBERS = re.compile(
    r"-|[+-](inf|\d[\d.]*(e[+-]?\d+)?)(,? ([+-]?\d[\d.]*(e[+-]?\d+)?|[a-z]+|[±%]|\(n = \d+\)))*"
)
_FORMULA_IN_LINE = re.compile(r'([,;])(?=[ "]*[=@]|"*[+-])')


def printable(text: str) -> str:
    r"""Replace line breaks and control characters by their escape sequences, such as \n."""
    return re.sub(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]", lambda found: ascii(found[0])[1:-1], text)


def escape_markdown(text: str) -> str:
    """Return Markdown that shows this text within a line."""
    return _INLINE_MARKUP.sub(r"\\\g<0>", printable(text))


def escape_paragraph(text: str) -> str:
    """Return Markdown that shows this text as a paragraph, and not as a heading, a list or a quotation."""
    return _BLOCK_MARKUP.sub(r"\1\\\2", escape_markdown(text.lstrip()))


def escape_formula(value: Any) -> Any:
    """Put an apostrophe before text that a spreadsheet would evaluate. Numbers and other values are unchanged."""
    if not isinstance(value, str):
        return value
    text = printable(value)
    is_formula = text.lstrip().startswith(("=", "@", "+", "-")) and not _SIGNED_NUMBERS.fullmatch(text)
    return f"'{text}" if is_formula else text


def escape_comment(text: str) -> str:
    """Return the text for a comment line of a CSV file, which a spreadsheet splits into cells like any other line."""
    return _FORMULA_IN_LINE.sub(r"\1'", printable(text))
