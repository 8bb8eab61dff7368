"""Collections over HTTP: their flat form, written without the server's code, and uploads, which store them paged."""

import base64
import struct
import uuid
from collections.abc import Iterator, Sequence
from typing import Any

from support.client import Client
from support.http_raw import Response

TYPES = ("hash", "set", "list", "zset")

# A member is bytes, or a pair: of name and value in a hash, of member and score in a sorted set.
Members = Sequence[Any]


def content_type(kind: str) -> dict[str, str]:
    return {"Content-Type": f"application/vnd.armazem.{kind}"}


def sample(kind: str, count: int, padding: int = 0) -> list[Any]:
    """In the order of the flat form. The order of a list or a sorted set is not that of the names."""
    names = [b"%06d" % number + b"." * padding for number in range(count)]
    if kind == "hash":
        return [(name, b"value of " + name[:6]) for name in names]
    if kind == "zset":
        return [(name, place / 3 - 10) for place, name in enumerate(reversed(names))]
    return names if kind == "set" else names[::-1]


def flat(kind: str, members: Members) -> bytes:
    if kind == "hash":
        return b"".join(_with_length(name) + _with_length(value) for name, value in members)
    if kind == "zset":
        return b"".join(_with_length(name) + _score(score) for name, score in members)
    return b"".join(map(_with_length, members))


def as_json(kind: str, members: Members) -> list[Any]:
    """As a page has them."""
    if kind == "hash":
        return [[_text(name), _text(value)] for name, value in members]
    if kind == "zset":
        return [[_text(name), score if abs(score) != float("inf") else str(score)] for name, score in members]
    return list(map(_text, members))


def put_part(client: Client, key: str, kind: str, members: Members, query: str, **headers: str) -> Response:
    fields = {name.replace("_", "-"): value for name, value in headers.items()}
    return client.request("PUT", f"/store/{key}?{query}", {**content_type(kind), **fields}, flat(kind, members))


def upload(client: Client, key: str, kind: str, members: Members, **headers: str) -> str:
    """Returns the version. The headers go with the last part."""
    name, size = uuid.uuid4().hex, 300
    *first, last = (members[at : at + size] for at in range(0, len(members), size))
    for number, part in enumerate(first):
        answer = put_part(client, key, kind, part, f"upload={name}&part={number}")
        assert answer.status == 204, answer
    answer = put_part(client, key, kind, last, f"upload={name}&part={len(first)}&last", **headers)
    assert answer.status in (200, 201), answer
    return str(answer.json()["version"])


def pages(client: Client, key: str, options: str = "") -> Iterator[dict[str, Any]]:
    after: str | None = ""
    while after is not None:
        answer = client.get(key, query=f"?members_after={after}{options}")
        assert answer.status == 200, answer
        yield answer.json()
        after = answer.json().get("next")


def _with_length(text: bytes) -> bytes:
    groups = [len(text) >> shift & 127 for shift in range(0, max(len(text).bit_length(), 1), 7)]
    return bytes([128 + group for group in groups[:-1]] + groups[-1:]) + text


def _score(score: float) -> bytes:
    bits = struct.pack(">d", score)
    return bytes(255 - byte for byte in bits) if score < 0 else bytes([bits[0] + 128]) + bits[1:]


def _text(text: bytes) -> str | dict[str, str]:
    try:
        return text.decode()
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(text).decode()}
