"""What the cells of a table say: numbers, dates and gaps, as people, spreadsheets and other programs write them.

A column that is numbers, or dates, in two ways is neither until something says which: another column, or the user.
"""

import re
import unicodedata
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import cache, lru_cache
from itertools import pairwise, repeat, takewhile
from typing import Literal

import numpy as np

from aldsgd.files.data_names import Asked as Asked
from aldsgd.support.errors import ConfigError

#: A cell without a value among numbers or dates, in lower case.
GAPS = frozenset(
    "|?|-|--|---|–|—|.|..|...|:|*|na|n/a|n.a.|n.a|nan|none|null|nil|<na>|nat|missing|unknown|not available|n/d|nd|k.a.|"
    "#n/a|#na|#value!|#div/0!|#ref!|#num!|#name?|#null!|(blank)|blank|empty|\\n".split("|")
)
#: The same in a column of text, where "None" and "NA" may be a kind and a country.
BLANKS = frozenset(("", "?", "nan", "NaN", "null", "NULL", "<NA>", "NaT", "#N/A", "\\N"))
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
MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
MONTH = rf"(?P<month>{'|'.join(MONTHS)})[a-z]*\.?"
#: A word before a date, but no month: "Mar 21 - Apr 20" is no day of 2020.
WEEKDAY = rf"(?:(?!{'|'.join(MONTHS)})[a-z]{{3,9}},? )?"
CLOCK = (
    r"(?P<hour>\d\d?)(?P<minutes>:\d\d(?::\d\d(?:[.,]\d+)?)?)(?: ?(?P<half>[ap])\.?m\.?)?"
    r"(?: ?(?:Z|UTC|GMT|(?P<zone>[-+]\d\d:?\d\d)))?"
)
#: A date by year, month and day; by two numbers and a year; by month and year; in words; and a time of day.
YEAR_FIRST, YEAR_LAST, MONTH_YEAR, *IN_WORDS, TIME = (
    re.compile(form, re.I)
    for form in (
        rf"(?P<year>\d{{4}})(?P<mark>[-/.])(?P<month>\d\d?)(?:(?P=mark)(?P<day>\d\d?))?(?:[T ]{CLOCK})?",
        rf"(?P<one>\d\d?)(?P<mark>[-/.])(?P<other>\d\d?)(?P=mark)(?P<year>\d{{4}}|\d\d)(?:,? {CLOCK})?",
        rf"(?P<month>0?[1-9]|1[0-2])[-/.](?P<year>(?:19|20)\d\d)(?:,? {CLOCK})?",
        rf"(?P<year>\d{{4}})[-. ]*{MONTH}(?:[-. ]+(?P<day>\d\d?))?(?: {CLOCK})?",
        rf"{WEEKDAY}(?P<day>\d\d?)[-. ]+{MONTH},?[-. ]*(?P<year>\d{{4}}|\d\d)(?:,? {CLOCK})?",
        rf"{WEEKDAY}{MONTH}(?:[- ](?P<day>\d\d?)\b(?=,?[-. ]+\d))?,?[-. ]*(?P<year>\d{{4}}|\d\d)(?:,? {CLOCK})?",
        CLOCK,
    )
)

DATES = (YEAR_FIRST, YEAR_LAST, MONTH_YEAR, *IN_WORDS, TIME)
#: A month and its year, or its day.
MONTH_ALONE = re.compile(rf"{MONTH} (?P<year>\d\d)", re.I)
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


def day(text: str, dayfirst: bool) -> float | None:
    """Days since 1970 at which tidy ``text`` is, or a time of day in days; None where it is neither.

    A month without a day is its first. Years of two digits are 1969 to 2068, as POSIX has them.
    """
    if text[4:5] == text[7:8] == "-" or text[8:9] == "T":  # 20240131T0930, too
        with suppress(ValueError, OverflowError):  # the usual ones, many times faster
            moment = datetime.fromisoformat(text)
            ahead = moment.utcoffset() or timedelta()
            return (moment.replace(tzinfo=None) - ahead - datetime(1970, 1, 1)) / timedelta(days=1)
    found = next(filter(None, (form.fullmatch(text) for form in DATES)), None)
    if found is None:
        return None
    part = {"year": "1970", "month": "1", "day": None} | found.groupdict()
    month, day_of = part["month"], part["day"]
    if "one" in part:
        month, day_of = part["one"], part["other"]
        month, day_of = (day_of, month) if dayfirst or part["mark"] == "." else (month, day_of)
    month = MONTHS.index(month[:3].lower()) + 1 if month.isalpha() else int(month)
    year = int(part["year"]) + (0 if len(part["year"]) > 2 else 1900 if int(part["year"]) > 68 else 2000)
    hour = int(part["hour"] or 0)
    hour = hour % 12 + 12 * (part["half"] in "pP") if part["half"] else hour
    clock = f"{hour:02}{part['minutes'] or ':00'}{part['zone'] or ''}"
    usual = f"{year:04}-{month:02}-{int(day_of or 1):02}T{clock}"
    return None if usual == text else day(usual, dayfirst)


def when(text: str) -> bool:
    """Whether tidy ``text`` is a date or a time of day."""
    return day(text, True) is not None or day(text, False) is not None


def is_date(cell: str) -> bool:
    """Whether a tidy cell is a date or a time of day, and no number such as 2012.5."""
    return number(cell, ".") is None and when(cell)


@lru_cache(maxsize=2**12)  # texts come again, and are the slowest to tell
def is_value(cell: str) -> bool:
    """Whether a tidy cell is a number or a date."""
    return number(cell, ".") is not None or number(cell, ",") is not None or when(cell)


def readings(texts: Sequence[str], read: Callable, answers: tuple, unclear: Callable) -> dict:
    """Answer -> what ``read(text, answer)`` makes of the texts, of each answer by which it reads all of them; None is
    the answer where both say the same. unclear: whether a text may say two things."""
    tried, found = answers if any(map(unclear, texts)) else answers[:1], {}
    for answer in tried:
        values = [*takewhile(lambda value: value is not None, map(read, texts, repeat(answer)))]
        if len(values) == len(texts):
            found[answer] = values
    same = len(found) == len(tried) and found[tried[0]] == found[tried[-1]]
    return {None: found[tried[0]]} if same else found


def are_codes(texts: Sequence[str]) -> bool:
    """Whether tidy texts are whole numbers of which some have letters that are no unit, as 2WD, and 12A beside 12."""
    some = [text for text in texts if not text.isdecimal()]
    return all(map(CODE.fullmatch, some)) and any(PLACE.fullmatch(text) or not number(text, ".") for text in some)


def of_numbers(texts: Sequence[str]) -> dict[str | None, list[tuple[float, str]]]:
    """Decimal sign -> numbers and units, by each sign that makes numbers of one unit of all the tidy ``texts``.

    Beside 999 the sign in 1,234 is between thousands, beside 1234 it is not; beside 2 it may be either, and so it may
    where it would be the least of all numbers one way, and among the others in the other.
    """
    if max(map(len, texts), default=0) == 2 and any(re.fullmatch(r"\d-", text) for text in texts):
        return {}  # 2- is a grade where no number is longer
    if any(text[0] == "0" for text in texts) and all(map(POINTED, texts)) or are_codes(texts):
        return {}
    found = readings(texts, number, (".", ","), lambda text: "," in text or "." in text)
    for mark, values in [*found.items()]:
        units = {unit for _, unit in values}
        if len(units) > 1 and not (len(units - {""}) == 1 and re.fullmatch(CURRENCY, max(units))):
            del found[mark]
    if plain := len(found) > 1 and {int(text) for text in texts if text.isdecimal()} - {0}:
        pairs = [pair for pair in zip(*found.values(), strict=True) if pair[0] != pair[1]]
        largest = {mark: max(abs(pair[i][0]) for pair in pairs) for i, mark in enumerate(found)}
        decimal, thousands = sorted(found, key=largest.get)
        among = largest[decimal] < min(plain) <= largest[thousands] <= max(plain)
        if not among and max(plain) > min(999, 10 * largest[decimal]):
            del found[thousands if max(plain) > 999 else decimal]
    return found


def are_seasons(texts: Sequence[str]) -> bool:
    """Whether several tidy texts are all like 2009-10 and 2010-11, which are years rather than months."""
    return len(texts) > 2 and all(found and (int(found[1]) + 1) % 100 == int(found[2]) for found in map(SEASON, texts))


def of_dates(texts: Sequence[str]) -> dict[bool | None, list[float]]:
    """Whether days come before months -> days since 1970, by each order that makes dates of all the tidy ``texts``;
    none where what should be years of two digits changes more often than the days or months, as in 24-01-31 and May 31,
    or lies nearer together in other centuries, as births in 45 and 72 do; nor where times stand beside dates, or some
    have seconds and others none: 3:45 beside 1:02:10 is in minutes; nor where 2009-10 and 2010-11 are years."""
    if texts and not when(texts[0]):
        return {}  # most columns, at a glance
    times = map(TIME.fullmatch, texts)
    if len({time and (1 if time["half"] else time["minutes"].count(":")) for time in times}) > 1 or are_seasons(texts):
        return {}
    parts = [found.group("one", "other", "year") for text in texts if (found := YEAR_LAST.fullmatch(text))]
    ones, months = ({part[i] for part in parts} for i in (0, 1))
    if {year for *_, year in parts} == {"01"} != ones and len(ones) < len(months) and max(map(int, months)) < 13:
        return {}  # the first day of each month, as in 14-02-01, or days of 2001
    short = [(one, year) for one, _, year in parts]
    short += [(found["month"], found["year"]) for text in texts if (found := MONTH_ALONE.fullmatch(text))]
    first, last = ({*each} for each in zip(*short, strict=True)) if short else ((), ())
    if short and max(map(int, last)) < 32 and max(map(len, last)) == 2 and max(map(int, months), default=0) < 13:
        # With dashes the year often comes first, too; some day after the 28th tells where it does not.
        either = all("-" in text for text in texts) and all(one.isdecimal() and int(one) < 29 for one in first)
        if len(last) > len(first) / (1 + either):
            return {}
    years = sorted((int(year) - 69) % 100 for year in last if len(year) == 2)
    if max((b - a for a, b in pairwise(years)), default=0) > 100 - (years[-1] - years[0] if years else 0):
        return {}
    orders = readings(texts, day, (True, False), YEAR_LAST.fullmatch)
    for dayfirst, days, others in ((True, ones, months), (False, months, ones)):
        if len(orders) > 1 and {*map(int, days)} == {1} and len(others) > 2:
            return {dayfirst: orders[dayfirst]}  # the first day of each month rather than some days of one
    return orders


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
