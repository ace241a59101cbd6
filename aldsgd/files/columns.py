"""What a column is taken for: numbers, dates or texts, all of its cells read alike or refused; and its inputs."""

import re
import warnings
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from math import inf, isnan

import numpy as np
import pandas as pd

from aldsgd.files import cells as written
from aldsgd.files.cells import Spelling, same, tidy
from aldsgd.files.missing_codes import check_codes
from aldsgd.support.errors import ConfigError, amount, brief

#: So many different values are few.
FEW = 20
#: Values of a column of text that have inputs of their own; the rarer ones share one.
MOST_VALUES = 256
#: Names of columns that number the rows, or what they are about.
ID = re.compile(
    r"(?i:(?:index|idx|key|#|(?:row|sl?\.?)?[ _.]?(?:id|no|nr|num|number|names?)\.?|row|unnamed: 0(?:\.\d+)?|level_0))"
    r"|(?:.*[\s_.\-])?(?i:id|uuid|guid)|.*[a-z](?:Id|ID)"
)
#: Headings of classes, which some programs write as 0.0, 1.0, 2.0.
CLASSES = re.compile("class|label|categor|species", re.IGNORECASE)
#: A number with a note, or with a power.
RAISED = re.compile("\\d[⁰¹²³⁴-⁹]")
#: 1:10 and 1:50, which may be hours with minutes, or one part in ten; and names of ratios, unlike a duration.
PARTS = re.compile(r"1:[1-9]\d").fullmatch
RATIO = re.compile("ratio(?!n)|dilut|odds|scale|proportion", re.I)


@dataclass(frozen=True)
class Measured:
    """A column of numbers, or of dates in days: values float64 (N,), NaN for a gap, and how they were written; whole:
    without decimals."""

    values: np.ndarray
    kind: str = "number"
    whole: bool = False
    unit: str = ""
    spelt: Spelling = Spelling()


@dataclass(frozen=True)
class Column:
    """What a column is taken for.

    kind: "number", "date" (in days) or "text", of which each of ``values`` has an input of its own, and all others
    share the last one if there is a ``rest``. spelt: how it writes numbers and dates. mean, std: of each input over the
    training rows. about: what there is to say of it.
    """

    name: str
    kind: str
    about: str
    values: tuple[str, ...] = ()
    rest: bool = False
    spelt: Spelling = Spelling()
    mean: tuple[float, ...] = ()
    std: tuple[float, ...] = ()

    @property
    def width(self) -> int:
        """How many inputs it becomes."""
        return len(self.values) + self.rest if self.kind == "text" else 1

    @property
    def ends(self) -> tuple[float, float, str]:
        """Between which its numbers are, and their unit, as in "numbers from 1 to 9 kg"."""
        found = re.match(r"numbers from (\S+) to (\S*\d)(?: ([^\s,]+))?", self.about)
        low, high = (float(end.replace(",", "")) for end in found.groups()[:2]) if found else (0.0, 0.0)
        return low, high, found and found[3] or ""

    def fitted(self, values: np.ndarray, train: np.ndarray) -> "Column":
        """Return the column with the statistics of the rows ``train`` (N,) bool; ``values`` is from ``column_of``."""
        if self.kind != "text":
            known = ~np.isnan(values)
            own = values[train & known] if (train & known).any() else values[known]
            return replace(self, mean=(own.mean(),), std=(own.std() or 1.0,))
        shares = np.bincount(values[train], minlength=self.width)[: len(self.values)] / train.sum()
        mean = (*shares, *[1 - shares.sum()] * self.rest)
        return replace(self, mean=mean, std=tuple(np.sqrt(p * (1 - p)) or 1.0 for p in np.clip(mean, 0, 1)))

    def inputs(self, cells: pd.Series, place: str, spelt: Spelling, usual: Spelling) -> np.ndarray:
        """Standardised inputs float32 (N, width); a gap among numbers has their mean. spelt, usual: how these rows
        write numbers and dates, and how the table did. Raises ConfigError."""
        mean, std, where = np.array(self.mean), np.array(self.std), f"column {brief(self.name)} of {place}"
        if self.kind == "text":  # the last row is that of no value
            each = np.where(np.eye(self.width + 1, self.width), 1 - mean, -mean) / std
            return each.astype(np.float32)[self.codes(cells)]
        if written.are_codes([f"1{self.ends[2]}"]):  # letters that were a unit when this model was saved
            cells = cells.astype(str).str.removesuffix(self.ends[2])
        read = measured(cells, spelt.beside(self.spelt, usual), self.name, place)
        read = dated(read) if read and self.kind == "date" else read
        if read is None or read.kind != self.kind and not np.isnan(read.values).all():
            raise ConfigError(f"{where} must hold {self.kind}s, as in training")
        if self.kind == "number":
            self.check(read, where)
            if max(map(abs, self.ends[:2])) < 1000 <= np.nanmax(np.abs(read.values), initial=0):
                measured(cells, spelt, self.name, place)  # 1.125 may be the first of thousands: these rows have to tell
        last, latest = re.search(r" to (\d+)-", self.about), 1970 + np.nanmax(read.values, initial=-np.inf) / 365.25
        late = self.kind == "date" and last and latest > int(last[1]) + 50
        if late and not re.search(r"\d{4}", str(cells.iloc[np.nanargmax(read.values)])):  # 45 was 1945
            told = f"{where} has a day in {latest:.0f}, and none after {last[1]} in training"
            raise ConfigError(f"{told}: write years of four digits")
        found = ((read.values[:, None] - mean) / std).astype(np.float32)
        found[np.isnan(found)] = 0
        return found

    def check(self, read: Measured, where: str) -> None:
        """Raise ConfigError for numbers that are not finite, or in another unit than in training, which a sign of money
        alone does not tell."""
        most, (low, high, unit) = np.nanmax(np.abs(read.values), initial=0.0), self.ends
        if np.isinf(most):
            raise ConfigError(f"{where} has numbers that are not finite: leave these cells empty")
        if read.unit not in ("", unit) and (unit or not re.fullmatch(written.CURRENCY, read.unit)):
            raise ConfigError(f"{where} is in {read.unit}, and had {unit or 'no unit'} in training: write it so")
        if unit == "%" and not read.unit and 0 < most <= 1:
            raise ConfigError(f"{where} has {most:g}, which is {most:g} % or {100 * most:g} %: write the sign")
        check_codes(read.values, where, (low, high))
        slack = 0.1 * (high - low)
        outside = low < high and ((read.values < low - slack) | (read.values > high + slack)).any()  # medians take long
        if outside and not low - slack <= (usual := np.nanmedian(read.values)) <= high + slack:
            told = f"{where} is about {usual:.6g}, and was from {low:.6g} to {high:.6g} in training"
            warnings.warn(f"{told}: check that both use the same unit", stacklevel=2)

    def codes(self, cells: pd.Series) -> np.ndarray:
        """Which of its inputs is 1 for each cell, int64 (N,); -1 for none."""
        place = {key(value): i for key in (same, str) for i, value in enumerate(self.values)}
        other = len(self.values) if self.rest else -1
        codes, texts = texts_of(cells)
        if other < 0 and (new := [text for text in written.filled(texts) if same(text) not in place]):
            told = f"column {brief(self.name)} has {brief(new[0])}, which training never saw: a gap"
            warnings.warn(told, stacklevel=2)
        gaps = dict.fromkeys(written.GAPS, place.get("", other))  # words for it, too, where training had no such value
        places = [place.get(text, place.get(same(text), gaps.get(text.lower(), other))) for text in texts]
        return np.array(places, dtype=np.int64)[codes]


def column_of(cells: pd.Series, spelt: Spelling, place: str) -> tuple[Column, np.ndarray] | str:
    """What a column is taken for, without its statistics, and its numbers or codes (N,); or why it is left out."""
    name = str(cells.name)
    read = measured(cells, spelt, name, place)
    if read is None:
        return column_of_text(cells, name)
    read = dated(read)
    values, gaps = read.values, np.isnan(read.values)
    if gaps.all():
        return "no values"
    check_meaning(cells, read, f"column {brief(name)} of {place}")
    if not np.nanmax(np.abs(values)) < 1e150:  # whose squares are none
        raise ConfigError(f"column {brief(name)} of {place} has numbers that are not finite: leave these cells empty")
    steps = np.diff(values) == 1 if read.kind == "number" and whole(values) and len(values) > 1 else np.zeros(1)
    # An id that counts up tells nothing but how the table was sorted.
    counted = ID.fullmatch(name) and steps.mean() > 0.5 and (np.diff(values) > 0).all()
    # pandas saves the places of rows also after they were drawn or sorted. A scale, such as 0, 5, 10, has equal steps.
    is_index = name.startswith("Unnamed: ") and read.kind == "number" and whole(values) and not gaps.any()
    if counted or is_index and (steps.mean() > 0.5 or len({*values}) == len(values) and np.ptp(np.diff(values))):
        return "the numbers of the rows"
    ends = np.nanmin(values), np.nanmax(values)
    low, high = (written.shown_day(end) if read.kind == "date" else f"{end:,.6g}" for end in ends)
    about = [f"{read.kind}s from {low} to {high} {read.unit}".strip()]
    about += ["by its name an id"] * bool(ID.fullmatch(name))
    about += ["counting the rows"] * bool(steps.all()) + [amount(gaps.sum(), "gap")] * bool(gaps.any())
    return Column(name, read.kind, ", ".join(about), spelt=read.spelt), values


def column_of_text(cells: pd.Series, name: str) -> tuple[Column, np.ndarray] | str:
    """``column_of`` for text."""
    codes, names = classes_of(cells)
    counts = np.bincount(codes, minlength=len(names))
    blank = int(names[0] == "")
    if len(names) > len(codes) / 2 or len(names) - blank > max(FEW, counts[blank:].sum() / 2):
        return f"text of {len(names) - blank:,} different values"
    kept = np.sort(np.argsort(-counts, kind="stable")[: len(names) if len(names) <= MOST_VALUES else MOST_VALUES - 1])
    rest = len(kept) < len(names)
    place = np.full(len(names), len(kept))
    place[kept] = np.arange(len(kept))
    shown = ", ".join(names[i] or "(blank)" for i in kept[:5]) + ", ..." * (len(names) > 5)
    about = f"text of {len(names)} values ({shown})" + f", the {len(names) - len(kept)} rarest as one" * rest
    about += f", {apart}" if (apart := spelt_apart(names)) else ""
    if blank and len(names) > 2 and counts[1:].max() == 1:
        about += ", each in one row: fill the blank cells, where they mean the one above"
    return Column(name, "text", about, tuple(names[i] for i in kept), rest), place[codes]


def targets_of(
    cells: pd.Series, spelt: Spelling, place: str, task: str | None, few: bool = False
) -> tuple[np.ndarray, tuple[str, ...] | None, str]:
    """Classes int64 (N,), -1 for a gap, and their names; or numbers to regress on, NaN for a gap, None, and their
    unit. few: whether it may be one value."""
    name, where = str(cells.name), f"column {brief(str(cells.name))} of {place}"
    answers = cells.dtype.kind == "b" or cells.dtype.kind == "O" and truths(texts_of(cells)[1])
    if read := None if answers else measured(cells, spelt, name, place):
        read = dated(read)
        check_meaning(cells, read, where)
        known = read.values[~np.isnan(read.values)]
        found = np.unique(known)
        # Whole numbers are classes, unless hardly any of them comes again; 1.0 is one to regress on, but in a column of
        # classes.
        named = CLASSES.search(name) and len(found) <= FEW and whole(found)
        classes = not read.unit and (read.whole or named) and len(found) <= len(known) / 2
        if (few or len(found) != 1) and (task == "regression" or task is None and not classes):
            return read.values, None, "days since 1970-01-01" if read.kind == "date" else read.unit
    elif task == "regression":
        raise ConfigError(f"{where} is text, which cannot be a regression target: leave the task out")
    codes, names = classes_of(cells, read)
    blank = int(names[:1] == [""])
    codes, names = codes - blank, names[blank:]
    if not few and len(names) > (codes >= 0).sum() / 2:
        told = f"{where} has a class for nearly every row, such as {brief(names[0])}"
        raise ConfigError(f"{told}: write plain numbers there, or name another target")
    if len(names) < (1 if few else 2):
        raise ConfigError(f"{where} has one value, {brief(''.join(names))}: predict another, as {place},COLUMN")
    return codes.astype(np.int64), tuple(names), ""


def truths(texts: Sequence[str]) -> list[float] | None:
    """Tidy texts of yes and no as 1 and 0, with NaN for gaps; None where there are others."""
    known = {"true": 1.0, "false": 0.0} | dict.fromkeys(written.GAPS, np.nan)
    found = [known.get(text.lower()) for text in texts]
    return None if None in found or np.isnan(found).all() else found


def texts_of(cells: pd.Series) -> tuple[np.ndarray, list[str]]:
    """Which text each cell holds, int64 (N,), and the tidy texts; that of a blank cell is the last one."""
    try:
        codes, found = pd.factorize(cells)
    except TypeError:  # lists and the like, which some formats hold, and others as arrays
        codes, found = pd.factorize(cells.map(lambda cell: str(cell.tolist() if hasattr(cell, "tolist") else cell)))
    # Whole numbers with a gap are floats to pandas.
    return codes, [*(tidy(f"{text:.15g}" if isinstance(text, float) else str(text), "NFC") for text in found), ""]


def measured(cells: pd.Series, spelt: Spelling, name: str, place: str) -> Measured | None:
    """The numbers or dates of a column; None where it holds something else.

    Raises ConfigError, naming a line, where a few cells of many numbers are none, and for dates that say two things.
    """
    words = isinstance(cells.dtype, pd.CategoricalDtype) and cells.cat.categories.dtype == "str"
    if isinstance(cells.dtype, pd.CategoricalDtype) and not words or cells.dtype == object:
        cells = cells.astype(object).infer_objects()
        if pd.api.types.infer_dtype(cells) == "decimal":  # of databases, whose points are decimal
            spelt = Spelling(".", spelt.dayfirst)
    if dates := pd.api.types.is_datetime64_any_dtype(cells):
        cells = pd.to_datetime(cells, utc=True) - pd.Timestamp("1970-01-01", tz="UTC")
    if pd.api.types.is_timedelta64_dtype(cells):
        days = (cells / pd.Timedelta(days=1)).to_numpy(dtype=float)
        return Measured(days, "date") if dates else Measured(days, unit="days")
    if pd.api.types.is_numeric_dtype(cells):
        values = cells.to_numpy(dtype=float, na_value=np.nan)
        gaps = bool(np.isnan(values).any())  # with which whole numbers are floats to pandas
        return Measured(values, whole=not pd.api.types.is_float_dtype(cells) or gaps and whole(values))
    codes, seen = texts_of(cells)
    if answers := truths(seen):
        return Measured(np.array(answers)[codes], whole=True)
    texts, where = [*map(tidy, seen)], f"column {brief(name)} of {place}"
    # Among many numbers stars and the like stand for those that are withheld; elsewhere they may be marks.
    known = [text for text in written.filled(texts) if text.strip("*~†'-") or len(texts) <= FEW]

    def of_cells(values: Iterable[float]) -> np.ndarray:
        return np.array([*map(dict(zip(known, values, strict=True)).get, texts)], dtype=float)[codes]

    if read := written.settled(known, written.of_numbers(known), spelt.mark, where):
        if raised := next(filter(RAISED.search, seen), None):
            raise ConfigError(f"{where} has {raised}, with a note or a power: write the number alone, as 12.5 or 1e4")
        values, point = of_cells(value for value, _ in read[1]), read[0] or "."
        # Whole numbers with a gap are floats to pandas, which saves them as 1.0.
        floats = np.isnan(values).any() and all(text.endswith(f"{point}0") for text in known)
        plain = bool(floats or not any(point in text for text in known)) and whole(values)
        return Measured(values, "number", plain, max((unit for _, unit in read[1]), default=""), Spelling(mark=read[0]))
    if read := written.settled(known, written.of_dates(known), spelt.dayfirst, where):
        return Measured(of_cells(read[1]), "date", spelt=Spelling(dayfirst=read[0]))
    if len(texts) > min(FEW, len(codes) / 2) and not written.are_seasons(known) and not written.are_codes(known):
        refuse_odd(cells, codes, texts, where)
    return None


def dated(read: Measured) -> Measured:
    """The same, as dates where all numbers are days such as 20240131, which are farther apart than these."""
    known = read.values[~np.isnan(read.values)]
    if read.kind == "date" or read.unit or not len(known) or not 18000101 <= known.min() <= known.max() < 21000101:
        return read
    if not whole(known) or not ((known // 100 % 100 <= 12) & (known % 100 <= 31)).all():
        return read
    days = pd.to_datetime(pd.Series(read.values).astype("Int64").astype("string"), format="%Y%m%d", errors="coerce")
    found = ((days - pd.Timestamp("1970-01-01")) / pd.Timedelta(days=1)).to_numpy(dtype=float)
    return read if np.isnan(found).sum() > len(read.values) - len(known) else Measured(found, "date")


def whole(values: np.ndarray) -> bool:
    """Whether all numbers are whole, gaps aside."""
    return not (np.floor(values) < values).any()


def check_meaning(cells: pd.Series, read: Measured, where: str) -> None:
    """Raise ConfigError for times that may be ratios, years in brackets, and numbers that may stand for a gap."""
    if read.kind == "date":
        texts = {str(text).strip() for text in cells.dropna().unique()[:1000]}
        named = RATIO.search(str(cells.name)) and all(re.fullmatch(r"\d+:\d+", text) for text in texts)
        if named or 1 < len(texts) <= FEW / 2 and all(map(PARTS, texts)):  # lengths of time are more than dilutions
            told = f"{where} has {cells.dropna().iloc[0]}, which may be a ratio or a time"
            raise ConfigError(f"{told}: write a number such as 0.1, or a time such as 01:10:00")
        return
    years = -2100 < np.fmin.reduce(read.values, initial=inf) <= -1800 and np.nanmax(read.values) <= -1800
    if years and (text := str(cells.dropna().iloc[0]))[0] == "(":
        raise ConfigError(f"{where} has {text}, a year or a number below zero: write it without brackets")
    check_codes(read.values, where)


def refuse_odd(cells: pd.Series, codes: np.ndarray, texts: list[str], where: str) -> None:
    """Raise ConfigError where nearly all of many cells are numbers, or dates, and a few are not, or the same few words
    stand in many."""
    filled = np.array([text.lower() not in written.GAPS for text in texts])
    numbers = (written.number(text, ".") or written.number(text, ",") for text in texts)
    for what, found in (("numbers", numbers), ("dates", map(written.when, texts))):
        strange = filled & ~np.array([*map(bool, found)])
        odd, some = strange[codes], filled[codes].sum()
        if not odd.any():
            told = f"{where} has {what} of several units or forms"
            raise ConfigError(f"{told}: write all alike, dates as 2024-12-31, or remove the column")
        if odd.sum() < 0.1 * some or strange.sum() < 0.05 * filled.sum():
            told = f"{where} holds {what}, but {brief(texts[codes[odd.argmax()]])} in line {cells.index[odd.argmax()]}"
            raise ConfigError(f"{told}: write one there, empty the cell, or remove the column")


def classes_of(cells: pd.Series, read: Measured | None = None) -> tuple[np.ndarray, list[str]]:
    """Which value each cell has, int64 (N,), and the values, sorted, "" for gaps first. read: the numbers of the cells,
    by which these are sorted then. Digits keep their form, in which 007 is not 7 and long ids differ."""
    codes, texts = texts_of(cells)
    values, plain = np.full(len(texts), np.nan), read and read.kind == "number" and not read.unit
    values[codes] = read.values if read else 0
    keys = []
    for value, text in zip(values.tolist(), texts, strict=True):
        name = f"{value:.15g}" if plain and not text.isdecimal() else text
        keys.append((-inf, "") if isnan(value) or text in written.BLANKS else (value, name))
    place = {name: i for i, (_, name) in enumerate(sorted({keys[code] for code in pd.unique(codes)}))}
    return np.array([place.get(name, -1) for _, name in keys])[codes], [*place]


def spelt_apart(names: Iterable[str]) -> str:
    """Values that perhaps mean the same, as "Dog and dog apart"; nothing where there are none."""
    spellings: dict[str, list[str]] = {}
    for name in names:
        spellings.setdefault(same(name), []).append(name)
    found = [" and ".join(each) for key, each in spellings.items() if key and len(each) > 1]
    return f"{'; '.join(found[:3])} apart" if found else ""
