"""Sends the same random commands on streams to us and to a real Redis, and compares each answer."""

import contextlib
import os
import random
import re
import time
from collections import Counter
from collections.abc import Iterator
from typing import Any

import pytest

from support.own_servers import own_database
from support.pubsub import MARK, messages_until_mark, subscribed
from support.random_stream_commands import KEYS, NAMES_OF_7_2, Command, StreamCommands, without_clocks
from support.real_redis import RealRedis, real_redis
from support.redis_differences import in_order
from support.resp import Error, RespConnection, Typed
from support.resp_checks import PAGE_SIZES, REDIS_PORT, Connect
from support.server import Server
from support.wait import until

COMMANDS = int(os.environ.get("ARMAZEM_DIFFERENTIAL_COMMANDS", "4000"))
COMMANDS_OF_A_ROUND = 300
IN_SCRIPT = "redis.setresp(tonumber(ARGV[1])) return redis.pcall(unpack(ARGV, 2))"
# After a deletion, these differ even between patch releases of Redis. test_stream_commands.py checks them by counting.
PROGRESS_NAMES = {b"entries-read", b"lag"}
# Redis 7.0 words these errors differently.
REWORDED_IN_7_2 = re.compile("ERR Unbalanced|ERR Wrong number of args")
# Redis 7.0 says this if a millisecond has no sequence number left.
WRONG_REASON_IN_7_0 = Error("ERR Elements are too large to be stored")
# Redis 7.0 lacks this check, and may carry the command out.
CHECKED_SINCE_7_2 = Error("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")


@pytest.fixture(scope="module")
def peer(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealRedis]:
    with real_redis(tmp_path_factory.mktemp("redis")) as running:
        yield running


@pytest.fixture(scope="module", params=PAGE_SIZES.values(), ids=PAGE_SIZES)
def ours(request: pytest.FixtureRequest) -> Iterator[Server]:
    """Beside a cluster, it has a PostgreSQL of its own."""
    with contextlib.ExitStack() as stack:
        store = ("--store", stack.enter_context(own_database()).url) if os.environ.get("ARMAZEM_URL") else ()
        yield stack.enter_context(contextlib.closing(Server(*REDIS_PORT, *request.param, *store))).start()


class StreamTwin:
    def __init__(self, ours: RespConnection, theirs: RespConnection, version: tuple[int, int], protocol: int) -> None:
        self.ours, self.theirs, self.version, self.protocol = ours, theirs, version, protocol
        self.answered: Counter[str] = Counter()
        self.history: list[Command] = []
        self.ignored = PROGRESS_NAMES | (NAMES_OF_7_2 if version < (7, 2) else set())
        for connection in (ours, theirs):
            connection("HELLO", protocol)

    def compare(self, command: Command, in_script: bool = False) -> None:
        sent = ["eval", IN_SCRIPT, 0, self.protocol, *command] if in_script else command
        self.history.append(command)
        our = self.ours(*sent)
        if self.version < (7, 2) and our == CHECKED_SINCE_7_2:
            return
        # Later versions take "+" for the last entry, and have their own words to refuse it for a group.
        if "+" in command and command[0] == "xread":
            return
        if "+" in command and command[0] == "xreadgroup" and isinstance(our, Error):
            return
        their = self.theirs(*sent)
        if isinstance(our, Error) and isinstance(their, Error) and self.may_be_reworded(our, their):
            our, their = our.text.split()[0], their.text.split()[0]
        elif not isinstance(our, Error):
            self.answered[command[0]] += 1
            self.add_consumer(command)
        if in_script and isinstance(our, Typed):  # A map has been a table of Lua, which has no order.
            our, their = in_order(our), in_order(their)
        now_ms = round(time.time() * 1000)
        our, their = (without_clocks(command, answer, self.ignored, now_ms) for answer in (our, their))
        assert our == their, f"{sent!r} after {self.history[-12:-1]!r}"

    def may_be_reworded(self, ours: Error, theirs: Error) -> bool:
        if self.version < (7, 2) and theirs == WRONG_REASON_IN_7_0:
            return True
        return self.version > (7, 2) or (self.version < (7, 2) and REWORDED_IN_7_2.match(ours.text) is not None)

    def add_consumer(self, command: Command) -> None:
        """Before 7.2, a consumer is created only when it gets something."""
        if self.version >= (7, 2):
            return
        if command[0] in ("xclaim", "xautoclaim"):
            self.theirs("xgroup", "createconsumer", *command[1:4])
        elif command[0] == "xreadgroup":
            rest = command[command.index("streams", 4) + 1 :]
            for key in rest[: len(rest) // 2]:
                self.theirs("xgroup", "createconsumer", key, *command[2:4])


@pytest.fixture(params=[2, 3], ids=["RESP2", "RESP3"])
def twin(request: pytest.FixtureRequest, ours: Server, peer: RealRedis) -> Iterator[StreamTwin]:
    with RespConnection(ours.redis_address) as our, RespConnection(peer.redis_address) as their:
        yield StreamTwin(our, their, peer.version, request.param)


def is_comparable(command: Command) -> bool:
    """What "~" keeps depends on Redis's nodes. A tiny idle time depends on the clock, and so does BLOCK."""
    words: list[Any] = [str(word) for word in command]
    has_tiny_idle_time = command[0] in ("xclaim", "xautoclaim") and words[4:5] not in (["0"], ["-1"], ["86400000"])
    has_tiny_idle_filter = (
        command[0] == "xpending" and words[3:4] == ["idle"] and words[4:5] not in (["0"], ["86400000"])
    )
    return "~" not in words and not has_tiny_idle_time and not has_tiny_idle_filter


@pytest.mark.slow
def test_random_commands(twin: StreamTwin, seeded: random.Random) -> None:
    for _ in range(COMMANDS // COMMANDS_OF_A_ROUND):
        for connection in (twin.ours, twin.theirs):
            connection("DEL", *KEYS, *twin.theirs("KEYS", "*"))
        generator = StreamCommands(seeded)
        for command in generator.setup():
            twin.compare(command)
        for _ in range(COMMANDS_OF_A_ROUND):
            if is_comparable(command := generator.next()):
                twin.compare(command, in_script=seeded.random() < 0.1 and command[0] != "xinfo")
        for command in generator.look_at_everything():
            twin.compare(command)
    names = "xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim"
    assert [name for name in names.split() if twin.answered[name] == 0] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    "rule",
    [
        "maxlen ~ 555",
        "maxlen ~ 0",
        "maxlen ~ 10 limit 250",
        "maxlen ~ 10 limit 30",
        "minid ~ 777",
        "minid ~ 2000 limit 0",
    ],
)
def test_approximate_trimming_of_small_entries(twin: StreamTwin, key: str, rule: str) -> None:
    for connection in (twin.ours, twin.theirs):
        connection.pipeline([("XADD", key, number, "f", "v") for number in range(1, 1001)])
    twin.compare(["xtrim", key, *rule.split()])
    twin.compare(["xadd", key, *rule.split(), 1001, "f", "v"])
    twin.compare(["xrange", key, "-", "+", "count", 1])


def test_the_progress_of_groups_without_deletions(twin: StreamTwin, key: str) -> None:
    twin.ignored -= PROGRESS_NAMES
    commands = (
        "xgroup create K early 0 mkstream, xadd K 1 f v, xadd K 2 f v, xadd K 3 f v, xgroup create K late $,"
        "xgroup create K middle 2, xgroup create K told 2 entriesread 2, xreadgroup group early c count 1 streams K >,"
        "xreadgroup group early c count 1 streams K >, xadd K 4 f v, xreadgroup group middle c count 1 streams K >,"
        "xreadgroup group middle c streams K >, xreadgroup group told c count 1 streams K >, xgroup setid K early 0,"
        "xreadgroup group late c streams K >, xgroup setid K told 3 entriesread 1"
    )
    for command in commands.split(","):
        twin.compare([key if word == "K" else word for word in command.split()])
        twin.compare(["xinfo", "groups", key])


def test_the_ends_of_ids(twin: StreamTwin, key: str) -> None:
    highest = 2**64 - 1
    commands = (
        f"xadd K 0-* f v, xadd K 5-{highest} f v, xadd K 5-* f v, xadd K {highest - 1}-{highest} f v, xadd K * f v,"
        f"xadd K {highest}-{highest} f v, xadd K * f v, xadd K 1 f v, xrange K ({highest}-{highest} +, xrange K - (0-0,"
        f"xrange K (5-{highest} ({highest}-0, xread streams K {highest}-{highest}, xgroup create K g 0,"
        f"xreadgroup group g c streams K {highest}-{highest}, xreadgroup group g c streams K >, xpending K g,"
        f"xautoclaim K g d 0 {highest} justid, xdel K {highest}-{highest}, xreadgroup group g d streams K 0"
    )
    for command in commands.split(","):
        twin.compare([key if word == "K" else word for word in command.split()])


@pytest.mark.parametrize("command", ["xgroup destroy s g x", "xgroup create s", "xgroup fly s", "xinfo groups"])
def test_mistakes_in_subcommands(twin: StreamTwin, command: str) -> None:
    twin.compare(command.split())
    twin.compare(command.split(), in_script=True)


@pytest.mark.slow
def test_a_consumer_that_finds_nothing_is_seen(ours: Server, peer: RealRedis, connect_redis: Connect, key: str) -> None:
    """The random comparison ignores clocks. Here each command has a consumer of its name."""
    if peer.version < (7, 2):
        pytest.skip("before Redis 7.2, only a read or claim that finds something resets the idle time")
    rests = {
        "xreadgroup": ["group", "g", "xreadgroup", "streams", key, ">"],
        "xclaim": [key, "g", "xclaim", "0", "1"],
        "xautoclaim": [key, "g", "xautoclaim", "0", "0"],
    }

    def seen_times(redis: RespConnection) -> dict[str, int]:
        *_, (group,) = redis("xinfo", "stream", key, "full")
        return {consumer[1].decode(): consumer[consumer.index(b"seen-time") + 1] for consumer in group[-1]}

    def seen_again(redis: RespConnection) -> set[str]:
        assert redis("xgroup", "create", key, "g", 0, "mkstream") == "OK"
        assert [redis("xgroup", "createconsumer", key, "g", name) for name in rests] == [1, 1, 1]
        before = seen_times(redis)
        until(lambda: time.time() * 1000 > max(before.values()) + 1100, 10, "the consumers are idle for a second")
        answers = redis.pipeline([[name, *rest] for name, rest in rests.items()])
        assert not any(isinstance(answer, Error) for answer in answers), answers
        return {name for name, seen in seen_times(redis).items() if seen > before[name]}

    assert seen_again(connect_redis(peer)) == set(rests)
    assert seen_again(connect_redis(ours)) == set(rests)


def test_keyspace_events(ours: Server, peer: RealRedis, connect_redis: Connect, key: str) -> None:
    commands = (
        "xgroup create K g 0 mkstream, xadd K 1 f v, xadd K 1 f v, xadd K 2 f v, xadd K maxlen 2 3 f v, xdel K 9,"
        "xtrim K maxlen 5, xreadgroup group g a count 1 streams K >, xreadgroup group g a streams K >,"
        "xclaim K g b 0 2, xautoclaim K g c 0 0, xack K g 2, xgroup createconsumer K g d, xgroup createconsumer K g d,"
        "xgroup delconsumer K g d, xgroup delconsumer K g d, xgroup setid K g 0, xsetid K 9, xdel K 3,"
        "xtrim K minid 5, xgroup destroy K g, xgroup destroy K g, del K"
    )
    found = []
    for server in (ours, peer):
        writer = connect_redis(server)
        subscriber = subscribed(connect_redis(server), "subscribe", f"__keyspace@0__:{key}", MARK)
        assert writer("config", "set", "notify-keyspace-events", "Kgt") == "OK"
        writer.pipeline([[key if word == "K" else word for word in one.split()] for one in commands.split(",")])
        found.append([message[2] for message in messages_until_mark(subscriber, writer)])
        assert writer("config", "set", "notify-keyspace-events", "") == "OK"
    assert found[0] == found[1]
    assert len(found[0]) == 16
