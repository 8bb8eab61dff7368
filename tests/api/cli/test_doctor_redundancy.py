"""`armazem doctor --redundancy` with stand-ins for Patroni and etcd, which also give rare and wrong answers.

tests/cluster/servers/test_degraded.py has the real servers.
"""

import contextlib
import json
from collections.abc import Iterator

import pytest

from support.doctor import Report, doctor
from support.fake_upstream import FakeUpstream

RUNNING = {"state": "running", "role": "replica"}
HEALTHY = {"health": "true"}
SILENT = None


@contextlib.contextmanager
def nodes(*bodies: object) -> Iterator[str]:
    """Yields the value of a setting: a node for each body, which it sends as JSON unless it is text."""

    def node(body: object) -> FakeUpstream:
        text = body if isinstance(body, str) else json.dumps(body)
        answer = f"HTTP/1.1 200 OK\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode()
        return FakeUpstream(lambda _: None if body is SILENT else answer)

    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(contextlib.closing(node(body))) for body in bodies]
        yield ",".join(f"node-{number}=http://127.0.0.1:{server.port}" for number, server in enumerate(servers, 1))


def examine(check: str, *bodies: object) -> Report:
    with nodes(*bodies) as urls:
        return doctor("--redundancy", "--store", "memory", f"--{check}", urls)


@pytest.mark.parametrize(("check", "bodies"), [("patroni", [RUNNING] * 3), ("etcd", [*[HEALTHY] * 4, SILENT])])
def test_a_spare_node_is_ok(check: str, bodies: list[object]) -> None:
    report = examine(check, *bodies)
    assert report.wrong == set() and report.text(f"ok store {check}"), report.printed


@pytest.mark.parametrize(
    ("third", "words"),
    [
        (SILENT, "Patroni on node-3 does not answer"),
        (RUNNING | {"pause": True}, "patronictl resume"),
        ({"state": "creating replica"}, "its state is 'creating replica'"),
        (RUNNING | {"tags": {"nofailover": True}}, "node-3 has the tag nofailover"),
        (RUNNING | {"tags": {"nosync": True}}, "node-3 has the tag nosync"),
        (RUNNING | {"replication": [7, {"application_name": "late", "state": "catchup"}]}, "late has not caught up"),
    ],
)
def test_a_node_of_patroni_that_cannot_take_over(third: object, words: str) -> None:
    examine("patroni", RUNNING, RUNNING, third).assert_only("warning store patroni", words)


@pytest.mark.parametrize(
    ("bodies", "words"),
    [
        ([HEALTHY], "Run three members"),
        ([HEALTHY, HEALTHY, {"health": "false"}], "Start or repair node-3"),
        ([*[HEALTHY] * 4, {"health": "false", "reason": "ALARM CORRUPT"}], "the alarm CORRUPT"),
    ],
)
def test_an_etcd_that_would_not_survive(bodies: list[object], words: str) -> None:
    examine("etcd", *bodies).assert_only("warning store etcd", words)


@pytest.mark.parametrize("check", ["patroni", "etcd"])
def test_answers_of_something_else_are_unknown(check: str) -> None:
    examine(check, "<html>", [], {"state": 1, "health": {}}, SILENT).assert_only(f"problem store {check}", f"--{check}")
