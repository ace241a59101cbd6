"""Tables and texts that were once misread without a word: each reads right, or a sentence says why not."""

import json
import re
from datetime import timedelta
from decimal import Decimal

import numpy as np
import pandas as pd
import pytest

from aldsgd import ConfigError, load
from aldsgd.files.cells import Spelling
from aldsgd.files.columns import measured

KINDS = ("oak", "elm", "ash")
MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split()


def rows(*cells, count=30, separator=","):
    """Lines whose cells functions of their number write, each with a kind at its end."""
    return "".join(separator.join([*(str(cell(i)) for cell in cells), KINDS[i % 3]]) + "\n" for i in range(count))


def price(i):
    return f"1,{600 + 13 * i}"


def day(i):
    return f"0{1 + i % 9}/0{1 + i % 7}/2024"


STRAY = "name\tsize\tkind\n" + rows(lambda i: '"' * (i in (4, 9)) + f"tree {i}", lambda i: i / 2, separator="\t")
BLANKS = "kind  size  rain  wind\n" + "".join(
    f"{KINDS[i % 3]}{i:6}{'' if i % 4 else i + 700:>6}{i / 10:6.1f}\n" for i in range(30)
)
HEADLESS = rows(lambda i: i / 3, lambda i: i / 7, lambda i: i, lambda i: i / 2)
PRICES = "price;kind\n" + rows(price, separator=";")
TABLES = {
    "quotes that do not close": (STRAY, {}, "lines 6 to 11 .* are one row by their quotes"),
    "comments above columns": (
        "# measured in May by us\n# at noon\n" + "".join(f" {i:4} {i / 7:9.3f} {i % 3}\n" for i in range(30)), {},
        "column 2: numbers from 0 to 4.143 no heading target column 3: 3 classes",
    ),
    "a comment above words": (
        "# Paths in May, by us\npath,kind\n" + rows(lambda i: f"p{i % 4}"), {},
        "24 training and 6 test .* path: text of 4 values .* target kind: 3 classes",
    ),
    "names of words in a comment": (
        "# Paths in May\n#path,kind\n" + rows(lambda i: f"p{i % 4}"), {"no_header": False},
        "24 training and 6 test .* path: text of 4 values .* target kind: 3 classes",
    ),
    "letters that are no unit": (
        "drive,door,house,power,kind\n"
        + rows(lambda i: f"{2 + i % 3}WD", lambda i: f"{1 + i % 4}B", lambda i: f"{1 + i % 9}{'a' * (i % 9 == 5)}",
               lambda i: f"{10 * i} kW"), {},
        r"house: text of 9 values .* power: numbers from 0 to 290 kW",
    ),
    "codes to predict": ("size,seat\n" + "".join(f"{i},{1 + i % 4}A\n" for i in range(30)), {}, "4 classes: 1A"),
    "half an inch": ("size,kind\n" + rows(lambda i: ("½ inch", "1 inch")[i % 2]), {}, r"\(1 inch, ½ inch\)"),
    "nothing as accountants write it": (
        "sum,kind\n" + rows(lambda i: f" ${100 + i} " if i % 7 else " $-   "), {}, "sum: numbers from 0 to 129 [$]"
    ),
    "notes below two columns": (
        "day;load\n" + "".join(f"{1 + i}.12.2020;{i / 7:.2f}\n" for i in range(30)) + "______\nBy day.\n(C) us\n", {},
        "24 training and 6 test .* day: dates .* 2 rows of one cell left out target load: numbers from 0 to 4.14",
    ),
    "months behind their year": (
        "month,kind\n" + rows(lambda i: f"{1990 + i // 12} {MONTHS[i % 12]}"),
        {}, "month: dates from 1990-01-01 to 1992-06-01",
    ),
    "the first day of each month": (
        "month,kind\n" + rows(lambda i: f"{1 + i % 12}/1/{1990 + i // 12}"), {"day_first": False},
        "dates from 1990-01-01 to 1992-06-01"
    ),
    "columns that pandas names in several rows": (
        "Price,Close,Close,Volume\nTicker,up,down,up\nDate,,,\n"
        + "".join(f"2020-01-{1 + i:02},{i / 7:.2f},{i / 3:.2f},{i * i}\n" for i in range(30)), {},
        "24 training .* Price: dates .* Close: numbers .* Close.1: numbers .* target Volume: numbers",
    ),
    "kinds and roles below names": (
        "a\tb\ty\nc\tc\td\n\t\tclass\n" + rows(lambda i: i, lambda i: i / 7, separator="\t"), {},
        "24 training and 6 test .* a: numbers from 0 to 29, .* b: numbers .* target y: 3 classes",
    ),
    "sentences above columns": (
        "(1) yearly, of the land\nin millions, 1960 to 1989;\nsource: our own books\nsown cut\n"
        + "".join(f"{i} {i / 7:.2f}\n" for i in range(30)), {},
        "sown: numbers from 0 to 29, .* 3 lines above the table left out target cut: numbers",
    ),
    "a cell of two lines": (
        'name,x,kind\n"first\nsecond",30,oak\n' + rows(lambda i: f"n{i % 4}", lambda i: i), {},
        "25 training and 6 test .* x: numbers from 0 to 30",
    ),
    "a total without a class": (
        "name,size,sold\n" + "".join(f"t{i % 4},{i},{i % 2}\n" for i in range(30)) + "Total,435,\n", {},
        "a row of totals left out target sold: 2 classes: 0",
    ),
    "answers beside NA": (
        "age,smoker\n" + "".join(f"{20 + i},{('yes', 'no', 'NA')[i % 3]}\n" for i in range(30)), {},
        "10 rows without smoker left out target smoker: 2 classes: no",
    ),
    "remarks in few rows": (
        "age,remarks,kind\n" + rows(lambda i: i % 60, lambda i: f"seen {i}" if i % 10 == 7 else "", count=300), {},
        "240 training and 60 test .* remarks left out .text of 30 different values",
    ),
    "a dash of Windows": (
        ("route,kind\n" + rows(lambda i: "Rome–Oslo")).encode("cp1252"), {}, r"\(Rome–Oslo\) .* read as Windows-1252"
    ),
    "a heading as NumPy saves it": (
        "# measured in May\n# day rain kind\n" + "".join(f"{i} {i / 7:.3e} {i % 3}\n" for i in range(30)),
        {"no_header": False}, "day: numbers from 0 to 29, .* rain: numbers from 0 to 4.143 target kind: 3 classes",
    ),
    "units in a comment below the names": (
        "#day wind gust wave\n#no m/s m/s m\n" + "".join(f"{i} {i / 7:.2f} {i / 3:.2f} {i % 9}\n" for i in range(30)),
        {"no_header": False}, "day: numbers .* wind: numbers .* gust: numbers .* target wave: 9 classes",
    ),
    "cells below each other": (BLANKS, {}, "line 3 .* has 3 cells.* write a separator for each empty cell"),
    "a price or thousands": (PRICES, {}, r"1,600, which is 1600 \(--decimal .\) or 1.6 \(--decimal ,\)"),
    "a price": (PRICES, {"decimal": ","}, "price: numbers from 1.6 to 1.977"),
    "thousands": (PRICES, {"decimal": "."}, "price: numbers from 1,600 to 1,977"),
    "thousands between spaces": (
        "price rooms kind\n" + rows(price, lambda i: i % 4, separator=" "), {},
        "24 training and 6 test .* price: numbers from 1,600 to 1,977 .* target kind: 3 classes",
    ),
    "thousands between spaces, in some rows and below a title": (
        "Prices in May, by us\nprice rooms kind\n"
        + rows(lambda i: f"{900 + 20 * i:,}", lambda i: i % 4, separator=" "), {},
        "24 training and 6 test .* price: numbers from 900 to 1,480 .* target kind: 3 classes",
    ),
    "decimal commas between spaces": (
        "kind size\n" + "".join(f"{KINDS[i % 3]} {i},5\n" for i in range(30)), {},
        "kind: text of 3 values .* target size: numbers from 0.5 to 29.5",
    ),
    "a comma between a word's number and another": (
        "".join(f"Room {i % 4},{100 + i}\n" for i in range(30)), {},
        "column 1: text of 4 values .* target column 2: numbers from 100 to 129",
    ),
    "a comma between a time and a number, below a title": (
        "Sensor log\n" + "".join(f"2020-01-{1 + i:02} 10:00:00,{100 + i}\n" for i in range(30)), {},
        "column 1: dates .* target column 2: numbers from 100 to 129",
    ),
    "another column tells": (
        "price;size;kind\n" + rows(price, lambda i: f"0,{i}", separator=";"), {}, "price: numbers from 1.6 to 1.977"
    ),
    "days of another century": (
        "day,kind\n" + rows(lambda i: f"{1850 + i}-01-05"), {}, "day: dates from 1850-01-05 to 1879-01-05"
    ),
    "each day without a name": (
        ",load\n"
        + "".join(f"{2017 + i // 336}-{1 + i // 28 % 12:02}-{1 + i % 28:02},{i / 7:.2f}\n" for i in range(2400)),
        {}, "dates from 2017-01-01 to 2024-02-20",
    ),
    "one month as a heading": (
        "shop,size,01/2024\n" + "".join(f"t{i % 4},{i},{i * 7.5}\n" for i in range(30)), {}, "target 01/2024: numbers"
    ),
    "a comment of as many words as names": (
        "# measured in May\ntime temp hum\n" + "".join(f"{i}   {i / 7:.3f} {i % 40 + 0.5}\n" for i in range(30)), {},
        "time: numbers from 0 to 29, .* target hum: numbers",
    ),
    "names of rows, and a gap after a thousand": (
        '"x"\t"y"\n' + "".join(f'"{i}"\t{i % 7 + 0.5}\t{"NA" if i == 1999 else i / 7:}\n' for i in range(1, 2100)), {},
        "x: numbers from 0.5 to 6.5 1 row without y left out .* target y: numbers from 0.142857 to 299.857",
    ),
    "days or months": (
        "day,kind\n" + rows(day), {}, r"which is 2024-0.-0. \(--day-first\) or 2024-0.-0. \(--no-day-first\)"
    ),
    "days": ("day,kind\n" + rows(day), {"day_first": True}, "day: dates from 2024-01-01 to 2024-07-07"),
    "months": ("day,kind\n" + rows(day), {"day_first": False}, "day: dates from 2024-01-01 to 2024-09-06"),
    "years of two digits first": (
        "day,kind\n" + rows(lambda i: f"24-01-{i + 1:02}"), {}, "write all alike, dates as 2024-12-31"
    ),
    "months by years of two digits": (
        "month,kind\n" + rows(lambda i: f"{14 + i // 12}-{1 + i % 12:02}-01"), {}, "write all alike, dates as"
    ),
    "years or days first": (
        "day,kind\n" + rows(lambda i: f"{10 + i % 15}-{1 + i % 9:02}-{1 + i % 8:02}"), {}, "write all alike, dates as"
    ),
    "days first, by those after the 28th": (
        "day,kind\n" + rows(lambda i: f"{1 + i}-{1 + 6 * (i % 2):02}-{10 + i % 15}"), {}, "day: dates from 2010-01-01"
    ),
    "years of schools": (
        "year,kind\n" + rows(lambda i: f"{2001 + i % 10}-{2 + i % 10:02}"), {}, "year: text of 10 values .2001-02"
    ),
    "years of schools, each in one row": (
        "year,size,kind\n" + rows(lambda i: f"{2001 + i}-{2 + i:02}", lambda i: i, count=11), {},
        "year left out .text of 11 different values",
    ),
    "days of the year 2001": (
        "day,kind\n" + rows(lambda i: f"{1 + i:02}.{3 + i % 2:02}.01"), {}, "day: dates from 2001-03-01 to 2001-04-30"
    ),
    "births in years of two digits": (
        "born,kind\n" + rows(lambda i: f"13/05/{38 + 2 * i}"), {}, "write all alike, dates as 2024-12-31"
    ),
    "years of two digits across a century": (
        "since,kind\n" + rows(lambda i: f"13/05/{(98 + i) % 100:02}"), {}, "since: dates from 1998-05-13 to 2027-05-13"
    ),
    "months between points": (
        "month;x;kind\n" + rows(lambda i: f"{1 + i % 12:02}.{2022 + i // 12}", lambda i: f"{i},5", separator=";"), {},
        "month: dates from 2022-01-01 to 2024-06-01",
    ),
    "days without a year": (
        "day;kind\n" + rows(lambda i: f"{1 + i % 28:02}.{1 + i % 12:02}", separator=";"), {}, "dates as 2024"
    ),
    "numbers with zeros in front": ("t,kind\n" + rows(lambda i: f"{i:03}.{i * 7:03}"), {}, "t: numbers .* to 29.203"),
    "dates far away": (
        "a,b,c,kind\n"
        + rows(lambda i: ("9999-12-31", "1650-05-01")[i % 2], lambda i: "Jul-24", lambda i: f"{i + 1}/1/69"), {},
        "a: dates from 1650-05-01 to 9999-12-31 b: dates from 2024-07-01 .* c: dates from 1969-01-01",
    ),
    "classes with a point": (
        "size,class\n" + "".join(f"{i / 7:.2f},{i % 3}.0\n" for i in range(30)), {}, "3 classes: 0"
    ),
    "one number": ("size,price\n" + "".join(f"{i},1.5\n" for i in range(30)), {}, "one value, '1.5': predict another"),
    "one row a class": (
        "size,kind\n" + "".join(f"{i},{f'k{i}' if i < 5 else ''}\n" for i in range(14)), {}, "a class for nearly every"
    ),
    "a cell too few": (
        "a,b,c,kind\n" + rows(lambda i: i, lambda i: i / 2, lambda i: i) + "9,4.5,oak\n", {}, "line 32 .* has 3 cells"
    ),
    "quotes within a cell that is cut": (
        "name,x,kind\n" + rows(lambda i: f'a "{i}"', lambda i: i) + 'a "b, c",1,oak\n', {}, "line 32 .* has 4 cells"
    ),
    "a heading or a row": ("150,4,oak,elm,ash\n" + HEADLESS, {}, "a heading or a row.* --no-header, or --header"),
    "no heading": (HEADLESS, {"no_header": True}, "24 training and 6 test samples, 4 inputs"),
    "years as a heading or a row": ("2018,2019,2020\n" + "3,4,5\n" * 20, {}, "a heading or a row"),
    "numbers of questions as a heading or a row": ("1.1,1.2,2.1\n" + "3,4,5\n" * 20, {}, "a heading or a row"),
    "years as a heading": (
        "town,1940,1945,1950,kind\n" + rows(lambda i: f"t{i % 4}", *[lambda i: i * 7.5] * 3), {}, "1950: numbers"
    ),
    "dates as a heading": (
        "town,size,1/30/20,1/31/20\n" + "".join(f"t{i % 4},{i},{i * 7.5},{i / 3}\n" for i in range(30)), {},
        "1/30/20: numbers .* target 1/31/20: numbers",
    ),
    "dates as numbers": (
        "day,kind\n" + rows(lambda i: "" if i == 4 else f"{pd.Timestamp(2024, 1, 20) + timedelta(i):%Y%m%d}"), {},
        "day: dates from 2024-01-20 to 2024-02-18, 1 gap",
    ),
    "numbers that are no dates": (
        "id,kind\n" + rows(lambda i: 20240101 + 7 * i), {}, "id: numbers from 2.02401e.07 to"
    ),
    "dates as numbers to predict": (
        "size,day\n" + "".join(f"{i},202401{1 + i % 28:02}\n" for i in range(9, 40)), {},
        "target day: numbers from 19,723 to 19,750 .regression",
    ),
    "dates without marks": ("day,kind\n" + rows(lambda i: f"202401{i + 1:02}T000000"), {}, "to 2024-01-30"),
    "years in brackets": ("year,kind\n" + rows(lambda i: f"({1990 + i})"), {}, r"\(1990\), a year or a number below"),
    "a word in many cells of numbers": (
        "depth,kind\n" + rows(lambda i: i / 7 if i % 4 else "<0.5"), {}, "holds numbers, but '<0.5' in line 2"
    ),
    "no name above a scale": (",rain\n" + "".join(f"{5 * i},{i / 7}\n" for i in range(30)), {}, "0: numbers .* to 145"),
    "a joined table with its target twice": (
        "x,kind,kind\n" + "".join(f"{i},{KINDS[i % 3]},{KINDS[i % 3]}\n" for i in range(30)), {},
        "kind is kind.1 in each row target kind.1: 3 classes",
    ),
    "no name above the names of rows": (
        ',"1940","1960"\n' + "".join(f'"{i}",{i},{i * i / 2}\n' for i in range(30)), {}, "target 1960: numbers from 0"
    ),
    "names of rows without a comma above": (
        "x kind\n" + rows(lambda i: f"row{i}", lambda i: i * i, separator=" "), {}, "x: numbers from 0 to 841"
    ),
    "names with a prime": ("x,x',kind\n" + rows(lambda i: i, lambda i: i / 2), {}, "x': numbers from 0 to 14.5"),
    "one name twice": ("load,load,kind\n" + rows(lambda i: i, lambda i: i / 2), {}, "load.1: numbers from 0 to 14.5"),
    "LIBSVM": ("".join(f"{(-1, 1)[i % 2]} 1:{i} 3:0.5\n" for i in range(30)), {}, "3: .* target: 2 classes: -1"),
    "ARFF": (
        "@relation t\n@attribute x numeric\n@attribute kind {oak,elm,ash}\n@data\n" + rows(lambda i: i), {},
        "x: numbers .* 3 classes",
    ),
    "ARFF with names in quotes": (
        '@relation t\n@attribute "x" numeric\n@attribute "kind" {oak,elm,ash}\n@data\n' + rows(lambda i: i), {},
        " x: numbers .* target kind: 3 classes",
    ),
    "ARFF with words in quotes far below": (
        "@relation t\n@attribute 'a b' real\n@attribute kind {oak, 'red elm'}\n@data\n"
        + "% trees\n" + "".join(f"{i or '?'},{('oak', repr('red elm'))[i % 2]}\n" for i in range(30)),
        {}, "a b: numbers from 1 to 29, 1 gap target kind: 2 classes: oak .*, red elm",
    ),
    "ARFF with remarks and empty cells": (
        "@relation t\n@attribute x integer % cm\n@attribute kind {oak,elm,ash}\n@data % of May\n"
        + rows(lambda i: i or ""), {}, "x: numbers from 1 to 29, 1 gap target kind: 3 classes",
    ),
    "ARFF with the ends of numbers, and numbers as words": (
        "@relation t\n@attribute x real[0, 9]\n@attribute y {1.125, 2.250}\n@attribute kind {oak,elm,ash}\n@data\n"
        + rows(lambda i: f"{i % 9}.125", lambda i: ("1.125", "2.250")[i % 2]), {},
        "x: numbers from 0.125 to 8.125 y: numbers from 1.125 to 2.25",
    ),
    "ARFF without a kind": (
        "@relation t\n@attribute x\n@attribute kind {oak,elm,ash}\n@data\n" + rows(lambda i: i), {},
        "line 5 has 2 cells, and there are 1 attributes",
    ),
    "ARFF that leaves zeros out": (
        "@relation t\n@attribute x real\n@attribute y real\n@attribute kind {oak,elm}\n@data\n"
        + "".join(f"{{1 {i}{', 2 elm' * (i % 3 == 0)}}}\n" for i in range(30)),
        {}, "x: numbers from 0 to 0 y: numbers from 0 to 29.* 2 classes: elm (.8.), oak (.16.)",
    ),
    "ARFF with a cell beyond the last": (
        "@relation t\n@attribute x real\n@attribute y real\n@data\n{0 5}\n{2 5}\n", {},
        "line 6 has a cell 2, and attributes are numbered from 0 to 1",
    ),
    "JSON Lines": (
        "".join(json.dumps({"x": i, "kind": KINDS[i % 3]}) + "\n" for i in range(30)), {}, "x: numbers .* 3 classes"
    ),
    "prices as texts in JSON": (
        json.dumps([{"x": f"1.{125 + i}", "kind": KINDS[i % 3]} for i in range(30)]), {"decimal": "."},
        "x: numbers from 1.125 to 1.154",
    ),
    "JSON Lines that are cut off": (
        "".join(json.dumps({"x": i, "kind": KINDS[i % 3]}) + "\n" for i in range(30)) + '{"x": 3, "ki', {},
        "line 31 of .* is not a whole JSON record",
    ),
    "rows in JSON below their heading": (
        json.dumps([["x", "kind"], *([str(i), KINDS[i % 3]] for i in range(30))]), {}, "x: numbers .* 3 classes"
    ),
    "names in brackets": ("[x],[kind]\n" + rows(lambda i: i), {}, r"\[x\]: numbers"),
    "a frame that pandas split": (
        pd.DataFrame({"x": range(30), "kind": KINDS * 10}).to_json(orient="split"), {}, "x: numbers .* 3 classes"
    ),
    "a frame that pandas split, without its index": (
        pd.DataFrame({"x": range(30), "kind": KINDS * 10}).to_json(orient="split", index=False), {},
        "x: numbers .* 3 classes",
    ),
    "LIBSVM with comments": (
        "# made by us\n" + "".join(f"{i % 2} 1:{i}  3:0.5 # {i}\n" for i in range(30)) + "1 # all zero\n", {},
        "3: .* target: 2 classes: 0",
    ),
    "thousands between commas": (
        "size,price\n" + "".join(f'{i},"{52 + i},000"\n' for i in range(30)), {}, "52,000 to 81,000"
    ),
    "a note behind a number": (
        "rate,kind\n" + rows(lambda i: f"{i / 7:.1f}{'¹' * (i == 9)}"), {}, "has 1.3¹, with a note or a power"
    ),
    "powers": ("cells,kind\n" + rows(lambda i: f"10{'²³⁴⁵'[i % 4]}"), {}, "has 10², with a note or a power"),
    "a number for none": (
        "flow,kind\n" + rows(lambda i: i / 7 if i % 5 else -999.9), {}, "has -999.9, far below all others: empty"
    ),
    "a nine for none": ("school,kind\n" + rows(lambda i: i % 6 or -9), {}, "has -9, far below all others: empty"),
    "nines for none": ("sd,kind\n" + rows(lambda i: i % 6 or -9.99), {}, "has -9.99, far below all others: empty"),
    "nine degrees of frost": ("t,kind\n" + rows(lambda i: i % 6 * 3 - 9), {}, "t: numbers from -9 to 6"),
    "least numbers of nines": ("flow,kind\n" + rows(lambda i: 7 * i - 99), {}, "flow: numbers from -99 to 104"),
    "a dash as a minus": ("t,kind\n" + rows(lambda i: f"–{i + 1}.5"), {}, "t: numbers from -30.5 to -1.5"),
    "signs alone": (
        "a,b,found\n" + "".join(f"{'+-'[i % 2]},{'+-'[i // 2 % 2]},{'+-'[i % 3 == 0]}\n" for i in range(30)), {},
        r"24 training and 6 test .* a: text of 2 values \(\+, -\)",
    ),
    "signs of a text": ("word\ttag\n" + "the\tDT\n,\t,\n.\t.\n``\t``\n" * 8, {}, r"4 classes: , \(6\), . \(6\), DT"),
    "grades": ("grade,kind\n" + rows(lambda i: ("2-", "3-", "1", "2")[i % 4]), {}, r"text of 4 values \(1, 2, 2-"),
    "a minus at the end": ("sum,kind\n" + rows(lambda i: f"{i + 1}-"), {}, "sum: numbers from -30 to -1"),
    "days of a month without a year": (
        "day,kind\n" + rows(lambda i: f"{('May', 'June')[i % 2]} {i + 1:02}"), {}, "write all alike, dates as"
    ),
    "from one day to another": (
        "sign,kind\n" + rows(lambda i: ("Mar 21 - Apr 20", "Apr 21 - May 20")[i % 2]), {}, "sign: text of 2 values"
    ),
    "months first, in more years than there are months": (
        "day,kind\n" + rows(lambda i: f"{1 + i % 6}/{1 + i % 28}/{i % 18:02}"), {}, "day: dates from 2000-01-01 to 2017"
    ),
    "numbers withheld": ("pay,kind\n" + rows(lambda i: i / 7 if i % 9 else "**"), {}, "pay: numbers .* 4 gaps"),
    "numbers that nobody has": ("pay,kind\n" + rows(lambda i: i / 7 if i % 9 else "~"), {}, "pay: numbers .* 4 gaps"),
    "wide letters": ("land,kind\n" + rows(lambda i: ("USA", "ＵＳＡ", "CAN")[i % 3]), {}, r"2 values \(CAN, USA\)"),
    "thousands in one cell alone": (
        "vote,kind\n" + rows(lambda i: 900 + 999 * i if i != 5 else '"11,432"'), {}, "vote: numbers from 900 to 29,871"
    ),
    "stars as marks": ("mark,kind\n" + rows(lambda i: "*" * (1 + i % 4)), {}, "mark: text of 4 values"),
    "quotes behind a comma within a cell": (
        "rule,kind\n" + rows(lambda i: ('"long, ""short"""', "none")[i % 2]), {}, 'long, "short", none'
    ),
    "minutes and hours": (
        "length,kind\n" + rows(lambda i: f"{i % 20 + 1}:{i + 10}" if i % 5 else f"1:02:{i + 10}"), {}, "write all alike"
    ),
    "times beside dates": (
        "sum,kind\n" + rows(lambda i: f"22:{i + 10}" if i % 5 else f"1900-01-01 01:{i + 10}"), {}, "all alike"
    ),
    "quotes as words": (
        "word\ttag\n" + 'the\tDT\n"\tQ\ncat\tNN\n"\tQ\n' * 9, {}, "lines 3 to 5 of .* are one row by their quotes"
    ),
    "records by their numbers": (
        json.dumps({i: {"x": i, "kind": KINDS[i % 3]} for i in range(30)}), {}, "x: numbers from 0 to 29.* 3 classes"
    ),
    "a total for each year": (
        "sex,year,kind\n" + "".join(f"{('F', 'M', 'Total')[i // 12]},{i % 12},{KINDS[i % 3]}\n" for i in range(36)), {},
        r"sex: text of 3 values \(F, M, Total\) year",
    ),
    "totals of groups": (
        "land,month,sold\n"
        + "".join(f"{land},{month},{month}\n" for land in KINDS for month in (*range(1, 11), ""))
        .replace("oak,,", "oak total,,55").replace("elm,,", "elm total,,55").replace("ash,,", "ash total,,55")
        + "grand total,,165\n",
        {}, "20 training and 10 test .* a row of totals left out 3 rows of totals of groups left out .*target sold",
    ),
    "a total behind an empty cell": (
        "town,road,size\n" + "".join(f"t{i % 3},r{i % 4},{i / 7:.1f}\n" for i in range(30)) + ",Total,62\n", {},
        "a row of totals left out target size: numbers from 0 to 4.1",
    ),
    "means below": (
        "name,a,b\n" + "".join(f"s{i},{i},{i / 2}\n" for i in range(30)) + "Max,30,15\nMean,15,7\nSD,8.8,4.4\n", {},
        "25 training and 6 test .* a: numbers from 0 to 30, .* 2 rows of totals and the like left out",
    ),
    "a total above": (
        "town,men,women\nTotal,435,4.3\n" + "".join(f"t{i % 3},{i},{i / 7:.2f}\n" for i in range(30)), {},
        "men: numbers from 0 to 29, .* a total in the first row left out",
    ),
    "what can be reached above": (
        "student,quiz,final\n    Points Possible,10,100\n" + "".join(f"s{i},{i % 9},{40 + i}\n" for i in range(30)), {},
        "quiz: numbers from 0 to 8 a total in the first row left out .* target final: numbers from 40 to 69",
    ),
    "a sum above, by any name": (
        f"town,men,women,rate\nWhole land,{sum(range(50, 80))},{sum(range(70, 130, 2))},5.2\n"
        + "".join(f"t{i % 3},{50 + i},{70 + 2 * i},{i / 7:.2f}\n" for i in range(30)), {},
        "men: numbers from 50 to 79, .* women: numbers from 70 to 128 a total in the first row left out",
    ),
    "a sum below without a name": (
        "town;men;women;rate\n" + "".join(f"t{i % 3};{50 + i},5;{70 + 2 * i};{i},25\n" for i in range(30))
        + f";{sum(range(50, 80)) + 15},0;{sum(range(70, 130, 2))};\n", {},
        "men: numbers from 50.5 to 79.5 women: numbers from 70 to 128 a row of totals left out",
    ),
    "totals within": (
        "town,men\n" + "".join(f"t{i % 3},{i}\n" + "Subtotal,99\n" * (i % 10 == 9) for i in range(30)), {},
        "3 rows of totals of groups left out target men: numbers from 0 to 29",
    ),
    "sizes that double": (
        "size,bytes,time\n" + "".join(f"{2**i},{2 ** (i + 3)},{i / 7:.2f}\n" for i in range(20)), {},
        "16 training and 4 test .* size: numbers from 1 to 524,288",
    ),
    "words, of which the last text has as many as all others": (
        "a,b,c,d,e,f,g,h,i,j,k,l\n"
        + ("1,1," + "1,2,3," * 3 + "0\n") * 3 + ("0,0," + "1,2,3," * 3 + "1\n") * 20 + "3,3," + "1,2,3," * 3 + "1\n",
        {}, " a: numbers from 0 to 3 b: numbers from 0 to 3",
    ),
    "rare words, each in two rows": (
        "a,b,c,d\n" + "".join(f"{i / 7:.2f},{int(i in (4, 29))},{int(i in (9, 29))},{i % 2}\n" for i in range(30)), {},
        "24 training and 6 test",
    ),
    "a separator at the end of each line": (
        "".join(f"{i / 7:.2f},{KINDS[i % 3]},\n" for i in range(30)), {}, "column 1: .* target column 2: 3 classes"
    ),
    "a comma at the end of the heading alone": (
        "name,state,size,\nann,late,new\n" + "".join(f"p{i},up,{i}\n" for i in range(40)), {},
        "column 'size' .* holds numbers, but 'new' in line 2",
    ),
    "questions below names": (
        "q1,q2,q3\nHow old?,Warm?,Good?\na,b,c\n" + "".join(f"{i % 5},{i % 3},{i % 4}\n" for i in range(60)), {},
        "q1: numbers from 0 to 4 .* 2 lines above the table left out target q3: 4 classes: 0",
    ),
    "words and what they stand for above a table": (
        "Station,Oslo\nYear,2024\nday,rain,kind\n" + rows(lambda i: i, lambda i: i % 4), {},
        "day: numbers .* rain: numbers from 0 to 3 2 lines above the table left out target kind: 3 classes",
    ),
    "words and what they stand for above two columns": (
        "Station,Oslo\nSensor,T-100\nday,rain\n" + "".join(f"{i},{i / 7}\n" for i in range(30)), {},
        "holds numbers, but 'T-100' in line 2",
    ),
    "a number and a time": (
        "".join(f"{36 + i / 10:.1f} {10 + i % 12}:{10 + i}\n" for i in range(30)), {},
        "column 1: numbers from 36 to 38.9",
    ),
    "a first row without numbers": (
        "ward,a,b\nx,late,late\n" + "".join(f"{'xyz'[i % 3]},{i / 7},{i}\n" for i in range(60)), {},
        "holds numbers, but 'late' in line 2",
    ),
    "doses as a heading or a row": ("400,410,420,kind\n" + rows(*[lambda i: i / 7] * 3), {}, "a heading or a row"),
    "a year as a heading or a row": (
        "land,2020\n" + "".join(f"land {i},{i / 7:.1f}\n" for i in range(30)), {}, "a heading or a row"
    ),
    "years of a census above shares": (
        "Forest (%),1751,1990,2005\n" + "".join(f"land {i},{i / 7:.1f},{i / 6:.1f},{i / 5:.1f}\n" for i in range(30)),
        {"no_header": False},
        "24 training and 6 test .* 1751: numbers .* 1990: numbers .* target 2005: numbers from 0 to 5.8",
    ),
    "years above hardly any numbers": (
        "Out of school,2000,2001,2002\n"
        + "".join(f"land {i},{'' if i % 2 else i / 7},,{'' if i % 3 else i}\n" for i in range(1, 60)), {},
        "2000: numbers .* target 2002: numbers",
    ),
    "a year above numbers of which one may be a year": (
        "land,2020\n" + "".join(f"land {i},{1900 + 333 * i}\n" for i in range(30)), {}, "a heading or a row"
    ),
    "years without a heading": (rows(lambda i: f"film {i}", lambda i: 1990 + i), {}, "column 2: numbers from 1,990"),
    "whole sums with a gap": (
        "size,rent\n" + "".join(f"{i},{'' if i == 7 else f'{650 + i % 9}.00'}\n" for i in range(60)), {}, "regression"
    ),
    "classes that pandas saved with a gap": (
        "size,sold\n" + "".join(f"{i},{'NULL' if i == 7 else f'{i % 2}.0'}\n" for i in range(60)), {}, "2 classes: 0 "
    ),
    "labels of groups in their first rows": (
        "land,month,sold\n" + "".join(f"{'' if i % 10 else KINDS[i // 10]},{i % 10},{i / 7}\n" for i in range(30)), {},
        "oak.*, each in one row: fill the blank cells",
    ),
    "thousands far below": (
        "a;b;kind\n" + rows(lambda i: i % 900, lambda i: i % 7, count=1300, separator=";") + "1.250;3;oak\n", {},
        "has 1.250, which is 1.25 .* or 1250",
    ),
    "names of digits far below": (
        "a,shop\n" + "".join(f"{i},{7 if i < 1300 else '007'}\n" for i in range(1400)), {}, "2 classes: 007 .*, 7 "
    ),
    "no value far below": (
        'a,"vote"\n' + "".join(i < 1300 and f'{i},"{KINDS[i % 3]}"\n' or f"{i},NA\n" for i in range(1400)), {},
        "100 rows without vote left out target vote: 3 classes",
    ),
    "HTML": ("<table><tr><td>1</td></tr></table>", {}, "is a web page or XML"),
    "YAML": ("- x: 1\n  kind: oak\n- x: 2\n  kind: elm\n" * 20, {}, "line . of .* cells"),
    "a pickle": (b"\x80\x04\x95", {}, "is a file of pickle, which is not read"),
}  # fmt: skip


@pytest.mark.parametrize(
    ("cell", "said"),
    [
        (lambda i: i % 60 + 18 if i % 9 else 999, "has 999, far above"),
        (lambda i: (1, 2, 3, 4, 5, 88, 99)[i % 7], "has 99, far above"),
        (lambda i: i / 7 if i % 5 else 99.99, "has 99.99, far above"),
        (lambda i: i / 7 if i % 5 else -998 - i % 2, "has -999, far below"),
        (lambda i: i - 9 if i % 5 else -200, "has -200, far below"),
        (lambda i: f"1:{10 * (i % 5) + 10}", "has 1:10, which may be a ratio or a time"),
    ],
)
def test_numbers_that_may_be_none_are_asked_about(cell, said, tmp_path):
    (tmp_path / "t.csv").write_text("x,kind\n" + rows(cell, count=60))
    with pytest.raises(ConfigError, match=re.escape(said)):
        load(f"table:{tmp_path / 't.csv'}")


@pytest.mark.parametrize(
    "cell",
    [
        lambda i: 940 + i,
        lambda i: i % 100,
        lambda i: i % 7 - 1,
        lambda i: i % 3 * 49,
        lambda i: (4.99, 9.99, 14.99, 99.99)[i % 4],
        lambda i: (99, 199, 499, 1299, 9999)[i % 5],
        lambda i: i % 2 * i,
        lambda i: f"{1 + i % 9}:{i % 60:02}",
        lambda i: f"1:{10 + i % 50}",
    ],
)
def test_usual_numbers_and_times_are_not_asked_about(cell, tmp_path, recwarn):
    (tmp_path / "t.csv").write_text("duration,kind\n" + rows(cell, count=300))
    load(f"table:{tmp_path / 't.csv'}")
    assert not recwarn.list


def test_a_code_in_later_rows_alone_is_asked_about(tmp_path):
    (tmp_path / "t.csv").write_text("x,kind\n" + rows(lambda i: i))
    table = load(f"table:{tmp_path / 't.csv'}").table
    with pytest.raises(ConfigError, match="'x' of the rows has 999"):
        table.inputs(pd.DataFrame({"x": [3, 4, 5, 999, 999]}))


def test_a_prime_is_no_quote(tmp_path):
    (tmp_path / "t.csv").write_text("x',kind\n" + rows(lambda i: i))
    with pytest.raises(ConfigError, match='the rows lack "x\'"'):
        load(f"table:{tmp_path / 't.csv'}").table.inputs(pd.DataFrame({"x": [3]}))


def test_days_as_numbers_are_those_of_training(tmp_path):
    (tmp_path / "t.csv").write_text("day,kind\n" + rows(lambda i: 20240101 + i, count=30))
    table = load(f"table:{tmp_path / 't.csv'}").table
    found = table.inputs(pd.DataFrame({"day": [20240301]}))
    np.testing.assert_array_equal(found, table.inputs(pd.DataFrame({"day": ["2024-03-01"]})))


def test_numbers_of_a_database_have_decimal_points():
    frame = pd.DataFrame({"x": [Decimal("1.125"), None, Decimal("2.250")]})
    np.testing.assert_array_equal(measured(frame["x"], Spelling(), "x", "t").values, [1.125, np.nan, 2.25])


@pytest.mark.long
@pytest.mark.parametrize(("content", "options", "said"), TABLES.values(), ids=TABLES)
def test_a_table_reads_right_or_says_why(content, options, said, tmp_path):
    (tmp_path / "t.csv").write_bytes(content if isinstance(content, bytes) else content.encode())
    try:
        found = repr(load(f"table:{tmp_path / 't.csv'}", **options))
    except ConfigError as error:
        found = str(error)
        assert "\n" not in found
    assert re.search(said, " ".join(found.split())), found


def test_the_sheet_that_one_sees_or_names(tmp_path):
    pytest.importorskip("openpyxl")
    table = pd.DataFrame({"size": range(12), "kind": KINDS * 4})
    with pd.ExcelWriter(tmp_path / "b.xlsx") as book:
        for name, scale in (("old", 100), ("new", 1), ("other", 10)):
            table.assign(size=table["size"] * scale).to_excel(book, sheet_name=name, index=False)
        book.book["old"].sheet_state = "hidden"
    with pytest.raises(ConfigError, match="tables on the sheets 'new', 'other': name one with --sheet"):
        load(f"table:{tmp_path / 'b.xlsx'}")
    for name, most in (("new", 11), ("other", 110), ("old", "1,100")):
        assert f"size: numbers from 0 to {most}" in repr(load(f"table:{tmp_path / 'b.xlsx'}", sheet=name))
    with pytest.raises(ConfigError, match="has no sheet 'none'"):
        load(f"table:{tmp_path / 'b.xlsx'}", sheet="none")


def test_numbers_of_a_workbook_say_nothing_of_its_texts(tmp_path):
    pytest.importorskip("openpyxl")
    table = pd.DataFrame({"north": [47 + i / 1000 for i in range(12)], "price": [f"1,{200 + i}" for i in range(12)]})
    table[["price", "north"]].to_excel(tmp_path / "b.xlsx", index=False)
    with pytest.raises(ConfigError, match=r"1,200, which is 1200 \(--decimal .\) or 1.2"):
        load(f"table:{tmp_path / 'b.xlsx'}")
    found = repr(load(f"table:{tmp_path / 'b.xlsx'}", decimal=","))
    assert (
        "price: numbers from 1.2 to 1.211" in found and "target north: numbers from 47 to 47.011 (regression)" in found
    )


def test_days_that_a_spreadsheet_took_for_months_are_refused(tmp_path):
    """It opened 01/02/2024 as the second of January, and left 13/02/2024 a text."""
    pytest.importorskip("openpyxl")
    for form in ("%d/%m/%Y", None):
        days = [pd.Timestamp(2024, 1 + i % 6, 1 + 7 * i % 28) for i in range(30)]
        turned = [
            day.replace(day=day.month, month=day.day) if day.day <= 12 else day.strftime("%d/%m/%Y") for day in days
        ]
        table = pd.DataFrame({"day": turned if form else days, "kind": KINDS * 10})
        table.to_excel(tmp_path / "b.xlsx", index=False)
        if form:
            with pytest.raises(ConfigError, match="has 15/03/2024 as a text beside dates up to the 12th"):
                load(f"table:{tmp_path / 'b.xlsx'}")
    assert "day: dates from 2024-01-01 to 2024-06-2" in repr(load(f"table:{tmp_path / 'b.xlsx'}"))


def test_numbers_as_names_in_a_workbook_keep_their_point(tmp_path):
    pytest.importorskip("openpyxl")
    doses = pd.DataFrame(
        {"sample": [f"s{i}" for i in range(12)], 0.5: range(12), 2.5: np.arange(12) / 7, "kind": KINDS * 4}
    )
    doses.to_excel(tmp_path / "b.xlsx", index=False)
    with pytest.raises(ConfigError, match="'sample,0.5,2.5,kind' .* may be a heading or a row"):
        load(f"table:{tmp_path / 'b.xlsx'}")
    table = load(f"table:{tmp_path / 'b.xlsx'}", no_header=False).table
    assert [column.name for column in table.columns] == ["0.5", "2.5"]
    np.testing.assert_array_equal(*(table.inputs(table.frame(rows)) for rows in (doses, tmp_path / "b.xlsx")))


def test_rows_that_a_sheet_hides_are_read(tmp_path):
    openpyxl = pytest.importorskip("openpyxl")
    book = openpyxl.Workbook()
    for row in [("size", "kind"), *((i, KINDS[i % 3]) for i in range(12))]:
        book.active.append(row)
    book.active.row_dimensions[5].hidden = True
    book.save(tmp_path / "b.xlsx")
    found = repr(load(f"table:{tmp_path / 'b.xlsx'}"))
    assert "size: numbers from 0 to 11" in found


def test_numbers_beside_texts_keep_their_point(tmp_path):
    pytest.importorskip("openpyxl")
    pd.DataFrame({"size": range(12), "grade": [1.5, 2, "2a"] * 4}).to_excel(tmp_path / "b.xlsx", index=False)
    assert load(f"table:{tmp_path / 'b.xlsx'}").class_names == ("1.5", "2", "2a")


def test_hours_of_a_workbook_may_be_more_than_a_day_has(tmp_path):
    openpyxl = pytest.importorskip("openpyxl")
    book = openpyxl.Workbook()
    for row in [("worked", "kind"), *((timedelta(hours=6 + 3 * i), KINDS[i % 3]) for i in range(12))]:
        book.active.append(row)
    book.save(tmp_path / "b.xlsx")
    assert "worked: numbers from 0.25 to 1.625 days" in repr(load(f"table:{tmp_path / 'b.xlsx'}"))


def test_formulas_that_nobody_calculated(tmp_path):
    openpyxl = pytest.importorskip("openpyxl")
    book = openpyxl.Workbook()
    for row in [("size", "twice", "kind"), *((i, f"=A{i + 2}*2", KINDS[i % 3]) for i in range(12))]:
        book.active.append(row)
    book.save(tmp_path / "b.xlsx")
    with pytest.raises(ConfigError, match="formulas that were never calculated"):
        load(f"table:{tmp_path / 'b.xlsx'}")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "cp1252"])
@pytest.mark.parametrize("text", ["54€", "Genève – forêt", "Tromsø"])
def test_a_text_keeps_its_letters(text, encoding, tmp_path):
    (tmp_path / "t.txt").write_bytes((f"{text}\n" * 400).encode(encoding))
    assert load(f"text:{tmp_path / 't.txt'}").class_names == tuple(sorted({*text, "\n"}))


@pytest.mark.parametrize("encoding", ["utf-16-le", "cp932"])
def test_bytes_that_are_neither_unicode_nor_windows_1252_are_refused(encoding, tmp_path):
    (tmp_path / "t.txt").write_bytes(("東京 and 大阪、\n" * 400).encode(encoding))
    with pytest.raises(ConfigError, match="UTF-8"):
        load(f"text:{tmp_path / 't.txt'}")
