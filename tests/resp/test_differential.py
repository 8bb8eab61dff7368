"""Sends the same random commands to us and to a real Redis, and compares each answer.

ARMAZEM_DIFFERENTIAL_COMMANDS says how many for each protocol. support/redis_differences.py lists what may differ.
"""

import contextlib
import os
from collections import Counter

import pytest

from support import random_scripts
from support.random_commands import KEYS, RandomCommands
from support.real_redis import real_redis
from support.redis_differences import Exchange, explanation, is_same
from support.resp import RespConnection
from support.server import Server

COMMANDS = int(os.environ.get("ARMAZEM_DIFFERENTIAL_COMMANDS", "4000"))
BATCHES_OF_A_ROUND = 100
FAILURES_MAX = 10
SHOWN_COMMANDS = 12


@pytest.fixture(scope="module")
def peer(tmp_path_factory):
    with real_redis(tmp_path_factory.mktemp("redis")) as running:
        yield running


@pytest.fixture(scope="module")
def ours(request):
    """The server, and the databases that this test may empty."""
    if os.environ.get("ARMAZEM_URL"):
        yield request.getfixturevalue("server"), ["12", "13", "14"]
        return
    with contextlib.closing(Server("--redis-port", "0", "--redis-allow-flush")) as own:
        yield own.start(), ["0", "1", "15"]


class Twin:
    """One connection to each server."""

    def __init__(self, stack, servers, protocol, database):
        self.connections = [stack.enter_context(RespConnection(server.redis_address)) for server in servers]
        self.version = servers[1].version
        self.queued = []
        for connection in self.connections:
            assert connection.pipeline([["hello", protocol], ["select", database]])[1] == "OK"

    def exchanges(self, commands):
        """One for each command, and for each command of an EXEC."""
        answers = [connection.pipeline(commands) for connection in self.connections]
        for command, our, their in zip(commands, *answers, strict=True):
            if command[0].lower() == "exec" and isinstance(our, list) and isinstance(their, list):
                yield from (Exchange(*each, self.version) for each in zip(self.queued, our, their, strict=True))
                continue
            if their == "QUEUED":
                self.queued.append(command)
            elif their == "OK" and command[0].lower() == "multi":
                self.queued = []
            yield Exchange(command, our, their, self.version)


class Comparison:
    def __init__(self, ours, peer, protocol):
        self.servers, self.databases, self.protocol = (ours[0], peer), ours[1], protocol
        self.counts = Counter()
        self.failures = []
        self.history = []

    @contextlib.contextmanager
    def round(self):
        """Three clients of empty databases."""
        with contextlib.ExitStack() as stack:
            twins = [Twin(stack, self.servers, self.protocol, self.databases[0]) for _ in range(3)]
            self.history = []
            emptying = [command for number in self.databases[::-1] for command in (["select", number], ["flushdb"])]
            assert self.compare(twins[0], emptying), self.failures
            yield twins

    def compare(self, twin, commands):
        """Returns whether both servers still hold the same data."""
        for exchange in twin.exchanges(commands):
            self.counts["answers"] += 1
            self.history.append(exchange.words)
            if is_same(exchange):
                continue
            known = explanation(exchange)
            if known is None:
                self.failures.append(f"{exchange}\n    after {self.history[-SHOWN_COMMANDS:-1]}")
                return False
            self.counts[known.what] += 1
            if known.changes_data:
                return False
        return True

    def conclude(self):
        print(dict(self.counts))
        assert not self.failures, "\n".join(self.failures)


@pytest.fixture(params=[2, 3], ids=["RESP2", "RESP3"])
def comparison(request, ours, peer, only_writer):  # noqa: ARG001 - on a cluster, all have the same databases
    return Comparison(ours, peer, request.param)


def test_random_commands(comparison, seeded):
    generator = RandomCommands(seeded, comparison.databases)
    while comparison.counts["answers"] < COMMANDS and len(comparison.failures) < FAILURES_MAX:
        with comparison.round() as (first, second, onlooker):
            batches = ((seeded.choice([first, first, second]), generator.batch()) for _ in range(BATCHES_OF_A_ROUND))
            if all(comparison.compare(twin, batch) for twin, batch in batches):
                comparison.compare(onlooker, list(generator.look_at_everything()))
    comparison.conclude()


def test_what_aborts_a_watch(comparison, seeded):
    generator = RandomCommands(seeded, comparison.databases[:1])
    while comparison.counts["answers"] < COMMANDS / 2 and len(comparison.failures) < FAILURES_MAX:
        with comparison.round() as (watcher, other, _):
            for _ in range(BATCHES_OF_A_ROUND):
                batch = generator.batch()
                named = [word for command in batch for word in random_scripts.command_inside(command) if word in KEYS]
                watch = ["watch", seeded.choice(named or KEYS)]
                steps = [(watcher, [watch]), (other, batch), (watcher, [["multi"], ["exec"]])]
                if not all(comparison.compare(twin, commands) for twin, commands in steps):
                    break
    comparison.conclude()


def test_values_and_errors_of_scripts(comparison):
    with comparison.round() as (twin, *_):
        for script in random_scripts.fixed_scripts():
            comparison.history = []
            comparison.compare(twin, [["eval", script, 1, "a", "b"]])
    comparison.conclude()


@pytest.mark.parametrize("computation", [random_scripts.matching, random_scripts.json_and_back])
def test_random_computations_of_scripts(ours, peer, seeded, computation, only_writer):  # noqa: ARG001 - as above
    comparison = Comparison(ours, peer, 2)
    with comparison.round() as (twin, *_):
        while comparison.counts["answers"] < COMMANDS / 2 and len(comparison.failures) < FAILURES_MAX:
            comparison.history = []
            comparison.compare(twin, [computation(seeded) for _ in range(50)])
    comparison.conclude()
