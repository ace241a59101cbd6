"""Write plain text, such as a caption, as LaTeX."""

import re
import unicodedata

from aldsgd.tables.escaping import printable

_GREEK = dict(
    zip(
        "αβγδεζηθικλμνξπρστυφχψωΓΔΘΛΞΠΣΦΨΩ",
        "alpha beta gamma delta epsilon zeta eta theta iota kappa lambda mu nu xi pi rho sigma tau upsilon phi chi psi "
        "omega Gamma Delta Theta Lambda Xi Pi Sigma Phi Psi Omega".split(),
        strict=True,
    )
)
#: pdflatex prints these characters, and Latin letters with one of these accents, without any package.
_KNOWN_TO_PDFLATEX = "ßæÆœŒøØłŁı¡¿§°µ·…‘’“”\N{EN DASH}\N{EM DASH}\N{NO-BREAK SPACE}"
_ACCENTS = dict(
    zip("\u0300\u0301\u0302\u0303\u0304\u0306\u0307\u0308\u030a\u030b\u030c\u0327", "`'^~=u.\"rHvc", strict=True)
)
#: What LaTeX does not print as it stands -> what does.
LATEX = {
    "||X - JX||²/n": r"$\|X-JX\|^2/n$", "10⁶": "$10^6$", "±": r"$\pm$", "²": "$^2$", "⁶": "$^6$",
    "×": r"$\times$", "≤": r"$\leq$", "≥": r"$\geq$", "−": "$-$", "‖": r"$\|$", "∇": r"$\nabla$",
    **{character: rf"\{character}" for character in "%&_#${}"},
    "\\": r"\textbackslash{}", "^": r"\textasciicircum{}", "~": r"\textasciitilde{}", "|": r"\textbar{}",
    "<": r"\textless{}", ">": r"\textgreater{}", '"': r"\texttt{\char34}", "[": "{[}",  # an option of the \\ before it
    "*": "{*}", "`": r"\`{}",
}  # fmt: skip
#: A coefficient of AL-DSGD, such as w_N or lambda_tau, and the sign of a number.
_MATH = r"\b(?P<coefficient>w|λ|lambda)_(?P<leader>N|τ|tau)\b|(?P<sign>(?<!\w)-(?=\d))"
#: Both, a hyphen or quote before another, which would join, and any character outside ASCII.
IN_TEXT = re.compile("|".join([_MATH, *map(re.escape, LATEX), "-(?=-)|'(?=')", r"[^\x00-\x7f]"]))
#: Pattern -> replacement, in this order, for a caption in a paper, whose readers know none of this repository's names.
FOR_PRINT = {
    r"^[a-z][\w.]*: ": "",
    r"; docs/\w+\.md has the measurement": "",
    r": [\w/]+\.(py|md|toml)(?=\.( |$))": ": see the repository",
}


def latex_character(character: str) -> str:
    """Return LaTeX for a character outside ASCII. If pdflatex has no glyph for it, it prints the code point."""
    letter, *accents = list(unicodedata.normalize("NFD", character))
    if character in _KNOWN_TO_PDFLATEX:
        return character
    if character in _GREEK:
        return rf"$\{_GREEK[character]}$"
    if letter.isascii() and letter.isalpha() and len(accents) == 1 and accents[0] in _ACCENTS:
        return rf"\{_ACCENTS[accents[0]]}{{{letter}}}"
    # Only XeLaTeX and LuaLaTeX define \Umathcode, and they read any character.
    return rf"\ifdefined\Umathcode {character}\else{{[}}U+{ord(character):04X}{{]}}\fi{{}}"


def replace_special(found: re.Match) -> str:
    if found[0] in LATEX:
        return LATEX[found[0]]
    if found["coefficient"]:
        return ("$w_" if found["coefficient"] == "w" else r"$\lambda_") + ("N$" if found["leader"] == "N" else r"\tau$")
    if found["sign"]:
        return "$-$"
    return f"{found[0]}{{}}" if found[0].isascii() else latex_character(found[0])


def escape_latex(text: str) -> str:
    """Return LaTeX that prints plain text."""
    return IN_TEXT.sub(replace_special, unicodedata.normalize("NFC", printable(text)))


def for_print(text: str) -> str:
    """Rewrite a caption for a paper: without names of scripts or files."""
    for pattern, replacement in FOR_PRINT.items():
        text = re.sub(pattern, replacement, text)
    text = text.strip()
    return text[:1].upper() + text[1:]


def figure_caption(text: str, name: str) -> str:
    r"""Return the lines that ``\input`` puts into a ``figure`` environment: the caption, and the label fig:NAME."""
    size = r"\footnotesize " if len(text) > 700 else ""  # or it would not fit into a column with its figure
    return f"\\caption{{{size}{escape_latex(for_print(text))}}}\n\\label{{{latex_label('fig', name)}}}\n"


def latex_label(kind: str, name: str) -> str:
    return f"{kind}:{re.sub(r'[^A-Za-z0-9_.-]', '-', name)}"
