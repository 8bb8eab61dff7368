"""Reads the operator's files: lines of `name = value`, as `armazem --config` takes them, and `[sections]`.

It is no TOML library, because errors must name their line, and containers start with Python 3.9, which has none.
"""

from __future__ import annotations

import codecs
import difflib
import json
import re
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

FILE_BYTES_MAX = 1 << 20
WORD = r"""(?:"(?:[^"\\]|\\.)*"|'[^']*'|[^\s"'#\[\]]+)"""
ITEM = r"""(?:"(?:[^"\\]|\\.)*"|'[^']*'|[^\s"'#\[\],]+)"""
COMMENT = r"\s*(?:#.*)?"
SECTION = re.compile(rf"\[\s*([\w-]+)\s*\]{COMMENT}")
ASSIGNMENT = re.compile(rf"([\w.-]+)(?:\s*=\s*({WORD}|\[\s*(?:{ITEM}(?:\s*,\s*{ITEM})*\s*,?\s*)?\]))?{COMMENT}")
ENCODINGS = (
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)


@dataclass(frozen=True)
class Entry:
    """The heading of a section has no name."""

    file: Path
    line: int
    section: str
    name: str
    value: str

    def refused(self, reason: str) -> ValueError:
        return ValueError(f"{self.file}, line {self.line}: {reason}")


def suggestion(word: str, known: Iterable[str]) -> str:
    closest = difflib.get_close_matches(word, list(known), n=1)
    return f" Did you mean '{closest[0]}'?" if closest else ""


def text_of(file: Path) -> str:
    try:
        with file.open("rb") as stream:
            saved = stream.read(FILE_BYTES_MAX + 1)
    except OSError as error:
        raise ValueError(f"{file} cannot be read: {error.strerror}.") from None
    if len(saved) > FILE_BYTES_MAX:
        raise ValueError(f"{file} has more than 1 MiB, so it is no file of settings.")
    unmarked = "utf-16-le" if saved[1:2] == b"\0" else "utf-16-be" if saved[:1] == b"\0" else "utf-8-sig"
    try:
        return saved.decode(next((name for mark, name in ENCODINGS if saved.startswith(mark)), unmarked))
    except UnicodeDecodeError:
        raise ValueError(f"{file} is neither UTF-8 nor UTF-16; save it as UTF-8.") from None


def unquoted(word: str) -> str:
    if word.startswith("["):
        return ",".join(map(unquoted, re.findall(ITEM, word)))
    if word.startswith('"'):
        return str(json.loads(word))
    return word[1:-1] if word.startswith("'") else word


def plain(name: str) -> str:
    return name.lower().replace("_", "-")


def entries(file: Path) -> list[Entry]:
    """A name without a value has the value 'true'."""
    found: list[Entry] = []
    section = ""
    for number, line in enumerate(map(str.strip, re.split(r"\r\n?|\n", text_of(file))), 1):
        here = Entry(file, number, section, "", "")
        if not line or line[0] in "#;":
            continue
        if heading := SECTION.fullmatch(line):
            section = plain(heading[1])
            found.append(Entry(file, number, section, "", ""))
            continue
        if not (assignment := ASSIGNMENT.fullmatch(line)):
            raise here.refused('expected name = "value".')  # The line may have a password.
        name = plain(assignment[1])
        try:
            value = unquoted(assignment[2] or "true")
        except ValueError:
            raise here.refused(f"the value of '{name}' has a wrong escape; put it in single quotes.") from None
        if not value:
            raise here.refused(f"'{name}' is empty; write none to turn a setting off.")
        if earlier := next((one for one in found if (one.section, one.name) == (section, name)), None):
            raise here.refused(f"'{name}' is already in line {earlier.line}.")
        found.append(Entry(file, number, section, name, value))
    return found
