"""Turns what callers pass into what is sent, and refuses mistakes before anything is sent."""

from __future__ import annotations

import math
import re
import uuid
from collections.abc import Iterable
from datetime import timedelta
from decimal import Decimal
from numbers import Real

_VERSION = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_NO_VERSION = "00000000-0000-7000-8000-000000000000"  # well-formed, but no key has it


class NotGiven:
    """The default of an argument for which an explicit None is a mistake."""

    def __repr__(self) -> str:
        return "<not given>"


NOT_GIVEN = NotGiven()


def text_of(name: str, given: object) -> str:
    """A key or a prefix."""
    if isinstance(given, (bytes, bytearray)):
        return given.decode()
    if not isinstance(given, str):
        raise TypeError(f"The {name} must be a str, not {type(given).__name__}.")
    return given


def keys_of(given: Iterable[str]) -> list[str]:
    if isinstance(given, (str, bytes, bytearray)):
        raise TypeError("The keys must be a list or another iterable, not one key.")
    return [text_of("key", key) for key in given]


def flag_of(name: str, given: object) -> bool:
    if isinstance(given, str):
        raise TypeError(f"{name} must be True or False, not a str.")
    return bool(given)


def seconds_of(name: str, given: object) -> float:
    if isinstance(given, timedelta):
        return given.total_seconds()
    if isinstance(given, bool) or not isinstance(given, (Real, Decimal)):
        raise TypeError(f"{name} must be a number of seconds or a timedelta, not {type(given).__name__}.")
    if not math.isfinite(given):
        raise ValueError(f"{name} must be a finite number of seconds, not {given}.")
    return float(given)


def timeout_of(given: object) -> float:
    seconds = seconds_of("timeout", given)
    if seconds <= 0:
        raise ValueError(f"timeout must be more than 0 seconds, not {seconds}.")
    return seconds


def expiry_headers(ttl: object) -> dict[str, str]:
    """Rounds up to whole seconds, so that no key expires early. The server checks the range."""
    if ttl is None:
        return {}
    if isinstance(ttl, str):  # from an environment variable, for example
        if not ttl.strip():
            raise ValueError("ttl is empty. To keep the key for ever, leave it out.")
        return {"Armazem-TTL": ttl.strip()}
    return {"Armazem-TTL": str(math.ceil(seconds_of("ttl", ttl)))}


def condition_headers(if_version: object, if_absent: object = False) -> dict[str, str]:
    """An empty version is a condition, too: it never holds."""
    headers = {"If-None-Match": "*"} if flag_of("if_absent", if_absent) else {}
    if isinstance(if_version, (str, uuid.UUID)):
        headers["If-Match"] = f'"{version_in(str(if_version))}"'
    elif if_version is None:
        if not if_absent:
            raise TypeError("if_version is None. To change the key whatever its version is, leave if_version out.")
    elif if_version is not NOT_GIVEN:
        raise TypeError(f"if_version must be a str such as Entry.version, not {type(if_version).__name__}.")
    return headers


def condition_members(if_version: object, if_absent: object = False) -> dict[str, str]:
    """The same for an operation of a batch."""
    headers = condition_headers(if_version, if_absent)
    members = {"if_none_match": "*"} if "If-None-Match" in headers else {}
    if "If-Match" in headers:
        found = _VERSION.search(headers["If-Match"])
        members["if_match"] = found[0] if found else _NO_VERSION
    return members


def version_in(tag: str) -> str:
    """A server or proxy that compresses an answer changes its ETag: to W/"…", or to "…-gzip"."""
    found = _VERSION.search(tag)
    return found[0] if found else tag.removeprefix("W/").strip('"')


def authorization_headers(api_key: object) -> dict[str, str]:
    """Drops what a file adds to a key. No message may contain the key, because messages end up in logs."""
    if isinstance(api_key, (bytes, bytearray)):
        api_key = api_key.decode("latin-1")
    if not api_key:
        return {}
    if not isinstance(api_key, str):
        raise TypeError(f"api_key must be a str, not {type(api_key).__name__}.")
    # A byte order mark, read as UTF-8 or as a Windows code page.
    key = api_key.removeprefix("\ufeff").removeprefix("\xef\xbb\xbf").strip()
    if not (key.isascii() and key.isprintable()):
        raise ValueError("api_key has several lines, or characters that no API key has. Its form is id.secret.")
    return {"Authorization": f"Bearer {key}"} if key else {}
