"""The training for HTTP: single keys from many clients, and batches, lists and a watch."""

import contextlib
import json
from collections.abc import Callable
from http import HTTPStatus
from random import Random

from support.http_raw import RawConnection, Response, request_bytes
from support.server import Server
from training.clients import text

JSON = {"Content-Type": "application/json"}
CLIENT_HEADERS: tuple[dict[str, str], ...] = (
    {},
    {"User-Agent": "curl/8.5.0", "Accept": "*/*"},
    {
        "User-Agent": "python-requests/2.32",
        "Accept-Encoding": "gzip, deflate",
        "Accept": "*/*",
        "Connection": "keep-alive",
    },
    {"Accept": "application/json", "X-Request-Id": "4f1c2a", "X-Forwarded-For": "192.0.2.7"},
)
USUAL_REFUSALS = HTTPStatus.NOT_FOUND, HTTPStatus.PRECONDITION_FAILED


def request(
    chance: Random, method: str, target: str, body: str | None = None, more: dict[str, str] | None = None
) -> bytes:
    headers = {**chance.choice(CLIENT_HEADERS), **(more or {})}
    return request_bytes(method, target, headers, None if body is None else body.encode())


def checked(response: Response) -> None:
    if response.status >= HTTPStatus.BAD_REQUEST and response.status not in USUAL_REFUSALS:
        raise RuntimeError(f"The server has refused a request of the training: {response}")


def send(server: Server, next_request: Callable[[], bytes], clients: int, rounds: int) -> None:
    """Each client sends a request before any answer is read."""
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(contextlib.closing(RawConnection(server.address))) for _ in range(clients)]
        for _ in range(rounds):
            for connection in connections:
                connection.send(next_request())
            for connection in connections:
                checked(connection.read("GET"))


def key(chance: Random) -> str:
    number = int(2000 * chance.random() ** 3)
    return f"notes/{number % 7}/{number}" if number % 2 else f"note-{number}"


def single_keys(server: Server, chance: Random) -> None:
    def put() -> bytes:
        kind = chance.choice(["text/plain", "text/plain", "application/octet-stream"])
        more = chance.choices(
            [{}, {"Armazem-TTL": "600"}, {"If-None-Match": "*"}, {"Idempotency-Key": chance.randbytes(12).hex()}],
            [12, 2, 1, 2],
        )[0]
        return request(chance, "PUT", f"/store/{key(chance)}", text(chance, 1500), {"Content-Type": kind, **more})

    def put_json() -> bytes:
        value = chance.choice([text(chance), f'Olá, "{text(chance)}"\n', {"title": text(chance, 40), "stars": [4, 5]}])
        return request(chance, "PUT", "/store", json.dumps({"key": key(chance), "value": value}), JSON)

    def get() -> bytes:
        return request(chance, "GET", f"/store/{key(chance)}{chance.choice(['', '', '', '?raw'])}")

    def delete() -> bytes:
        return request(chance, "DELETE", f"/store/{key(chance)}")

    def any_request() -> bytes:
        return chance.choices([get, put, put_json, delete], [20, 4, 4, 1])[0]()

    for next_request, rounds in (put, 150), (put_json, 80), (get, 500), (any_request, 150):
        for clients in 20, 1:
            send(server, next_request, clients, rounds)
    for _ in range(200):
        send(server, any_request, clients=1, rounds=1)


def many_keys(server: Server, chance: Random) -> None:
    def operation() -> dict[str, object]:
        kinds: list[dict[str, object]] = [
            {"op": "get", "key": key(chance)},
            {"op": "put", "key": key(chance), "value": text(chance)},
            {"op": "add", "key": f"likes/{chance.randrange(50)}"},
        ]
        return chance.choice(kinds)

    def batch() -> bytes:
        operations = [operation() for _ in range(chance.randint(2, 60))]
        return request(chance, "POST", "/batch", json.dumps({"operations": operations}), JSON)

    def listing() -> bytes:
        option = chance.choice(["limit=30", "limit=200", "keys_only=true", "delimiter=/", "count=true"])
        return request(chance, "GET", f"/store?prefix=notes/&{option}")

    def other() -> bytes:
        targets = "/health/ready", "/metrics", "/store/all:rank?members_after=&limit=40", "/store/photo:7?raw"
        return request(chance, "GET", chance.choice(targets))

    with contextlib.closing(RawConnection(server.address)) as watcher:
        watcher.send(request(chance, "GET", "/watch?prefix=notes/3/"))
        send(server, batch, clients=4, rounds=60)
    send(server, listing, clients=2, rounds=100)
    send(server, other, clients=1, rounds=60)
    send(server, lambda: request(chance, "GET", "/store?prefix=note", more={"Accept": "application/x-ndjson"}), 1, 10)
