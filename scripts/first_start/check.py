"""Sends a write, a read, a conditional write, a list and a watch to a running system, and deletes what it wrote.

If the system has a Redis port, the key is also read and written there.
"""

from __future__ import annotations

import contextlib
import http.client
import json
import secrets
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from cluster import resp
from cluster.front import Access

PREFIX = "armazem-check/"
STEP_SECONDS = 60.0
# For the requests after a failure, which the user waits for.
AFTERMATH_SECONDS = 5.0
POLL_SECONDS = 0.2
# If the system fails before the key is deleted, the key expires.
TTL_SECONDS = 600
SHOWN_BYTES_MAX = 400
PLAIN = Access()


class CheckFailed(Exception):
    """`tiers` are the suspects, the likeliest first: nginx, haproxy, api, worker, store, queue or cache."""

    def __init__(self, text: str, *tiers: str) -> None:
        super().__init__(text)
        self.tiers = list(tiers)


@dataclass
class Answer:
    status: int
    version: str
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)

    def unexpected(self, wanted: str) -> CheckFailed:
        text = self.body[:SHOWN_BYTES_MAX].decode("utf-8", "replace").strip()
        return CheckFailed(f"expected {wanted}, got {self.status} {text}".rstrip(), "api")


class Check:
    def __init__(self, port: int, redis_port: int = 0, access: Access = PLAIN) -> None:
        self.access = access
        self.port = port
        self.redis_port = redis_port
        self.seconds = STEP_SECONDS
        self.key = PREFIX + secrets.token_hex(8)
        self.path = f"/store/{self.key}"
        self.end = 0.0  # of the current step, in monotonic time

    def run(self, on_stored: Callable[[], None]) -> None:
        with contextlib.ExitStack() as connections:
            with self.step("watch"):
                stream = self.open_watch(connections)
            with self.step("write"):
                first = self.write("first", {})
            on_stored()
            with self.step("read"):
                self.read("first", first)
            with self.step("conditional write"):
                second = self.write("second", {"If-Match": f'"{first}"'})
                self.write_too_late(first)
            with self.step("list"):
                self.list_keys([(self.key, second)])
            with self.step("watch"):
                self.read_events(stream, [first, second])
        if self.redis_port:
            with self.step("use of the Redis port"):
                self.use_redis_port("second")
        with self.step("delete"):
            self.applied(self.send("DELETE", self.path), 204)
            self.list_keys([])

    @contextlib.contextmanager
    def step(self, name: str) -> Iterator[None]:
        self.end = time.monotonic() + self.seconds
        try:
            yield
        except CheckFailed as failure:
            raise CheckFailed(f"the {name} failed: {failure}", *failure.tiers) from None
        except (OSError, http.client.HTTPException) as error:
            raise CheckFailed(f"the {name} got no answer on port {self.port}: {error}", "nginx", "api") from None
        except (ValueError, KeyError, TypeError) as error:
            raise CheckFailed(f"the {name} got an answer that cannot be read: {error!r}", "api") from None

    def seconds_left(self) -> float:
        return self.end - time.monotonic()

    def connect(self) -> contextlib.closing[http.client.HTTPConnection]:
        return contextlib.closing(self.access.http(self.port, self.seconds))

    def pause(self) -> bool:
        """Waits before the next request. False if the step has no time for one."""
        if self.seconds_left() < POLL_SECONDS:
            return False
        time.sleep(POLL_SECONDS)
        return True

    def send(self, method: str, path: str, body: str | None = None, headers: dict[str, str] | None = None) -> Answer:
        """503 means 'no effect, try again'. A new cluster says so until the load balancer has found every node."""
        while True:
            answer = self.send_once(method, path, body, headers or {})
            if answer.status != 503 or not self.pause():
                return answer

    def send_once(self, method: str, path: str, body: str | None, headers: dict[str, str]) -> Answer:
        with self.connect() as connection:
            connection.request(method, path, body, self.access.headers() | headers)
            response = connection.getresponse()
            return Answer(response.status, response.getheader("Armazem-Version", ""), response.read())

    def applied(self, answer: Answer, status: int) -> str:
        """The version of a write. After a 202, it waits until a worker has applied the write."""
        if answer.status == status:
            return answer.version
        if answer.status != 202:
            raise answer.unexpected(str(status))
        while True:
            outcome = self.send("GET", f"/operations/{answer.version}?key={self.key}")
            if outcome.status != 200:
                raise outcome.unexpected("the outcome of the queued write")
            if outcome.json()["status"] == "applied":
                return str(outcome.json()["version"])
            if not self.pause():
                raise CheckFailed(f"it was queued, but no worker applied it within {self.seconds:g} s", "worker")

    def put(self, value: str, condition: dict[str, str]) -> Answer:
        headers = {"Content-Type": "text/plain", "Armazem-TTL": str(TTL_SECONDS), **condition}
        return self.send("PUT", self.path, value, headers)

    def write(self, value: str, condition: dict[str, str]) -> str:
        return self.applied(self.put(value, condition), 200 if condition else 201)

    def write_too_late(self, old_version: str) -> None:
        answer = self.put("third", {"If-Match": f'"{old_version}"'})
        if answer.status != 412:
            raise answer.unexpected("412 for an old version")

    def read(self, value: str, version: str) -> None:
        answer = self.send("GET", self.path, headers={"Armazem-Min-Version": version})
        if answer.status != 200 or answer.json()["value"] != value:
            raise answer.unexpected(f"the value '{value}'")

    def list_keys(self, wanted: list[tuple[str, str]]) -> None:
        answer = self.send("GET", f"/store?prefix={self.key}")
        if answer.status != 200 or [(entry["key"], entry["version"]) for entry in answer.json()["entries"]] != wanted:
            raise answer.unexpected("the key with its newest version" if wanted else "an empty list")

    def open_watch(self, connections: contextlib.ExitStack) -> http.client.HTTPResponse:
        while True:
            connection = connections.enter_context(self.connect())
            connection.request("GET", f"/watch?key={self.key}", headers=self.access.headers())
            response = connections.enter_context(connection.getresponse())
            if response.status == 200:
                return response
            answer = Answer(response.status, "", response.read())
            connections.close()
            if answer.status != 503 or not self.pause():
                raise answer.unexpected("200")

    def read_events(self, stream: http.client.HTTPResponse, versions: list[str]) -> None:
        seen: list[str] = []
        with contextlib.suppress(TimeoutError):
            while len(seen) < len(versions) and self.seconds_left() > 0 and (line := stream.readline()):
                if line.startswith(b"data:"):
                    seen.append(json.loads(line.removeprefix(b"data:"))["version"])
        if seen != versions:
            raise CheckFailed(f"expected events for the versions {versions}, got {seen}", "api")

    def use_redis_port(self, value: str) -> None:
        if (found := self.command("SET", self.key, "through Redis", "KEEPTTL", "GET")) != value:
            raise CheckFailed(f"expected the value '{value}' that HTTP wrote, got {found!r}", "api")
        answer = self.send("GET", self.path + "?raw", headers={"Cache-Control": "no-cache"})
        if answer.status != 200 or answer.body != b"through Redis":
            raise answer.unexpected("the value that the Redis port wrote")

    def command(self, *words: str) -> object:
        """Repeats only what had no effect: TRYAGAIN, LOADING, or a connection that failed before the command."""
        access = self.access
        user = "default" if access.api_key else None
        while True:
            sent = False
            try:
                with resp.Connection(
                    access.host, self.redis_port, user, access.api_key, self.seconds, access.wrap
                ) as connection:
                    connection.call("PING")
                    sent = True
                    return connection.call(*words)
            except resp.Refused as error:
                if not str(error).startswith(("TRYAGAIN", "LOADING")) or not self.pause():
                    raise CheckFailed(f"port {self.redis_port} answered {error}", "api") from None
            except OSError as error:
                if sent or not self.pause():
                    raise CheckFailed(f"no answer on port {self.redis_port}: {error}", "haproxy", "api") from None

    def delete_key(self) -> None:
        """After a failure, which is the error that counts."""
        with contextlib.suppress(OSError, http.client.HTTPException):
            self.send_once("DELETE", self.path, None, {})

    def unhealthy_tiers(self) -> list[str]:
        """The tiers that an API reports as failed."""
        try:
            checks = self.send_once("GET", "/health/ready?verbose", None, {}).json()["checks"]
            failed = {check["name"] for check in checks if check["status"] != "ok"}
        except (OSError, http.client.HTTPException, ValueError, KeyError, TypeError):
            return []
        return [tier for tier in ("store", "queue", "cache") if tier in failed]


def check(port: int, on_stored: Callable[[], None] = lambda: None, redis_port: int = 0, access: Access = PLAIN) -> None:
    """Checks the system at this port. Calls `on_stored` after the first write. Raises CheckFailed."""
    running = Check(port, redis_port, access)
    try:
        running.run(on_stored)
    except CheckFailed as failure:
        running.seconds = AFTERMATH_SECONDS
        running.delete_key()
        raise CheckFailed(str(failure), *running.unhealthy_tiers(), *failure.tiers) from None
