"""The text of a file, in whatever letters and packing it was saved."""

import bz2
import gzip
import lzma
import re
import zipfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import combinations
from pathlib import Path

from aldsgd.support.errors import ConfigError, brief, one_line, plain
from aldsgd.support.paths import user_path

PACKED: dict[bytes, Callable] = {b"\x1f\x8b": gzip.open, b"BZh": bz2.open, b"\xfd7zXZ": lzma.open}
#: How texts begin that say that their letters have 32 bits, or 16.
MARKS = {"\ufeff".encode(f"utf-{bits}-{order}"): f"utf-{bits}" for bits in (32, 16) for order in ("le", "be")}
#: Encodings of Chinese, Japanese and Korean from before UTF-8.
ASIAN = ["cp932", "gb18030", "big5", "cp949", "euc_jp"]
#: Windows' code pages: the letters beside a to z of some languages of each, and where some of them never stand.
PAGES = {
    "cp1252": ("àâæçéèêëîïôœùûü áéíñóúü àáâãçéêíóôõú àèéìòù äöüß åäöéü æøåé äöšž áæéíðóöúýþ", "ñ(?![aeiouáéíóú])"),
    "cp1250": ("ąćęłńóśźż áčďéěíňóřšťúůýž áäčďéíľňóôšťúýž ŕĺ áéíóöőúüű ăâîşţ čćđšž",
               "[ńśź][aeiouy]|ăo|[^aeiouy ][čćř](?![aeiouyáéíóú])"),
    "cp1254": ("âçğı\u0307îöşüû", "[ğı][ğı]"),
}  # fmt: skip


@contextmanager
def reading(path: Path) -> Iterator[None]:
    """Inside, what a file raises that is damaged, or needs a package, becomes a ConfigError that names it."""
    try:
        yield
    except ConfigError:
        raise
    except ImportError as error:
        raise ConfigError(f"{path} needs another package ({one_line(error)}): install it, or save as CSV") from None
    except Exception as error:  # each format has errors of its own
        reason = getattr(error, "strerror", None) or one_line(error)
        raise ConfigError(f"{plain(str(path))} cannot be read ({reason}): name a whole file, such as a CSV") from None


def content_of(path: Path, most: int = -1) -> bytes:
    """The bytes of a file, or at ``most`` so many, unpacked by what it begins with. Raises ConfigError."""
    path = user_path(path)
    with reading(path):
        if path.exists() and not path.is_file():  # a pipe or a device might never end
            raise OSError("it is not a file")
        with open(path, "rb") as file:
            start = file.read(8)
        if start.startswith(b"PK\3\4"):
            with zipfile.ZipFile(path) as packed:
                names = [name for name in packed.namelist() if not name.startswith("__MACOSX") and name[-1] != "/"]
                if not {"[Content_Types].xml", "mimetype"} & set(names):  # no workbook
                    if len(names) != 1:
                        raise ConfigError(f"{path} holds {len(names)} files: unpack it, and name one")
                    return packed.open(names[0]).read(most)
        with next((unpack for mark, unpack in PACKED.items() if start.startswith(mark)), open)(path, "rb") as file:
            return file.read(most)


def text_of(content: bytes, path: Path) -> tuple[str, tuple[str, ...]]:
    """The text of a file in whatever letters, and what to say of it. Raises ConfigError for what is no text."""
    encoding = next((encoding for mark, encoding in MARKS.items() if content.startswith(mark)), "utf-8-sig")
    notes: tuple[str, ...] = ()
    zeros = [content[place : 2**16 : 2].count(0) for place in (0, 1)] if encoding == "utf-8-sig" else [0, 0]
    # Blanks, line ends and Latin letters have one each.
    if max(zeros) > min(len(content), 2**16) / 50 and not min(zeros):
        encoding = "utf-16-be" if zeros[0] else "utf-16-le"
    try:
        text = content.decode(encoding)
    except UnicodeDecodeError:
        if encoding != "utf-8-sig" or any(zeros):
            raise ConfigError(f"{path} is in an unknown encoding: save it as UTF-8") from None
        text, notes = of_page(content, path)
    if any(letter in text for letter in "\0\1\2"):
        raise ConfigError(f"{path} contains NUL bytes, so it is not a text file: name a CSV, or a text in UTF-8")
    return text.replace("\r\n", "\n").replace("\r", "\n") if "\r" in text else text, notes


def of_page(content: bytes, path: Path) -> tuple[str, tuple[str, ...]]:
    """A text with letters for its bytes that are no UTF-8, and what to say: by the code page of Windows of which the
    fewest languages have them all, or as a last resort by an Asian one. Raises ConfigError where there is none, or two.
    """
    text = content.decode("utf-8-sig", "surrogateescape")
    words = sorted({word for word in re.findall(r"[^\0-@[-`{-\x7f]+", text) if re.search("[\udc80-\udcff]", word)})
    ways = []
    for page, (languages, never) in PAGES.items():
        table = {0xDC00 + i: bytes([i]).decode(page, "replace") for i in range(128, 256)}
        read = " ".join(words).translate(table)
        letters = {*re.findall(r"(?![a-z–—’µªº])(?:[^\W\d_]|\ufffd|(?<=[a-z])\S(?=[a-z]))", read.lower())}
        groups = (each for count in range(1, 6) for each in combinations(languages.split(), count))
        if fewest := next((len(each) for each in groups if letters <= {*"".join(each)}), 0):
            odd = bool(re.search(never, read.lower()))
            ways.append((fewest, odd, f"Windows-{page[2:]}, as in {brief(read)}", table))
    ways = [way for way in ways if way[:2] == min(each[:2] for each in ways)]
    # Words of other alphabets have no letter from a to z.
    if not ways or sum(len(word) > 1 and not re.search("[a-zA-Z]", word) for word in words) > len(words) / 2:
        from charset_normalizer import from_bytes  # only here: training needs torch and NumPy alone

        found = from_bytes(content, cp_isolation=ASIAN)
        best = next((each for each in found if not re.search("[\uff61-\uff9f]", str(each))), None)  # half of a letter
        if best is None:
            raise ConfigError(f"{path} is in an unknown encoding: save it as UTF-8")
        told = brief(" ".join(re.findall(r"[^\0-\x7f]+", str(best))[:20]))
        return str(best), (f"non-UTF-8 characters guessed to be {best.encoding}, as in {told}",)
    if len({text.translate(way[-1]) for way in ways}) > 1:
        raise ConfigError(f"{path} is not UTF-8, but {' or '.join(way[2] for way in ways)}: save it as UTF-8")
    return text.translate(ways[0][-1]), (f"non-UTF-8 characters read as {ways[0][2]}",)
