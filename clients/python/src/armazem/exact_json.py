"""JSON that keeps the value of every number. One that a float would round is a Decimal."""

from __future__ import annotations

import json
import re
import uuid
from decimal import Decimal, InvalidOperation
from typing import Any


def parse_json(text: str | bytes) -> Any:
    return json.loads(text, parse_float=_number_of)


def json_of(value: Any) -> bytes:
    # The json module cannot write a Decimal as a number. It writes a string with a random mark, which is then unquoted.
    mark = ""

    def marked(unknown: object) -> str:
        nonlocal mark
        if not isinstance(unknown, Decimal):
            raise TypeError(f"A {type(unknown).__name__} cannot be stored as JSON.")
        if not unknown.is_finite():
            raise ValueError(f"{unknown} cannot be stored as JSON.")
        mark = mark or uuid.uuid4().hex
        return f"{mark}{unknown}"

    text = json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=marked)
    return (re.sub(f'"{mark}([^"]+)"', r"\1", text) if mark else text).encode()


def _number_of(text: str) -> float | Decimal:
    rounded = float(text)
    if repr(rounded) == text:
        return rounded
    try:
        exact = Decimal(text)
    except InvalidOperation:
        raise ValueError("The exponent of a number is out of range.") from None
    return rounded if Decimal(repr(rounded)) == exact else exact
