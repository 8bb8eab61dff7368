"""A text as editors, shells and spreadsheets save it."""

import codecs
from collections.abc import Callable


def crlf(text: str) -> str:
    return text.replace("\n", "\r\n")


WAYS_TO_SAVE: dict[str, Callable[[str], bytes]] = {
    "plain": lambda text: text.encode(),
    "crlf": lambda text: crlf(text).encode(),
    "cr": lambda text: text.replace("\n", "\r").encode(),
    "no last line end": lambda text: text.rstrip("\n").encode(),
    "blank lines around": lambda text: f"\n \n{text}\n \t\n\n".encode(),
    "bom": lambda text: codecs.BOM_UTF8 + text.encode(),
    "bom and crlf": lambda text: codecs.BOM_UTF8 + crlf(text).encode(),
    "utf-16le": lambda text: codecs.BOM_UTF16_LE + crlf(text).encode("utf-16-le"),
    "utf-16be": lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
    "utf-32le": lambda text: codecs.BOM_UTF32_LE + text.encode("utf-32-le"),
}
