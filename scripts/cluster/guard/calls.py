"""Calls to HTTP interfaces, such as those of Patroni and etcd. An address is HOST:PORT. Every failure is an OSError."""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
from typing import Any

CALL_SECONDS = 5


def request(address: str, method: str, path: str, body: Any, authorization: str, seconds: float) -> tuple[int, bytes]:
    headers = {"Authorization": authorization} if authorization else {}
    headers |= {} if body is None else {"Content-Type": "application/json"}
    with contextlib.closing(http.client.HTTPConnection(address, timeout=seconds)) as connection:
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read()
        except http.client.HTTPException as error:
            raise OSError(f"{address} gives no valid answer: {error}") from None


def parsed(address: str, answer: bytes) -> Any:
    try:
        return json.loads(answer)
    except ValueError as error:
        raise OSError(f"{address} gives no valid answer: {error}") from None


class Patroni:
    def __init__(self, address: str, password: str = "") -> None:
        self.address = address
        self.login = "Basic " + base64.b64encode(f"operator:{password}".encode()).decode()

    def get(self, path: str) -> Any:
        """Also returns an answer with the status 503, which describes a node that is not running."""
        return parsed(self.address, request(self.address, "GET", path, None, "", CALL_SECONDS)[1])

    def change(self, method: str, path: str, body: Any) -> None:
        status, answer = request(self.address, method, path, body, self.login, CALL_SECONDS)
        if status != 200:
            raise OSError(f"Patroni answers {path} with {status}: {answer.decode(errors='replace')}")

    def is_primary(self) -> bool:
        """It holds the leader's key, and PostgreSQL takes writes."""
        status, answer = request(self.address, "GET", "/primary", None, "", CALL_SECONDS)
        return status == 200 and parsed(self.address, answer).get("role") in ("master", "primary")


def ask_etcd(address: str, path: str, body: dict[str, Any], token: str, seconds: float) -> Any:
    status, text = request(address, "POST", f"/v3/{path}", body, token, seconds)
    answer = parsed(address, text)
    if status != 200:
        raise OSError(f"etcd: {answer.get('message', answer)}")
    return answer


def log_in_to_etcd(address: str, password: str, seconds: float, user: str = "root") -> str:
    """The token for `ask_etcd`. Empty if an interrupted first start has not set the password yet."""
    try:
        return ask_etcd(address, "auth/authenticate", {"name": user, "password": password}, "", seconds)["token"]
    except OSError as error:
        if "authentication is not enabled" in str(error):
            return ""
        raise


class Etcd:
    """One node of etcd. Any thread may call it."""

    def __init__(self, address: str, password: str, user: str = "root") -> None:
        self.address = address
        self.password = password
        self.user = user
        self.token = ""  # It is kept, because each login is a write to etcd's log.

    def ask(self, path: str, body: dict[str, Any], seconds: float = CALL_SECONDS) -> Any:
        if self.token:
            try:
                return ask_etcd(self.address, path, body, self.token, seconds)
            except OSError as error:
                if not any(text in str(error) for text in ("invalid auth token", "revision of auth store is old")):
                    raise
        self.token = log_in_to_etcd(self.address, self.password, seconds, self.user)
        return ask_etcd(self.address, path, body, self.token, seconds)

    def read(self, key: str, seconds: float = CALL_SECONDS) -> tuple[str, str] | None:
        """The value and the ID of its lease, or None if the key is absent."""
        for entry in self.ask("kv/range", {"key": base64.b64encode(key.encode()).decode()}, seconds).get("kvs", []):
            return base64.b64decode(entry.get("value", "")).decode(), entry.get("lease", "0")
        return None
