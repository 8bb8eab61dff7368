"""The operations of POST /batch, as JSON objects, and what their results mean."""

from __future__ import annotations

import base64
import operator
from collections.abc import Iterator
from datetime import timedelta
from typing import Any

from .arguments import NOT_GIVEN, NotGiven, condition_members, expiry_headers, flag_of, text_of
from .entries import entry_of
from .errors import Refused
from .values import encode

Operation = dict[str, Any]

OPERATIONS_MAX = 1000  # of one request
BODY_BYTES_MAX = 4 << 20  # half of what every server takes


class Transaction:
    """Operations for `transact()`, which applies all of them, in order, or none. Each method adds one and returns the
    transaction. Arguments and results are those of the store's method with the same name."""

    def __init__(self) -> None:
        self._operations: list[Operation] = []

    def get(self, key: str) -> Transaction:
        return self._with(operation("get", key))

    def put(
        self,
        key: str,
        value: Any,
        *,
        ttl: float | timedelta | None = None,
        keep_ttl: bool = False,
        if_version: str | NotGiven | None = NOT_GIVEN,
        if_absent: bool = False,
    ) -> Transaction:
        return self._with(put_operation(key, encode(value), ttl, keep_ttl, condition_members(if_version, if_absent)))

    def delete(self, key: str, *, if_version: str | NotGiven | None = NOT_GIVEN) -> Transaction:
        return self._with(operation("delete", key, **condition_members(if_version)))

    def add(
        self,
        key: str,
        amount: int = 1,
        *,
        min: int | None = None,
        max: int | None = None,
        ttl: float | timedelta | None = None,
        if_version: str | NotGiven | None = NOT_GIVEN,
    ) -> Transaction:
        return self._with(add_operation(key, amount, min, max, ttl, if_version))

    def touch(
        self, key: str, ttl: float | timedelta | None, *, if_version: str | NotGiven | None = NOT_GIVEN
    ) -> Transaction:
        """The transaction fails if the key does not exist."""
        return self._with(operation("touch", key, ttl, **condition_members(if_version)))

    def check(
        self, key: str, *, if_version: str | None = None, if_absent: bool = False, if_present: bool = False
    ) -> Transaction:
        """Only a condition. Its result is None."""
        if (if_version is not None) + flag_of("if_absent", if_absent) + flag_of("if_present", if_present) != 1:
            raise ValueError("check() needs exactly one of if_version, if_absent and if_present.")
        condition = {"if_match": "*"} if if_present else condition_members(if_version, if_absent)
        return self._with(operation("check", key, **condition))

    def _with(self, added: Operation) -> Transaction:
        self._operations.append(added)
        return self


def operations_of(transaction: Transaction) -> list[Operation]:
    if not isinstance(transaction, Transaction):
        raise TypeError(f"transact() takes a Transaction, not {type(transaction).__name__}.")
    return list(transaction._operations)


def operation(name: str, key: str, ttl: object = None, **members: object) -> Operation:
    made: Operation = {"op": name, "key": text_of("key", key), **members}
    made["key"].encode()  # refuses half of a character before a part of the keys is sent
    if seconds := expiry_headers(ttl).get("Armazem-TTL"):
        made["ttl"] = int(seconds) if seconds.isdecimal() else seconds
    return made


def put_operation(
    key: str, value: tuple[str, bytes], ttl: object, keep_ttl: object, condition: dict[str, str]
) -> Operation:
    made = operation("put", key, ttl, content_type=value[0], value_base64=base64.b64encode(value[1]).decode())
    if flag_of("keep_ttl", keep_ttl):
        made["keep_ttl"] = True
    return {**made, **condition}


def add_operation(key: str, amount: object, least: object, most: object, ttl: object, if_version: object) -> Operation:
    limits = {name: _whole(name, given) for name, given in (("min", least), ("max", most)) if given is not None}
    return operation("add", key, ttl, amount=_whole("amount", amount), **limits, **condition_members(if_version))


def _whole(name: str, given: Any) -> int:
    if isinstance(given, bool) or not hasattr(given, "__index__"):
        raise TypeError(f"{name} must be an int, not {type(given).__name__}.")
    return operator.index(given)


def in_parts(operations: list[Operation]) -> Iterator[list[Operation]]:
    """Each fits into one request."""
    part: list[Operation] = []
    size = 0
    for one in operations:
        own = len(one.get("value_base64", "")) + len(one["key"].encode())
        if part and (len(part) == OPERATIONS_MAX or size + own > BODY_BYTES_MAX):
            yield part
            part, size = [], 0
        part.append(one)
        size += own
    if part:
        yield part


def outcome_of(asked: Operation, result: dict[str, Any]) -> Any:
    """What the method of that name returns. `result` is a success, or says that the key does not exist."""
    name, exists = asked["op"], result["status"] != 404
    if name == "delete":
        return exists
    if name == "check" or not exists:
        return None
    if name == "get":
        return entry_of(result)
    if name == "add" and "value" not in result:
        raise Refused("The amount was added by an earlier attempt, and the server no longer knows that sum.")
    return result["value" if name == "add" else "version"]
