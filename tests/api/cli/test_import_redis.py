"""`armazem import --from redis://…` from a real Redis. Both sides are compared through the Redis protocol."""

import contextlib
import os
import pty
import re
import socket
import threading
from pathlib import Path

import pytest

from support.certificate import Certificate
from support.commands import finish, read_terminal, start, url_of
from support.held_port import held_port
from support.redis_server import RedisServer
from support.resp import Error, RespConnection
from support.wait import SLOW, until

PASSWORD = "s3cr/et @pw"
ENCODED_PASSWORD = "s3cr%2Fet%20%40pw"
HOUR_MS = 3_600_000
VALUE_MAX = 1 << 20


@pytest.fixture
def stack():
    with contextlib.ExitStack() as closed_with_the_test:
        yield closed_with_the_test


@pytest.fixture
def start_redis(stack, tmp_path):
    """Returns the server and a connection to it."""

    def go(*options, **more):
        redis = stack.enter_context(contextlib.closing(RedisServer(tmp_path, *options, **more)))
        return redis, stack.enter_context(redis.connect())

    return go


@pytest.fixture
def target(start_server, request):
    return start_server("--redis-port", "0", *getattr(request, "param", ()))


@pytest.fixture
def ours(stack, target):
    return stack.enter_context(RespConnection(target.redis_address))


@pytest.fixture
def copy(target):
    return lambda url, *flags, **options: finish(
        start("import", "--url", url_of(target), "--from", url, *flags, **options)
    )


def fill(connection, *commands):
    errors = [answer for answer in connection.pipeline(commands) if isinstance(answer, Error)]
    assert errors == []


def content(connection, database, names):
    """Type and value of each."""
    fill(connection, ("SELECT", database))
    types = connection.pipeline([("TYPE", name) for name in names])
    reads = {"hash": "HGETALL", "set": "SMEMBERS"}
    values = connection.pipeline([(reads.get(kind, "GET"), name) for kind, name in zip(types, names, strict=True)])
    unordered = {"hash": lambda flat: dict(zip(flat[::2], flat[1::2], strict=True)), "set": set}
    return [(kind, unordered.get(kind, lambda same: same)(value)) for kind, value in zip(types, values, strict=True)]


@pytest.mark.slow
def test_a_client_finds_every_key_under_its_name_and_database(start_redis, copy, ours, seeded):
    redis, theirs = start_redis()
    odd = [b"", b"\xac\xed\x00\x05t", b"a\r\nb", "olá/../😀".encode(), "\U0010ff00db1/x".encode(), b"\xff" * 400]
    names = [*odd, b"n" * 5000, b"n" * 5000 + b"2", *(b"user:%d" % i for i in range(2500))]
    for database in (0, 1, 15):
        commands = [("SELECT", database)]
        for i, name in enumerate(names):
            words = [seeded.randbytes(seeded.randrange(40)) for _ in range(2000 if i % 500 < 3 else 6)]
            kinds = [("SET", name, words[0]), ("HSET", name, *words), ("SADD", name, *words)]
            commands.append(kinds[(i + database) % 3])
        fill(theirs, *commands, ("SET", "count", 41), ("SADD", "numbers", 10, 9, -1))
    names += [b"count", b"numbers"]
    fill(theirs, ("CONFIG", "RESETSTAT"))

    done = copy(redis.url, "--json")

    assert done.code == 0, done
    assert done.json()["imported"] == 3 * len(names)
    assert done.json()["left_out"] == {}
    assert f"{3 * len(names)} keys in databases 0, 1, 15" in done.err
    used = set(re.findall(r"cmdstat_([a-z|]+)", theirs("INFO", "commandstats").decode())) - {"config|resetstat"}
    assert "hgetall" in used
    assert used.isdisjoint(name.decode() for name in theirs("ACL", "CAT", "write"))
    for database in (0, 1, 15):
        assert content(ours, database, names) == content(theirs, database, names)
        assert ours("DBSIZE") == len(names)
    assert ours("INCR", "count") == 42


def test_expiry_times_are_kept(start_redis, copy, ours):
    redis, theirs = start_redis()
    fill(theirs, ("SET", "s", 1), ("HSET", "h", "a", 1), ("SADD", "z", 1), ("SET", "late", 1), ("SET", "stays", 1))
    lives = {"s": HOUR_MS, "h": 2 * HOUR_MS, "z": 3 * HOUR_MS, "late": 20 * 365 * 24 * HOUR_MS}
    fill(theirs, *(("PEXPIRE", name, life) for name, life in lives.items()))
    fill(ours, ("SET", "stays", "old", "PX", HOUR_MS))

    done = copy(redis.url)

    assert done.code == 0, done
    assert "1 replaced a value" in done.err
    assert ours("PTTL", "stays") == -1
    for name in lives:
        assert -2 <= ours("PEXPIRETIME", name) - theirs("PEXPIRETIME", name) < 60_000, name


@pytest.mark.slow
@pytest.mark.parametrize("dry_run", [False, True])
@pytest.mark.parametrize("target", [("--value-max", VALUE_MAX)], ids=["1MiB"], indirect=True)
def test_what_cannot_be_copied_is_named_and_counted(start_redis, copy, ours, dry_run):
    redis, theirs = start_redis("--databases", 300)
    fill(theirs, ("SET", "fits", b"v" * VALUE_MAX), ("SET", "string", b"v" * (VALUE_MAX + 1)))
    fill(theirs, ("HSET", "huge", "a", b"v" * (20 * VALUE_MAX)))
    fill(theirs, ("SELECT", 257), *(("SET", f"x{i}\n", 1) for i in range(40)))

    stopped = copy(redis.url)
    assert (stopped.code, ours("DBSIZE")) == (3, 0) and "left out 'huge'" in stopped.err, stopped
    fill(theirs, ("CONFIG", "RESETSTAT"))

    done = copy(redis.url, "--json", "--dry-run" if dry_run else "--allow-incomplete")

    assert done.code == 3, done
    assert done.json()["imported"] == 1
    assert done.json()["left_out"] == {"too large": 2, "database above 255": 40}
    assert "database above 255: 40, too large: 2" in done.err
    named = [(f"x{i}\\x0a", 257, "database above 255") for i in range(40)]
    named += [("string", 0, "too large"), ("huge", 0, "too large")]
    assert sorted(tuple(one.values()) for one in done.json()["left_out_keys"]) == sorted(named)
    assert all(f"left out '{key}' in database {database}: {why}" in done.err for key, database, why in named)
    assert "may have 1048576 bytes" in done.err
    assert ours("KEYS", "*") == ([] if dry_run else [b"fits"])
    sent = re.search(rb"total_net_output_bytes:(\d+)", theirs("INFO", "stats"))
    assert sent is not None
    assert int(sent[1]) < 3 * VALUE_MAX, "what is far too large is not asked for"


def test_hyperloglogs_bitmaps_and_places_answer_as_before(start_redis, copy, ours):
    redis, theirs = start_redis()
    fill(theirs, ("PFADD", "sparse", *range(300)), ("PFADD", "dense", *range(200, 20_000)))
    fill(theirs, ("SETBIT", "bits", 1000, 1), ("GEOADD", "places", -9.14, 38.72, "Lisboa", -8.61, 41.15, "Porto"))
    questions = [("PFCOUNT", "sparse"), ("PFCOUNT", "dense"), ("PFCOUNT", "sparse", "dense"), ("BITPOS", "bits", 1)]
    questions += [("GEODIST", "places", "Lisboa", "Porto", "km"), ("PFADD", "dense", 200), ("PFADD", "sparse", 0)]
    answers = theirs.pipeline(questions)

    done = copy(redis.url)

    assert done.code == 0, done
    assert ours.pipeline(questions) == answers


def test_one_database_into_a_prefix(start_redis, copy, ours):
    redis, theirs = start_redis()
    fill(theirs, ("SET", "zero", 0), ("SELECT", 2), ("SET", b"two\xff", 2))
    done = copy(f"{redis.url}/2", "--prefix", "old:")
    assert done.code == 0, done
    assert ours.pipeline([("DBSIZE",), ("SELECT", 2), ("KEYS", "*")]) == [0, "OK", [b"old:two\xff"]]


@pytest.mark.slow
def test_memory_does_not_grow_with_the_data(start_redis, target, ours):
    """The user may not ask for MEMORY USAGE, so the sizes of the hashes are a surprise."""
    redis, theirs = start_redis()
    fill(theirs, ("ACL", "SETUSER", "default", "-memory"))
    for i in range(160):
        fill(theirs, ("HSET", i, "a", b"v" * 1_000_000))
    process = start("import", "--url", url_of(target), "--from", redis.url, "--quiet")
    peaks_kib = []

    def has_ended():
        status = Path(f"/proc/{process.pid}/status").read_text(encoding="utf-8")
        peaks_kib.extend(map(int, re.findall(r"VmHWM:\s*(\d+)", status)))
        return process.poll() is not None

    with process:
        until(has_ended, 120, "the end of the import")
    assert process.returncode == 0
    assert ours("DBSIZE") == 160
    if not SLOW:  # a sanitizer keeps freed memory
        assert max(peaks_kib) < 120 * 1024


@pytest.mark.slow
def test_passwords_are_taken_from_url_file_or_variable_and_never_shown(start_redis, copy, ours, tmp_path):
    redis, theirs = start_redis("--requirepass", PASSWORD)
    fill(theirs, ("AUTH", PASSWORD), ("HSET", "h", "a", 1), ("SET", "other", 1))
    fill(theirs, ("ACL", "SETUSER", "reader", "on", f">{ENCODED_PASSWORD}", "~h", "+@read"))
    host = redis.url.removeprefix("redis://")
    file = tmp_path / "password.txt"
    file.write_bytes(f"\ufeff{PASSWORD}\r\n".encode())
    reader = {"REDISCLI_AUTH": ENCODED_PASSWORD}
    cases = [
        (copy(f"redis://:{ENCODED_PASSWORD}@{host}"), 0, "imported 2 keys"),
        (copy(f"VALKEY://{ENCODED_PASSWORD}@{host}/"), 0, "imported 2 keys"),
        (copy(redis.url, "--from-password-file", file), 0, "imported 2 keys"),
        (copy(redis.url, env={"REDISCLI_AUTH": PASSWORD}), 0, "imported 2 keys"),
        (copy(f"redis://reader@{host}/0", env=reader), 3, "left out: no permission: 1"),
        (copy(f"redis://reader@{host}", env=reader), 3, "databases from 1 on are not read"),
        (copy(redis.url), 3, "it needs a password"),
        (copy(f"redis://reader:s3cr@{host}", "--json"), 3, "the user or the password is wrong"),
        (copy(f"redis://:s3cr/et@{host}"), 2, "percent-encoded"),
        (copy(f"redis:/:s3cr@{host}"), 2, "malformed"),
        (copy(f"redis+sentinel://:s3cr@{host}"), 2, "malformed"),
        (copy(f"redis://:s3cr@{host}/256"), 2, "from 0 to 255"),
        (copy(f"redis://{host}?password=s3cr"), 2, "has a query"),
        (copy(f"redis://:s3cr@{host}", "--skip", 1), 2, "are for files"),
        (copy(f"redis://:s3cr@127.0.0.1:{held_port()}"), 4, "cannot connect"),
        (copy(redis.url, "--from-password-file", tmp_path / "none"), 6, "cannot read a password"),
    ]
    for done, code, said in cases:
        assert (done.code, said in done.err, "s3cr" in done.out + done.err) == (code, True, False), done
    assert ours("HGET", "h", "a") == b"1"


def test_a_server_without_auth_does_not_get_to_repeat_the_password(start_redis, copy):
    redis, _ = start_redis("--rename-command", "AUTH", "")
    done = copy(redis.url, env={"REDISCLI_AUTH": "s3cr"})
    assert (done.code, "refuses to sign in" in done.err, "s3cr" in done.err) == (3, True, False), done


@pytest.mark.slow
def test_tls_verifies_the_source(start_redis, copy, ours, tmp_path):
    certificate = Certificate(tmp_path).make()
    redis, theirs = start_redis(certificate=certificate)
    fill(theirs, ("SET", "k", b"v" * 300_000))
    place = f"127.0.0.1:{redis.tls_port}"
    for url, said in ((f"rediss://{place}", "--from-ca-file"), (f"redis://{place}", "rediss://")):
        done = copy(url)
        assert (done.code, said in done.err) == (4, True), done
    assert ours("DBSIZE") == 0
    done = copy(f"rediss://{place}", "--from-ca-file", certificate.file)
    assert done.code == 0, done
    assert ours("GET", "k") == b"v" * 300_000


@pytest.mark.slow
def test_a_node_of_a_cluster_is_copied_only_when_asked(start_redis, copy, ours):
    redis, theirs = start_redis("--cluster-enabled", "yes", "--cluster-port", held_port())
    fill(theirs, ("CLUSTER", "ADDSLOTSRANGE", 0, 16383))
    until(lambda: theirs("SET", "k", "v") == "OK", 30, "the cluster is up")
    done = copy(redis.url)
    assert (done.code, "node of a Redis Cluster" in done.err, ours("DBSIZE")) == (3, True, 0), done
    assert copy(redis.url, "--allow-incomplete").code == 0
    assert ours("GET", "k") == b"v"


def test_a_terminal_sees_progress(start_redis, copy):
    redis, theirs = start_redis()
    fill(theirs, *(("SET", i, i) for i in range(10)))
    screen, terminal = pty.openpty()
    done = copy(redis.url, stderr=terminal)
    os.close(terminal)
    shown = read_terminal(screen)
    os.close(screen)
    assert done.code == 0
    assert re.search(rb"\[#+ *\] \d+ %", shown), shown


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answer", "code", "said"),
    [
        (None, 4, "no answer in time"),
        (b"HTTP/1.1 400 Bad Request\r\n\r\n", 3, "does not come from Redis"),
        (b"*9223372036854775807\r\n", 3, "does not come from Redis"),
        (b"$1\r\nabc\r\n", 3, "does not come from Redis"),
        (b"$999999999999\r\nabc", 4, "closed the connection"),
        (b"-ERR no\r\n-ERR unknown command\r\n:5\r\n-ERR DB index is out of range\r\n", 4, "closed the connection"),
        (b"-ERR no\r\n-ERR unknown command\r\n-LOADING \x1b[2J\r\n", 4, r"LOADING \x1b[2J"),
    ],
)
def test_a_source_that_misbehaves_ends_the_import(copy, answer, code, said):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(60)

        def serve():
            with listener.accept()[0] as connection, contextlib.suppress(ConnectionError):
                if answer:
                    connection.sendall(answer)
                    connection.shutdown(socket.SHUT_WR)
                while connection.recv(4096):
                    pass

        serving = threading.Thread(target=serve)
        serving.start()
        done = copy(f"redis://127.0.0.1:{listener.getsockname()[1]}", "--timeout", "30s" if answer else "1s")
        serving.join()
    assert (done.code, said in done.err) == (code, True), done
