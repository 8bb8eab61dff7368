"""What real servers have written loads equal, and returns equal through SAVE."""

import random
from typing import Any

import pytest

from support.random_commands import DATA_FORMS, RandomCommands, forms_of
from support.random_stream_commands import StreamCommands
from support.redis_content import value_of
from support.redis_volume import Volume, send
from support.resp import RespConnection
from support.server import run_to_exit
from support.streams import fill_stream, stream_content
from support.wait import until

AOF = ("--appendonly", "yes")
DATABASES = (0, 1, 15)
OTHERS = [pytest.param(name, marks=pytest.mark.slow) for name in ("redis-6.2", "redis-7.2", "redis-8.8", "valkey-9.1")]


def named(words: list[Any]) -> dict[bytes, Any]:
    return dict(zip(words[::2], words[1::2], strict=True))


def stream_of(redis: RespConnection, name: bytes) -> object:
    """It has what all versions show."""
    stream = named(stream_content(redis, name))
    groups = [
        (one[b"name"], one[b"last-delivered-id"], one[b"pending"], sorted(who[1] for who in one[b"consumers"]))
        for one in map(named, stream[b"groups"])
    ]
    return stream[b"entries"], stream[b"last-generated-id"], groups, redis("XREVRANGE", name, "+", "-")


def content(redis: RespConnection) -> dict[object, object]:
    found: dict[object, object] = {}
    for database in DATABASES:
        redis("SELECT", database)
        for name in redis("KEYS", "*"):
            value = stream_of(redis, name) if redis("TYPE", name) == "stream" else value_of(redis, name, 0)
            if isinstance(value, bytes) and value.startswith(b"HYLL"):
                value = redis("PFCOUNT", name)
            found[database, name] = value, redis("PTTL", name) > 0
    return found


def assert_same(found: dict[object, object], expected: dict[object, object]) -> None:
    assert found.keys() == expected.keys()
    for key, value in expected.items():
        assert found[key] == value, key


def random_text(chance: random.Random, is_short: bool) -> bytes:
    if chance.random() < 0.4:
        return b"%d" % (chance.choice([1, -1]) * 2 ** chance.randrange(65) - chance.randrange(2))
    size = chance.randrange(40) if is_short else chance.choice([63, 64, 126, 254, 4095, 4096, 16_384, 70_000])
    return chance.randbytes(size) if chance.random() < 0.5 else b"a" * size


def add_random_data(redis: RespConnection, chance: random.Random) -> None:
    for count, is_short in (1, True), (50, True), (30, False), (129, True), (3000, True):
        redis("SELECT", chance.choice(DATABASES))
        name = chance.randbytes(8)
        for _ in range(count // 100 + 1):
            commands: list[tuple[object, ...]] = []
            for _ in range(min(count, 100)):
                one, other = random_text(chance, is_short), random_text(chance, is_short)
                score = chance.choice(["inf", "-inf", chance.randrange(99), chance.gauss(0, 1e9)])
                commands += [("RPUSH", name + b"l", one), ("SADD", name + b"s", one), ("HSET", name + b"h", one, other)]
                commands += [("ZADD", name + b"z", score, one), ("XADD", name + b"x", "*", one[:1], other)]
                commands += [("SADD", name + b"i", chance.randrange(count**5)), ("SET", name + b":" + one[:1], other)]
            redis.pipeline(commands)
        redis("EXPIRE", name + chance.choice([b"l", b"h", b"x"]), 100_000)
        fill_stream(redis, name, count + 2)


def rewrite(redis: RespConnection) -> None:
    send(redis, "BGREWRITEAOF")
    until(lambda: b"aof_rewrite_in_progress:0" in redis("INFO"), 60, "the rewrite")


def prove(volume: Volume, server: str, *kind: str) -> None:
    """The log lacks some details, so the measure is what the real server makes of its own files."""
    with volume.theirs(*kind, server=server) as redis:
        expected = content(redis)
    with volume.ours(*kind) as redis:
        assert_same(content(redis), expected)
        send(redis, "SAVE")
    code, said = run_to_exit("doctor", "--data", volume.path / "armazem", "--port", "0")
    problems = [line.split()[2] for line in said.splitlines() if line.startswith("problem ")]
    assert code in (0, 3) or problems == ["file-system"], said  # Debian 13 has its temporary files in memory.
    with volume.theirs(*kind, server=server) as redis:
        assert_same(content(redis), expected)


@pytest.mark.parametrize("server", ["debian", *OTHERS])
@pytest.mark.parametrize("kind", [(), pytest.param(AOF, marks=pytest.mark.slow)], ids=["dump", "aof"])
def test_random_data(volume: Volume, seeded: random.Random, server: str, kind: tuple[str, ...]) -> None:
    with volume.theirs(*kind, server=server) as redis:
        add_random_data(redis, seeded)
        if kind:
            rewrite(redis)
            add_random_data(redis, seeded)
    prove(volume, server, *kind)


def meets_a_bug_of_redis_6(command: Any) -> bool:
    """There, DECRBY overflows, and a refused HINCRBYFLOAT leaves an empty hash that its log lacks."""
    word = {"decrby": str(-(2**63)), "hincrbyfloat": "inf"}.get(command[0])
    return word is not None and word in str(command).lower()


@pytest.mark.parametrize("server", OTHERS)
def test_random_commands(volume: Volume, seeded: random.Random, server: str) -> None:
    commands, streams = RandomCommands(seeded, DATABASES), StreamCommands(seeded)
    with volume.theirs(*AOF, server=server) as redis:
        for turn in range(20):
            send(redis, "SELECT 0")
            drawn = [commands.of(forms_of(DATA_FORMS)) for _ in range(200)]
            redis.pipeline([one for one in drawn if not meets_a_bug_of_redis_6(one)])
            redis.pipeline([*streams.setup(), *(streams.next() for _ in range(100))])
            for name in redis("KEYS", "*"):
                redis.pipeline([("PERSIST", name), ("COPY", name, b"%d:%b" % (turn, name), "DB", 1)])
            send(redis, "FLUSHDB")
    prove(volume, server, *AOF)


@pytest.mark.parametrize("server", OTHERS[2:])
def test_what_newer_servers_log(volume: Volume, server: str) -> None:
    commands = """SET gone 1; FLUSHALL; SET a 1; SET a 2 IFEQ 1; MSETEX 2 m 1 n 2 NX EX 9999; HSET h a 1 b 2 c 3;
        HINCRBYFLOAT h a 1.5; HGETDEL h FIELDS 1 b; HSETEX h FNX FIELDS 1 ex 1; FUNCTION FLUSH; PFADD p a; PFCOUNT p;
        XADD x MINID ~ 1 LIMIT 10 * limit 1; XTRIM x MAXLEN ~ 5 LIMIT 10"""
    for mode in ("", "KEEPREF", "DELREF", "ACKED") if server.startswith("redis") else ():
        key = f"x{mode}:"
        commands += "".join(f"; XADD {key} KEEPREF {number} a 1" for number in range(1, 9))
        for group, count in ("g", 6), ("h", 4):
            commands += f"; XGROUP CREATE {key} {group} 0; XREADGROUP GROUP {group} c COUNT {count} STREAMS {key} >"
        commands += f"; XACK {key} h 1 3; XACK {key} g 3; XACKDEL {key} g {mode} IDS 4 1 2 5 7"
        commands += f"; XDELEX {key} {mode} IDS 3 3 4 8"
    volume.fill(commands, *AOF, server=server)
    prove(volume, server, *AOF)


@pytest.mark.parametrize("server", OTHERS)
def test_items_at_the_limit_of_a_size(volume: Volume, server: str) -> None:
    with volume.theirs(server=server) as redis:
        for size in (124, 125, 126, 16_377, 16_378, 16_379, 2_097_145, 2_097_146, 2_097_147):
            redis("XADD", "x", "*", "a", "v" * size, "b", "after")
    prove(volume, server)


@pytest.mark.parametrize("server", OTHERS[:2])
def test_a_claim_of_a_deleted_entry(volume: Volume, server: str) -> None:
    commands = "XADD x 1 a 1; XGROUP CREATE x g 0; XREADGROUP GROUP g c STREAMS x >; XDEL x 1; XCLAIM x g d 0 1"
    volume.fill(commands, *AOF, server=server)
    prove(volume, server, *AOF)


@pytest.mark.parametrize("server", OTHERS[:1])
def test_a_last_id_below_a_deleted_entry(volume: Volume, server: str) -> None:
    volume.fill("XADD x 1 a 1; XADD x 5 a 1; XDEL x 5; XSETID x 2; XADD x 3 a 1", *AOF, server=server)
    prove(volume, server, *AOF)


def test_nothing_expires_while_the_log_is_replayed(volume: Volume) -> None:
    with volume.theirs(*AOF, "--enable-debug-command", "yes") as redis:
        send(redis, "DEBUG SET-ACTIVE-EXPIRE 0; MULTI; SET renewed 1 PX 200; PEXPIREAT renewed 4102444800000; EXEC")
        send(redis, "MULTI; SET lapsed 1 PX 200; INCR lapsed; EXEC; SET clock 1 PX 200")
        send(redis, "XADD x * a 1; XGROUP CREATE x g 0; XREADGROUP GROUP g c STREAMS x >; XGROUP CREATECONSUMER x g d")
        until(lambda: not redis("EXISTS", "clock"), 30, "the expiry")
    with volume.ours(*AOF) as redis:
        assert [redis("PEXPIRETIME", "renewed"), redis("EXISTS", "lapsed")] == [4102444800000, 0]
        assert [named(one)[b"idle"] < 600_000 for one in redis("XINFO", "CONSUMERS", "x", "g")] == [True, True]
