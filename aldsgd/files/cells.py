"""What the cells of a table say: numbers, dates and gaps, as people, spreadsheets and other programs write them.

A column that is numbers, or dates, in two ways is neither until something says which: another column, or the user.
"""

import re
import unicodedata
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cache, lru_cache
from itertools import pairwise, repeat, takewhile
from typing import Literal

import numpy as np

from aldsgd.support.errors import ConfigError

#: A cell without a value among numbers or dates, in lower case.
GAPS = frozenset(
    "|?|-|--|---|–|—|.|..|...|:|*|na|n/a|n.a.|n.a|nan|none|null|nil|<na>|nat|missing|unknown|not available|n/d|nd|k.a.|"
    "#n/a|#na|#value!|#div/0!|#ref!|#num!|#name?|#null!|(blank)|blank|empty|\\n".split("|")
)
#: The same in a column of text, where "None" and "NA" may be a kind and a country.
BLANKS = frozenset(("", "?", "nan", "NaN", "null", "NULL", "<NA>", "NaT", "#N/A", "\\N"))
#: Beginnings of a last or first row that is none of the table, in lower case.
TOTALS = frozenset(
    "total|totals|grand total|total general|totale|totaal|sum|summe|suma|gesamt|insgesamt|итого|合计|合計|average|mean"
    "|gesamtergebnis|total général|totale complessivo|eindtotaal"
    "|avg|mittelwert|durchschnitt|moyenne|promedio|median|minimum|maximum|std dev|std. dev|stdev|stddev"
    "|standard deviation|standardabweichung|variance|points possible".split("|")
)
CURRENCY = (
    r"(?:US\$|R\$|A\$|C\$|[$€£¥₹₽₩₺₪₫฿₦₴]|Rs\.?|kr\.?|zł|Kč|Fr\.|USD|EUR|GBP|CHF|JPY|CNY|INR|AUD|CAD|SEK|NOK|DKK|PLN|CZK|HUF"
    r"|BRL|MXN|ZAR|TRY|KRW|RUB)"
)
#: What can be measured in letters, perhaps with a prefix of thousands or thousandths; and other units, in any case.
MEASURES = "m g s l L V W J N A F H T B t K C M Hz Pa Wh VA Ah eV cal bar bit bps byte mol Ω ohm Gy Sv Bq lm lx"
UNITS = (
    "kg km cm mm ml kb mb gb tb khz mhz ghz mn mio bn x in inch inches ft foot feet yd yds yards? mi miles? lbs?"
    " pounds? oz gal psi mph kmh kph rpm ppm ppb px fps hp ps kn ha acres? pcs? stk secs? seconds? mins? minutes?"
    " hrs? hours? std d days? w wks? weeks? mo months? y yrs? years? bytes? bits?"
)
UNIT = rf"(?:(?:[μmunpkKMGTcdh]|da)?(?:{MEASURES.replace(' ', '|')})|(?i:{UNITS.replace(' ', '|')}))[23]?"
#: A whole number and letters, which are a code where they are no unit; a single one tells of a gate or a seat rather
#: than of amperes.
CODE = re.compile(r"\d+[^\W\d_]+")
PLACE = re.compile(r"\d+[A-JN-UX-Z]")
#: A hyphen, a minus or a dash.
SIGN = "[-+−–]?"
MONTH = r"(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\.?"
CLOCK = r"\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?(?: ?[ap]\.?m\.?)?(?: ?(?:Z|UTC|GMT|[-+]\d\d:?\d\d))?"
#: What looks like a date or a time of day. pandas decides whether it is one.
DATE = re.compile(
    r"(?=.)(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?"
    r"(?P<day>\d{4}[-/.]\d\d?(?:[-/.]\d\d?)?|\d\d?(?:[-/.]\d\d?[-/.]\d\d(?:\d\d)?|[-/.](?:19|20)\d\d)|\d{8}(?=T)"
    rf"|(?:\d{{1,4}}[-. ]*)?{MONTH}(?:,?[-. ]*\d{{1,4}}){{1,2}}|\d{{4}}[-. ]*{MONTH})?"
    rf"(?:(?(day)(?:T|,? ))(?P<clock>{CLOCK}|(?<=T)\d{{4,6}}Z?))?",
    re.I,
)
#: The formats of a day, with spaces between its parts. Those with {} have the day and the month in either order.
DAY_FORMATS = "%Y %m %d|{} %Y|{} %y|%Y %m|%m %Y|%Y%m%d|%Y %b %d|%Y %b|%d %b %Y|%d %b %y|%b %d %Y|%b %d %y|%b %Y|%b %y"
#: A day and a month in either order, and a year.
YEAR_LAST = re.compile(r"(\d\d?)[-/.](\d\d?)[-/.](\d{4}|\d\d)\b.*")
#: A month, or a year from summer to summer.
SEASON = re.compile(r"(\d{4})[-/](\d\d)").fullmatch
#: 24.12 and 01.2024, which are no numbers where some begin with a zero.
POINTED = re.compile(r"(?:0[1-9]|[12]\d|3[01])\.(?:0[1-9]|1[0-2])|(?:0[1-9]|1[0-2])\.(?:19|20)\d\d").fullmatch
#: A number with decimals as ``unmarked`` writes it.
UNMARKED = re.compile(r"-?\d+e-\d+")
#: Latin letters as wide as those of East Asia -> the usual ones.
NARROW = {0xFEE0 + letter: letter for letter in range(ord("!"), ord("~") + 1)}
#: What the user says for each answer to what a table leaves open.
OPTIONS = {".": "--decimal .", ",": "--decimal ,", True: "--day-first", False: "--no-day-first"}


@dataclass(frozen=True)
class Spelling:
    """How a table writes what can be read in two ways.

    mark: the decimal sign. dayfirst: whether 01/02/2024 is in February. None: nothing tells.
    """

    mark: str | None = None
    dayfirst: bool | None = None

    def beside(self, *others: "Spelling") -> "Spelling":
        """With what this one leaves open by the first of the others that tells."""
        told = zip(*((each.mark, each.dayfirst) for each in (self, *others)), strict=True)
        return Spelling(*(next((answer for answer in answers if answer is not None), None) for answers in told))


def tidy(text: str, form: Literal["NFC", "NFKC"] = "NFKC") -> str:
    """Text without the spaces around it, each letter in its plainest form, or with NFC as people see it."""
    if text.isascii() and text.isprintable() and " " not in text:
        return text  # most cells, many times faster
    text = " ".join(text.split()).strip("\u200b\ufeff")
    return text if text.isascii() else unicodedata.normalize(form, text.translate(NARROW))


def same(text: str) -> str:
    """Equal for tidy texts that perhaps mean the same, whatever their case and a last point; single letters differ by
    theirs."""
    text = "" if text in BLANKS else tidy(text).rstrip(".") if len(text) > 1 else text
    return text.casefold() if len(text) > 1 else text


@cache
def grammar(mark: str) -> re.Pattern:
    """A number with this decimal sign, with its groups of thousands, currency, per cent or unit."""
    group, point = {".": ",", ",": r"\."}[mark], re.escape(mark)
    grouped = rf"[1-9]\d{{0,2}}(?:{group}\d{{3}})+|[1-9]\d{{0,2}}(?:[ '’_]\d{{3}})+"
    grouped += r"|[1-9]\d?(?:,\d{2})+,\d{3}" * (mark == ".")  # as in India
    digits = rf"(?P<digits>(?:(?:{grouped}|\d+)(?:{point}\d*)?|{point}\d+)(?:[eE][-+]?\d+)?)"
    # Not behind a point: 12.png is a file. What is counted stands apart, as in "3 rooms".
    after = rf"(?<![.,])(?P<after>%|‰|°[CF]?|{CURRENCY}|{UNIT}(?:/{UNIT})?|(?<= )[a-zäöü]{{3,12}})"
    return re.compile(
        rf"(?P<open>\()?(?P<sign>{SIGN}) ?(?P<before>{CURRENCY})? ?(?P<second>{SIGN}){digits} ?(?:{after})?(?P<last>-?)"
        r"(?(open)\))"
    )


def number(text: str, mark: str) -> tuple[float, str] | None:
    """The number that tidy ``text`` writes with the decimal sign ``mark``, and its unit; None where it writes none."""
    if text[-1:].isdecimal() and "_" not in text and (mark == "." or "." not in text):
        try:  # the plain ones, many times faster
            return float(text if mark == "." else text.replace(mark, ".")), ""
        except ValueError:
            pass
    if empty := re.fullmatch(rf"({CURRENCY}) ?-|- ?({CURRENCY})", text):  # as accountants write nothing
        return 0.0, empty[1] or empty[2]
    found = grammar(mark).fullmatch(text)
    if not found or found["before"] and found["after"]:
        return None
    digits = re.sub(r"[ '’_]", "", found["digits"])
    digits = digits.replace(",", "") if mark == "." else digits.replace(".", "").replace(",", ".")
    minus = found["open"] or {"-", "−", "–"} & {found["sign"], found["second"], found["last"]}
    return (-1 if minus else 1) * float(digits), found["before"] or found["after"] or ""


def when(text: str) -> bool:
    """Whether tidy ``text`` looks like a date or a time of day."""
    return DATE.fullmatch(text) is not None


def is_date(cell: str) -> bool:
    """Whether a tidy cell is a date or a time of day, and no number such as 2012.5."""
    return number(cell, ".") is None and when(cell)


@lru_cache(maxsize=2**12)  # texts come again, and are the slowest to tell
def is_value(cell: str) -> bool:
    """Whether a tidy cell is a number or a date."""
    return number(cell, ".") is not None or number(cell, ",") is not None or when(cell)


def is_unit(cell: str) -> bool:
    """Whether a tidy cell is a unit or a currency, as in "kg", "[$]" or "k€/m2"."""
    return all(re.fullmatch(rf"%|°[CF]|[kM]?{CURRENCY}|{UNIT}", part) for part in cell.strip("[]()").split("/"))


def are_codes(texts: Sequence[str]) -> bool:
    """Whether tidy texts are whole numbers of which some have letters that are no unit, as 2WD, and 12A beside 12."""
    some = [text for text in texts if not text.isdecimal()]
    return all(map(CODE.fullmatch, some)) and any(PLACE.fullmatch(text) or not number(text, ".") for text in some)


def of_numbers(texts: Sequence[str]) -> dict[str | None, list[tuple[float, str]]]:
    """Decimal sign -> numbers and units, by each sign that makes numbers of one unit of all the tidy ``texts``. The
    sign is None if both give the same."""
    if max(map(len, texts), default=0) == 2 and any(re.fullmatch(r"\d-", text) for text in texts):
        return {}  # 2- is a grade where no number is longer
    if any(text[0] == "0" for text in texts) and all(map(POINTED, texts)) or are_codes(texts):
        return {}
    marks = ".," if any("," in text or "." in text for text in texts) else "."
    found: dict = {}
    for mark in marks:
        values = [*takewhile(bool, map(number, texts, repeat(mark)))]
        units = {value[1] for value in values if value}
        has_one_unit = len(units) < 2 or len(units - {""}) == 1 and re.fullmatch(CURRENCY, max(units))
        if len(values) == len(texts) and has_one_unit:
            found[mark] = values
    return {None: found["."]} if len(found) == len(marks) and found["."] == found[marks[-1]] else found


def are_seasons(texts: Sequence[str]) -> bool:
    """Whether several tidy texts are all like 2009-10 and 2010-11, which are years rather than months."""
    return len(texts) > 2 and all(found and (int(found[1]) + 1) % 100 == int(found[2]) for found in map(SEASON, texts))


def of_dates(texts: Sequence[str]) -> dict[bool | None, np.ndarray]:
    """Whether days come before months -> days since 1970, by each order that makes dates of all the tidy ``texts``.

    The order is None if both give the same. A month without a day is its first, and a time alone is on 1 January 1970.
    """
    parts = [found.group("day", "clock") for found in takewhile(bool, map(DATE.fullmatch, texts)) if found]
    if not parts or len(parts) < len(texts) or are_seasons(texts):
        return {}
    import pandas as pd

    day_of, days = pd.factorize(np.array([day or "" for day, _ in parts], dtype=object))
    clock_of, clocks = pd.factorize(np.array([clock or "" for _, clock in parts], dtype=object))
    # A time alone beside dates is unclear, and 3:45 beside 1:02:10 may be minutes and seconds.
    if "" in days and (len(days) > 1 or len({clock.count(":") for clock in clocks if "m" not in clock.lower()}) > 1):
        return {}
    if _has_doubtful_years([*days]):
        return {}

    def since_1970(words: Iterable[str], form: str) -> np.ndarray:
        moments = pd.to_datetime([*words], format=form, errors="coerce", utc=True).as_unit("us")
        return ((moments - pd.Timestamp(0, unit="s", tz="UTC")) / pd.Timedelta(1, "D").as_unit("us")).to_numpy()

    times = since_1970((f"1970-01-01T{clock or '00:00'}" for clock in clocks), "mixed")
    spaced = [" ".join(re.findall(r"\d+|(?<![a-z])[a-z]{3}", day.lower())) or "1970 01" for day in days]
    orders = {True: "%d %m", False: "%m %d"}
    has_points = any("." in day and YEAR_LAST.fullmatch(day) for day in days)  # only those who begin with the day do so
    readings: dict = {}
    for dayfirst in [True] if has_points else orders:
        dates = np.full(len(days), np.nan)
        for form in DAY_FORMATS.replace("{}", orders[dayfirst]).split("|"):
            if len(unread := np.flatnonzero(np.isnan(dates))):
                dates[unread] = since_1970((spaced[i] for i in unread), form)
        if not np.isnan(values := dates[day_of] + times[clock_of]).any():
            readings[dayfirst] = values
    are_equal = has_points and readings or len(readings) == 2 and np.array_equal(*readings.values())
    return {None: readings[True]} if are_equal else readings


def _has_doubtful_years(days: list[str]) -> bool:
    """Whether two digits at the end may be no year, as in 24-01-31 and May 31, or not one from 1969 to 2068."""
    short = re.compile(r"(\d\d?(?=\W\d+\W)|[^\W\d]+(?= \d\d$))(?:\W(\d+))?\W(\d\d)")
    parts = [found.groups() for found in map(short.fullmatch, days) if found]
    if not parts:
        return False
    first, middle, last = ({*column} for column in zip(*parts, strict=True))
    if max(map(int, last)) < 32 and all(int(month or 1) < 13 for month in middle):
        # A year changes less often than a day. With dashes it often comes first, unless a day after the 28th does.
        may_lead = all("-" in day for day in days) and all(one.isdecimal() and int(one) < 29 for one in first)
        if len(last) > len(first) / (1 + may_lead) or last == {"01"} != first and len(first) < len(middle):
            return True
    # Births in 45 and 72 lie nearer together as 1945 and 1972 than as 2045 and 1972.
    years = sorted((int(year) - 69) % 100 for year in last)
    return max((b - a for a, b in pairwise(years)), default=0) > 100 - (years[-1] - years[0])


def filled(cells: Iterable[str]) -> list[str]:
    """The tidy cells that are no gaps."""
    return [cell for cell in cells if cell.lower() not in GAPS]


def spelling(columns: Iterable[Sequence[str]]) -> Spelling:
    """How a table writes numbers and dates, by the columns of tidy cells that can be read in one way only."""
    texts = [filled({*column}) for column in columns]
    both: tuple[Iterable[dict], ...] = map(of_numbers, texts), map(of_dates, texts)
    told = ({[*found][0] for found in each if len(found) == 1} - {None} for each in both)
    return Spelling(*(answers.pop() if len(answers) == 1 else None for answers in told))


def settled(texts: Sequence[str], found: dict, known: object, place: str) -> tuple | None:
    """The answer and the values of ``found`` that hold, None where it is empty. known: the answer of the rest of the
    table, or the user's. Raises ConfigError, with both readings, where there are two and none is known."""
    if len(found) < 2 or known in found:
        return (known, found[known]) if len(found) > 1 else next(iter(found.items()), None)
    (one, ones), (other, others) = found.items()
    text, *both = next(each for each in zip(texts, ones, others, strict=True) if each[1] != each[2])
    a, b = (f"{each[0]:.15g}" if isinstance(each, tuple) else shown_day(each) for each in both)
    raise ConfigError(f"{place} has {text}, which is {a} ({OPTIONS[one]}) or {b} ({OPTIONS[other]}): say which")


def shown_day(days: float) -> str:
    """A date, with its time if it has one."""
    return str(np.datetime64(round(86400 * days), "s")).removesuffix("T00:00:00")
