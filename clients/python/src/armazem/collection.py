"""Hashes, sets, lists and sorted sets as Python values, and their stored bytes (docs/internals/formats.md).

A name, value or member is a `str` if it is UTF-8, and otherwise `bytes`. A whole stream stays bytes, because it also
holds its consumer groups."""

from __future__ import annotations

import base64
import math
import struct
from collections.abc import Iterator, Mapping
from typing import Any

Text = str | bytes

HASH, SET, LIST, SORTED_SET = (f"application/vnd.armazem.{name}" for name in ("hash", "set", "list", "zset"))
_SCORE_BYTES = 8
_SIGN, _ALL_BITS = 1 << 63, (1 << 64) - 1


class HashValue(dict[Any, Any]):
    """A dict that is stored as a hash."""


class SetValue(set[Any]):
    """A set that is stored as a set."""


class ListValue(list[Any]):
    """A list that is stored as a list."""


class SortedSetValue(dict[Any, float]):
    """A dict of members and their scores that is stored as a sorted set. Reads return it in the order of the ranks."""


_CLASSES: dict[str, type] = {HASH: HashValue, SET: SetValue, LIST: ListValue, SORTED_SET: SortedSetValue}
# In update(), these plain values keep the type of the collection that they replace.
_PLAIN: dict[str, tuple[type, ...]] = {
    HASH: (Mapping,),
    SET: (set, frozenset, list, tuple),
    LIST: (list, tuple),
    SORTED_SET: (Mapping,),
}


def is_collection_type(content_type: str) -> bool:
    return content_type in _CLASSES


def collection_type_of(value: object, old_type: str = "") -> str | None:
    """The content type that `value` gets as a collection, or None if it is not one."""
    own = next((content_type for content_type, kind in _CLASSES.items() if isinstance(value, kind)), None)
    return own or (old_type if isinstance(value, _PLAIN.get(old_type, ())) else None)


def encode_collection(content_type: str, value: Any) -> bytes:
    if content_type == LIST:
        return b"".join(_with_length(_bytes_of(element)) for element in value)
    if content_type == SET:
        return b"".join(map(_with_length, sorted(set(map(_bytes_of, value)))))
    by_name = {_bytes_of(name): content for name, content in value.items()}
    if content_type == HASH:
        return b"".join(_with_length(name) + _with_length(_bytes_of(by_name[name])) for name in sorted(by_name))
    ranked = sorted((_score_of(score), name) for name, score in by_name.items())
    return b"".join(_with_length(name) + _bytes_of_score(score) for score, name in ranked)


def decode_collection(content_type: str, body: bytes) -> Any:
    """Raises ValueError if the bytes are not a collection of that type."""
    reader = _Reader(body)
    members: list[Any] = []
    while not reader.is_done:
        name = reader.text()
        if content_type in (SET, LIST):
            members.append(name)
        else:
            members.append((name, reader.text() if content_type == HASH else reader.score()))
    value = _CLASSES[content_type](members)
    if not value or encode_collection(content_type, value) != body:  # The server has the same rules of order.
        raise ValueError("not a collection")
    return value


def members_in(page: dict[str, Any]) -> Iterator[Any]:
    """The members in an answer to `?members_after=`."""
    for member in page["members"]:
        if page["type"] in ("set", "list"):
            yield _text_in(member)
        elif page["type"] == "stream":
            yield member["id"], [(_text_in(name), _text_in(value)) for name, value in member["fields"]]
        else:
            yield _text_in(member[0]), _text_in(member[1]) if page["type"] == "hash" else float(member[1])


def _text_in(json_text: str | dict[str, str]) -> Text:
    return json_text if isinstance(json_text, str) else base64.b64decode(json_text["base64"])


def _bytes_of(given: object) -> bytes:
    if isinstance(given, (bytes, bytearray, memoryview)):
        return bytes(given)
    if isinstance(given, str):
        return given.encode()
    if isinstance(given, bool) or not isinstance(given, (int, float)):
        raise TypeError(f"A collection holds str, bytes and numbers, not {type(given).__name__}.")
    return str(given).encode()


def _score_of(given: object) -> float:
    if isinstance(given, bool) or not isinstance(given, (int, float)):
        raise TypeError(f"A score must be a number, not {type(given).__name__}.")
    if math.isnan(given):
        raise ValueError("A score must not be NaN.")
    return given + 0.0  # The sum turns -0 into 0.


def _bytes_of_score(score: float) -> bytes:
    """Positive numbers get their sign bit set, and negative ones have all bits inverted."""
    bits = int.from_bytes(struct.pack(">d", score), "big")
    return (bits ^ (_ALL_BITS if bits & _SIGN else _SIGN)).to_bytes(_SCORE_BYTES, "big")


def _with_length(text: bytes) -> bytes:
    varint, rest = bytearray(), len(text)
    while rest >= 128:
        varint.append(128 + rest % 128)
        rest //= 128
    return bytes([*varint, rest]) + text


class _Reader:
    _LENGTH_BYTES_MAX = 5

    def __init__(self, body: bytes):
        self._body = body
        self._at = 0

    @property
    def is_done(self) -> bool:
        return self._at == len(self._body)

    def text(self) -> Text:
        taken = self._take(self._length())
        try:
            return taken.decode()
        except UnicodeDecodeError:
            return taken

    def score(self) -> float:
        ordered = int.from_bytes(self._take(_SCORE_BYTES), "big")
        bits = ordered ^ (_SIGN if ordered & _SIGN else _ALL_BITS)
        return float(struct.unpack(">d", bits.to_bytes(_SCORE_BYTES, "big"))[0])

    def _length(self) -> int:
        length = 0
        for place in range(self._LENGTH_BYTES_MAX):
            byte = self._take(1)[0]
            length += (byte % 128) << (7 * place)
            if byte < 128:
                return length
        raise ValueError("a length is too long")

    def _take(self, count: int) -> bytes:
        self._at += count
        if self._at > len(self._body):
            raise ValueError("the bytes end too early")
        return self._body[self._at - count : self._at]
