"""How values are stored: text as text/plain, bytes as application/octet-stream, everything else as JSON. Reads decide by
the Content-Type, so a value comes back as it was stored."""
from __future__ import annotations

import base64
import codecs
import contextlib
import re
from typing import Any

from .collection import collection_type_of, decode_collection, encode_collection, is_collection_type
from .exact_json import json_of, parse_json

_CHARSET = re.compile(r'(;\s*charset\s*=\s*)"?([^\s";]*)"?', re.IGNORECASE)
_NOT_CHARSETS = {"idna", "punycode", "raw-unicode-escape", "unicode-escape"}  # but Python has such codecs


def encode(value: Any) -> tuple[str, bytes]:
    if isinstance(value, (bytes, bytearray, memoryview)):
        return "application/octet-stream", bytes(value)
    if isinstance(value, str):
        return "text/plain; charset=utf-8", value.encode()
    if value is None:  # usually the result of a function without `return`
        raise TypeError("None is not a value. To remove a key, use delete().")
    if content_type := collection_type_of(value):
        if not value:
            raise ValueError("A collection needs at least one member. To remove a key, use delete().")
        return content_type, encode_collection(content_type, value)
    return "application/json", json_of(value)


def encode_like(value: Any, old_type: str, old_value: Any) -> tuple[str, bytes]:
    """As encode(), but a value of the same kind as the old one keeps its Content-Type, such as text/html."""
    if collection_type := collection_type_of(value, old_type):
        return collection_type, encode_collection(collection_type, value)
    content_type, body = encode(value)
    is_bytes = content_type == "application/octet-stream"
    was_bytes = isinstance(old_value, bytes) or is_collection_type(old_type)
    if is_bytes or was_bytes:
        return (old_type if is_bytes and was_bytes else content_type), body
    if isinstance(value, str) != isinstance(old_value, str):
        return content_type, body
    if isinstance(value, str) and _is_json(old_type):
        body = json_of(value)
    return (old_type if _charset_of(old_type) == "utf-8" else _CHARSET.sub(r"\1utf-8", old_type)), body


def decode(content_type: str, body: bytes) -> Any:
    """Bytes that are not what their type says stay bytes."""
    try:
        if is_collection_type(content_type):
            return decode_collection(content_type, body)
        if _is_json(content_type):
            # Given bytes, the parser recognises byte order marks and UTF-16 by itself.
            is_utf8 = _charset_of(content_type) == "utf-8"
            return parse_json(body if is_utf8 else _text_in(content_type, body))
        if _is_text(content_type):
            return _text_in(content_type, body)
    except (ValueError, LookupError):
        pass
    return body


def embedded(entry: dict[str, Any]) -> Any:
    """The value in an event or a result, where the server has already decoded JSON and text. None if it is left out."""
    if "value_base64" in entry:
        return decode(entry["content_type"], base64.b64decode(entry["value_base64"]))
    value = entry.get("value")
    if not isinstance(value, str):
        return value
    body = value.encode(errors="surrogatepass")
    # A JSON string is stored with its quotes. Text of just this size only claims to be JSON.
    is_decoded = _is_json(entry["content_type"]) and len(body) != entry.get("size")
    return value if is_decoded else decode(entry["content_type"], body)


def _charset_of(content_type: str) -> str:
    """Python's name of the declared character set. UTF-8 if there is none, or an unknown one."""
    declared = _CHARSET.search(content_type)
    with contextlib.suppress(LookupError):
        if declared and (name := codecs.lookup(declared[2]).name) not in _NOT_CHARSETS:
            return name
    return "utf-8"


def _text_in(content_type: str, body: bytes) -> str:
    charset = _charset_of(content_type)
    return body.decode() if charset == "utf-8" else body.decode(charset).removeprefix("\ufeff")


def _is_json(content_type: str) -> bool:
    name = content_type.partition(";")[0].strip().lower()
    return name == "application/json" or name.endswith("+json")


def _is_text(content_type: str) -> bool:
    return content_type.lower().startswith("text/")
