"""HTTP for the store: retries, and errors as exceptions. A Network carries the bytes."""
from __future__ import annotations

import contextlib
import json
import random
import time
from email.message import Message
from http.client import HTTPException
from typing import Any, Callable

from .errors import ArmazemError, Conflict, Forbidden, KeyRequired, OutOfRange, Refused, TooOld, Unreachable
from .network import Answer, Network, Request

PAUSE_SECONDS_MIN, PAUSE_SECONDS_MAX = 0.05, 2.0
QUEUED = {"Prefer": "respond-async"}

URN = "urn:armazem:problem:"
ERRORS = {401: KeyRequired, 403: Forbidden, 404: TooOld, 405: TooOld, 412: Conflict}
# Includes answers after which the outcome of a write is unknown: its Idempotency-Key makes the repetition safe.
TEMPORARY = {408, 429, 502, 503, 504}


class Transport:
    def __init__(self, network: Network, authorization: dict[str, str], timeout: float):
        self.network = network
        self.timeout = timeout
        self._authorization = authorization

    def apart(self, timeout: float) -> Transport:
        """The same with connections of its own."""
        return Transport(self.network.apart(), self._authorization, timeout)

    def deadline(self) -> float:
        return time.monotonic() + self.timeout

    async def request(self, request: Request, deadline: float | None = None,
                      check: Callable[[Answer], None] | None = None) -> Answer:
        """Returns successes, and 404 if the key does not exist. Repeats the request while that can help, also after an
        error that `check` finds inside a success."""
        request = request._replace(headers={**self._authorization, **request.headers})
        deadline = deadline or self.deadline()
        pause = PAUSE_SECONDS_MIN
        while True:
            timeout = max(0.001, min(self.timeout, deadline - time.monotonic()))
            try:
                answer = self._judge(request, await self._exchange(request, timeout))
                if check:
                    check(answer)
                return answer
            except ArmazemError as error:
                if error.retry_after is None:
                    raise
                wait = error.retry_after + random.uniform(0, pause)
                if time.monotonic() + wait >= deadline:
                    raise
            await self.network.sleep(wait)
            pause = min(2 * pause, PAUSE_SECONDS_MAX)

    async def _exchange(self, request: Request, timeout: float) -> Answer:
        try:
            return await self.network.exchange(request, timeout)
        except (OSError, HTTPException) as failure:
            self.network.close()  # the server has probably closed the idle connections, too
            raise Unreachable(f"No answer from {self.network.address.url}: {failure}", retry_after=0) from failure

    def _judge(self, request: Request, answer: Answer) -> Answer:
        """Every answer passes here. A redirect is an error, because it often leads to a page for signing in."""
        if answer.status < 300 and _is_from_armazem(request, answer):
            if answer.status == 202 and request.headers.get("Prefer") != QUEUED["Prefer"]:
                raise not_applied()
            return answer
        problem = _problem_in(answer.body) if answer.status >= 300 else {}
        if problem.get("type") == URN + "not-found":
            return answer
        if problem:
            raise error_of(answer.status, problem, answer.headers)
        retry_after = _retry_after(answer.status, answer.headers)
        error = ERRORS.get(answer.status, TooOld if retry_after is None else Refused)
        raise error(f"{self.network.address.url} does not answer like Armazém: status {answer.status}", {}, retry_after)


def _is_from_armazem(request: Request, success: Answer) -> bool:
    """Any web server can answer 200, for example with a maintenance page."""
    if request.is_stream:
        return success.headers.get_content_type() == "text/event-stream"
    if request.path == "/batch":
        return success.body.startswith(b'{"results":')
    return "Armazem-Version" in success.headers or "Armazem-Source" in success.headers


def not_applied() -> ArmazemError:
    """The error for a 202 that was not asked for. A repetition of the write gets its outcome."""
    return Unreachable("The write is queued, but not applied yet.", retry_after=0)


def error_of(status: int, problem: dict[str, Any], headers: Message) -> ArmazemError:
    error = OutOfRange if problem.get("type") == URN + "out-of-range" else ERRORS.get(status, Refused)
    return error(f"{problem.get('title')}: {problem.get('detail')}", problem, _retry_after(status, headers))


def _retry_after(status: int, headers: Message) -> int | None:
    after = headers.get("Retry-After", "")
    return (int(after) if after.isdecimal() else 0) if status in TEMPORARY else None


def _problem_in(body: bytes) -> dict[str, Any]:
    """Empty if the answer comes from something else, such as a proxy."""
    with contextlib.suppress(ValueError):
        problem = json.loads(body)
        if isinstance(problem, dict) and str(problem.get("type")).startswith(URN):
            return problem
    return {}
