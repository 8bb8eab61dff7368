"""Sends the same random commands to us and to a real Redis, and compares each answer.

ARMAZEM_DIFFERENTIAL_COMMANDS says how many for each protocol. support/redis_differences.py lists what may differ.
"""

import contextlib
import itertools
import os
from collections import Counter

import pytest

from support import random_scripts
from support.own_servers import own_database
from support.random_commands import BLOCKING_FORMS, DATA_FORMS, EXACT_FORMS, KEYS, RandomCommands, forms_of
from support.random_large_commands import LargeCollections
from support.rare_commands import RARE_CASES
from support.real_redis import real_redis
from support.redis_differences import BLOCKING_NAMES, WORDS_OF_A_MEMBER, Exchange, explanation, is_same
from support.resp import RespConnection
from support.resp_checks import PAGE_SIZES, REDIS_PORT, walk
from support.server import Server

COMMANDS = int(os.environ.get("ARMAZEM_DIFFERENTIAL_COMMANDS", "4000"))
BATCHES_OF_A_ROUND = 100
FAILURES_MAX = 10
SHOWN_COMMANDS = 12


@pytest.fixture(scope="module")
def peer(tmp_path_factory):
    with real_redis(tmp_path_factory.mktemp("redis")) as running:
        yield running


@pytest.fixture(scope="module", params=PAGE_SIZES.values(), ids=PAGE_SIZES)
def ours(request):
    """The servers of one store, and the databases that this test may empty.

    A cluster has its own page size. So beside a cluster, tiny pages get two API processes on a PostgreSQL of their own.
    """
    is_cluster = bool(os.environ.get("ARMAZEM_URL"))
    if is_cluster and not request.param:
        yield [request.getfixturevalue("server")], ["12", "13", "14"]
        return
    with contextlib.ExitStack() as stack:
        store = ("--store", stack.enter_context(own_database()).url) if is_cluster else ()
        options = (*REDIS_PORT, "--redis-allow-flush", *request.param, *store)
        servers = [stack.enter_context(contextlib.closing(Server(*options))) for _ in range(2 if is_cluster else 1)]
        yield [server.start() for server in servers], ["0", "1", "15"]


def is_walk(command):
    return command[0] in WORDS_OF_A_MEMBER and command[2:3] == ["0"]


def ask_with_pauses_after_waits(connection, commands):
    """Valkey 9.1 never answers a large command that it has begun to parse behind a command that waits."""
    ends = [at + 1 for at, command in enumerate(commands) if command[0] in BLOCKING_NAMES]
    parts = (commands[begin:end] for begin, end in itertools.pairwise([0, *ends, len(commands)]))
    return [answer for part in parts for answer in connection.pipeline(part)]


class Twin:
    """One connection to each server."""

    def __init__(self, stack, servers, protocol, database):
        self.connections = [stack.enter_context(RespConnection(server.redis_address)) for server in servers]
        self.version = servers[1].version
        self.queued = []
        for connection in self.connections:
            assert connection.pipeline([["hello", protocol], ["select", database]])[1] == "OK"

    def exchanges(self, commands):
        """One for each command, also of an EXEC or a script. A lone HSCAN, SSCAN or ZSCAN is followed to its end."""
        if len(commands) == 1 and is_walk(commands[0]):
            answers = [[walk(connection, *commands[0])] for connection in self.connections]
        else:
            our_connection, their_connection = self.connections
            answers = [our_connection.pipeline(commands), ask_with_pauses_after_waits(their_connection, commands)]
        for command, our, their in zip(commands, *answers, strict=True):
            if command[0].lower() == "exec" and isinstance(our, list) and isinstance(their, list):
                for each in zip(self.queued, our, their, strict=True):
                    yield from self.parts(*each)
                continue
            if their == "QUEUED":
                self.queued.append(command)
            elif their == "OK" and command[0].lower() == "multi":
                self.queued = []
            yield from self.parts(command, our, their)

    def parts(self, command, our, their):
        inside = random_scripts.commands_inside(command)
        has_parts = inside and isinstance(our, list) and isinstance(their, list)
        parts = zip(inside, our, their, strict=True) if has_parts else [(command, our, their)]
        return [Exchange(*part, self.version) for part in parts]


class Comparison:
    def __init__(self, ours, peer, protocol):
        self.servers, self.databases = ours  # A failure shows the logs of `servers`.
        self.peer, self.protocol = peer, protocol
        self.counts = Counter()
        self.failures = []
        self.history = []

    @contextlib.contextmanager
    def round(self):
        """Three clients of empty databases."""
        with contextlib.ExitStack() as stack:
            twins = [Twin(stack, (one, self.peer), self.protocol, self.databases[0]) for one in (self.servers * 3)[:3]]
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
                earlier = ", ".join(f"{words!r:.200}" for words in self.history[-SHOWN_COMMANDS:-1])
                answers = f"ours   {exchange.ours!r:.1000}\n    theirs {exchange.theirs!r:.1000}"
                self.failures.append(f"{exchange.command!r:.1000}\n    {answers}\n    after {earlier}")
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


def test_every_list_and_sorted_set_command_is_drawn(peer):
    with RespConnection(peer.redis_address) as connection:
        lists, sorted_sets = ({name.decode() for name in connection("ACL", "CAT", of)} for of in ("list", "sortedset"))
    drawn = {form.split()[0] for forms in (DATA_FORMS, EXACT_FORMS, BLOCKING_FORMS) for form in forms_of(forms)}
    assert (lists | sorted_sets) - drawn == {"sort", "sort_ro"}  # test_differential_algorithms.py has these.


@pytest.mark.parametrize("commands", [RandomCommands, pytest.param(LargeCollections, marks=pytest.mark.slow)])
def test_random_commands(comparison, seeded, commands):
    generator = commands(seeded, comparison.databases)
    while comparison.counts["answers"] < COMMANDS and len(comparison.failures) < FAILURES_MAX:
        with comparison.round() as (first, second, onlooker):
            batches = ((seeded.choice([first, first, second]), generator.batch()) for _ in range(BATCHES_OF_A_ROUND))
            if all(comparison.compare(twin, batch) for twin, batch in batches):
                comparison.compare(onlooker, list(generator.look_at_everything()))
    comparison.conclude()


@pytest.mark.slow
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


@pytest.mark.slow
def test_rare_arguments_of_lists_and_sorted_sets(comparison):
    for case in RARE_CASES:
        with comparison.round() as (twin, *_):
            for command in case:
                comparison.compare(twin, [command])
    comparison.conclude()


@pytest.mark.slow
def test_values_and_errors_of_scripts(comparison):
    with comparison.round() as (twin, *_):
        for script in random_scripts.fixed_scripts():
            comparison.history = []
            comparison.compare(twin, [["eval", script, 1, "a", "b"]])
    comparison.conclude()


@pytest.mark.slow
@pytest.mark.parametrize("computation", [random_scripts.matching, random_scripts.json_and_back])
def test_random_computations_of_scripts(ours, peer, seeded, computation, only_writer):  # noqa: ARG001 - as above
    comparison = Comparison(ours, peer, 2)
    with comparison.round() as (twin, *_):
        while comparison.counts["answers"] < COMMANDS / 2 and len(comparison.failures) < FAILURES_MAX:
            comparison.history = []
            comparison.compare(twin, [computation(seeded) for _ in range(50)])
    comparison.conclude()
