"""Turns what callers pass into what is sent, and refuses mistakes before anything is sent."""

from __future__ import annotations

import math
import re
import uuid
import warnings
from datetime import timedelta
from decimal import Decimal
from numbers import Real

_VERSION = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class NotGiven:
    """The default of an argument for which an explicit None is suspicious."""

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
    if isinstance(if_absent, str):
        raise TypeError("if_absent must be True or False, not a str.")
    headers = {"If-None-Match": "*"} if if_absent else {}
    if isinstance(if_version, (str, uuid.UUID)):
        headers["If-Match"] = f'"{version_in(str(if_version))}"'
    elif if_version is None:
        if not if_absent:
            message = (
                "if_version=None is no condition: this call changes the key whatever its version is. "
                "If that is intended, leave if_version out."
            )
            warnings.warn(message, RuntimeWarning, stacklevel=3)
    elif if_version is not NOT_GIVEN:
        raise TypeError(f"if_version must be a str such as Entry.version, not {type(if_version).__name__}.")
    return headers


def version_in(tag: str) -> str:
    """Whoever compresses an answer changes its ETag: to W/"…", or to "…-gzip"."""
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
