"""HTTP for the store: reused connections, retries, and errors as exceptions."""
from __future__ import annotations

import contextlib
import json
import os
import random
import time
from collections import deque
from datetime import timedelta
from email.message import Message
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Any, NamedTuple, Optional
from urllib.parse import urlsplit

from .arguments import authorization_headers, text_of, timeout_of
from .errors import ArmazemError, Conflict, Forbidden, KeyRequired, Refused, TooOld, Unreachable

PAUSE_SECONDS_MIN, PAUSE_SECONDS_MAX = 0.05, 2.0
IDLE_SECONDS_MAX = 30.0  # servers close idle connections after 75 s, and some networks drop them silently
SILENCE_SECONDS_MAX = 60.0  # a server sends something to a watch every 15 s (--watch-heartbeat)

URN = "urn:armazem:problem:"
ERRORS = {401: KeyRequired, 403: Forbidden, 404: TooOld, 405: TooOld, 412: Conflict}
# Includes answers after which the outcome of a write is unknown: its Idempotency-Key makes the repetition safe.
TEMPORARY = {408, 429, 502, 503, 504}


class Answer(NamedTuple):
    status: int
    headers: Message
    body: bytes
    # Of a stream, which the caller reads from `response`, and ends with `close()`.
    response: HTTPResponse
    connection: HTTPConnection

    def header(self, name: str, begin: str = "") -> str:
        """A header that Armazém always sends, and that begins so."""
        value: Optional[str] = self.headers[name]
        if value is None or not value.startswith(begin):
            raise TooOld(f"The server does not answer like Armazém: {name} is {value}.")
        return value

    def close(self) -> None:
        self.response.close()  # after `Connection: close`, it owns the socket
        self.connection.close()


class Transport:
    """Several threads may use it."""

    def __init__(self, url: str, api_key: Optional[str], timeout: float | timedelta):
        parts = urlsplit(text_of("url", url).strip())
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise ValueError("url is not an address like http://127.0.0.1:8000.")  # not shown: it may be the API key
        self.timeout = timeout_of(timeout)
        self._url = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{parts.path}"  # for messages: no password
        self._connection_type = HTTPSConnection if parts.scheme == "https" else HTTPConnection
        self._host, self._port, self._path = parts.hostname, parts.port, parts.path.rstrip("/")
        if self._path.endswith("/store"):
            raise ValueError(f"{self._url!r}: leave out /store, which every request adds.")
        self._headers = authorization_headers(api_key)
        self._idle: deque[tuple[HTTPConnection, int, float]] = deque()  # with their process, and since when

    def deadline(self) -> float:
        return time.monotonic() + self.timeout

    def request(self, method: str, path: str, headers: dict[str, str], body: Optional[bytes] = None, *,
                deadline: Optional[float] = None, is_stream: bool = False) -> Answer:
        """Returns successes, and 404 if the key does not exist. Repeats the request while that can help."""
        deadline = deadline or self.deadline()
        pause = PAUSE_SECONDS_MIN
        while True:
            timeout = max(0.001, min(self.timeout, deadline - time.monotonic()))
            try:
                return self._judge(self._exchange(method, path, headers, body, timeout, is_stream))
            except ArmazemError as error:
                if error.retry_after is None:
                    raise
                wait = error.retry_after + random.uniform(0, pause)
                if time.monotonic() + wait >= deadline:
                    raise
            time.sleep(wait)
            pause = min(2 * pause, PAUSE_SECONDS_MAX)

    def close(self) -> None:
        """Closes idle connections. The next request opens a new one."""
        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop()[0].close()

    def _exchange(self, method: str, path: str, headers: dict[str, str], body: Optional[bytes], timeout: float,
                  is_stream: bool) -> Answer:
        connection = self._connection()
        try:
            connection.timeout = timeout
            if connection.sock:
                connection.sock.settimeout(timeout)
            with contextlib.suppress(BrokenPipeError):  # the server refuses a large value before it has read all of it
                connection.request(method, self._path + path, body, {**self._headers, **headers})
            sock = connection.sock  # the connection forgets it if the answer has `Connection: close`
            response = connection.getresponse()
            if is_stream and response.status == 200:
                sock.settimeout(SILENCE_SECONDS_MAX)
                return Answer(200, response.headers, b"", response, connection)
            answer = Answer(response.status, response.headers, response.read(), response, connection)
        except BaseException as failure:
            connection.close()
            if not isinstance(failure, (OSError, HTTPException)):
                raise
            self.close()  # the server has probably closed them, too
            raise Unreachable(f"No answer from {self._url}: {failure}", retry_after=0) from failure
        self._idle.append((connection, os.getpid(), time.monotonic()))
        return answer

    def _connection(self) -> HTTPConnection:
        with contextlib.suppress(IndexError):
            while True:
                connection, process, since = self._idle.pop()
                # After a fork, two processes would read each other's answers.
                if process == os.getpid() and time.monotonic() < since + IDLE_SECONDS_MAX:
                    return connection
                connection.close()
        return self._connection_type(self._host, self._port)

    def _judge(self, answer: Answer) -> Answer:
        problem = _problem_in(answer.body) if answer.status >= 300 else {}
        if answer.status < 300 or problem.get("type") == URN + "not-found":
            return answer
        after = answer.headers.get("Retry-After", "")
        retry_after = (int(after) if after.isdecimal() else 0) if answer.status in TEMPORARY else None
        if problem:
            error, message = ERRORS.get(answer.status, Refused), f"{problem.get('title')}: {problem.get('detail')}"
        else:
            error = ERRORS.get(answer.status, TooOld if retry_after is None else Refused)
            message = f"{self._url} does not answer like Armazém: status {answer.status}"
        raise error(message, problem, retry_after)


def _problem_in(body: bytes) -> dict[str, Any]:
    """Empty if the answer comes from something else, such as a proxy."""
    with contextlib.suppress(ValueError):
        problem = json.loads(body)
        if isinstance(problem, dict) and str(problem.get("type")).startswith(URN):
            return problem
    return {}
