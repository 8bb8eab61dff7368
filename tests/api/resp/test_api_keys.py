"""API keys on the Redis port: the password, each command's permissions, prefixes, revocation, rates and the log."""

import contextlib
import hashlib
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from support.api_keys import bearer, create, keys_command
from support.client import Client
from support.resp import NULL, NULL_ARRAY, RespConnection, encode
from support.resp_checks import (
    REDIS_PORT,
    Connect,
    Start,
    assert_error,
    fill,
    held_bytes,
    is_error,
    log_lines,
    scan_pages,
    signed_in,
)
from support.server import Server
from support.wait import until

ALL = "read,write,delete,script"
PASS_ON = "return redis.pcall(unpack(ARGV))"
SCOPES = {
    "all": [ALL],
    "mine": [f"{ALL}:mine/"],
    "several": ["read:tenants/b/", "read:tenants/d/", "read:tenants/d/1", "read:tenants/é"],
    "nothing": ["metrics"],
    "no-read": ["write,delete,script"],
    "no-write": ["read,delete,script"],
    "no-delete": ["read,write,script"],
    "no-script": ["read,write,delete"],
}

# What each command needs of its key K. L is a second key, for which it needs what follows the slash.
NEEDS = {
    "read": "get K, getrange K 0 1, substr K 0 1, strlen K, mget K, exists K, touch K, type K, ttl K, pttl K, "
    "expiretime K, pexpiretime K, watch K, hexists K f, hget K f, hgetall K, hkeys K, hlen K, hmget K f, "
    "hrandfield K, hscan K 0, hstrlen K f, hvals K, scard K, sismember K m, smembers K, smismember K m, "
    "memory usage K, object encoding K, srandmember K, sscan K 0, lindex K 0, llen K, lpos K e, lrange K 0 1, zcard K, "
    "zcount K 0 1, zlexcount K - +, zmscore K m, zrandmember K, zrange K 0 1, zrangebylex K - +, "
    "zrangebyscore K 0 1, zrank K m, zrevrange K 0 1, zrevrangebylex K + -, zrevrangebyscore K 1 0, zrevrank K m, "
    "zscan K 0, zscore K m",
    "read/read": "mget K L, exists K L, watch K L, sdiff K L, sinter K L, sunion K L, sintercard 2 K L, zdiff 2 K L, "
    "zinter 2 K L, zunion 2 K L, zintercard 2 K L",
    "write": "set K v, setex K 9 v, psetex K 9000 v, setnx K v, append K v, setrange K 0 v, expire K 9, "
    "pexpire K 9000, expireat K 9, pexpireat K 9, persist K, hdel K f, hmset K f v, hset K f v, hsetnx K f v, "
    "sadd K m, srem K m, linsert K before e e, lpush K e, lpushx K e, lrem K 0 e, lset K 0 e, ltrim K 0 1, rpush K e, "
    "rpushx K e, zadd K 1 m, zrem K m, zremrangebylex K - +, zremrangebyrank K 0 1, zremrangebyscore K 0 1",
    "write/write": "mset K v L v, msetnx K v L v",
    "read write": "set K v GET, getset K v, getex K, incr K, decr K, incrby K 1, decrby K 1, incrbyfloat K 1, "
    "hincrby K f 1, hincrbyfloat K f 1, spop K, lpop K, rpop K, zadd K incr 1 m, zincrby K 1 m, zpopmax K, zpopmin K",
    "read write/read write": "lmpop 2 K L left, zmpop 2 K L min, blpop K L .001, brpop K L .001, bzpopmin K L .001, "
    "bzpopmax K L .001, blmpop .001 2 K L left, bzmpop .001 2 K L min",
    "delete/delete": "del K L, unlink K L",
    "read delete": "getdel K",
    "read delete write": "move K 1",
    "read/write": "copy K L, copy K L DB 1",
    "read delete/write": "rename K L, renamenx K L",
    "read write/write": "smove K L m, lmove K L left left, rpoplpush K L, blmove K L left left .001, "
    "brpoplpush K L .001",
    "write/read": "sdiffstore K L, sinterstore K L, sunionstore K L, zdiffstore K 1 L, zinterstore K 1 L, "
    "zunionstore K 1 L, zrangestore K L 0 1",
}
NEEDS_ON_STREAMS = {
    "read": "xlen K, xrange K - +, xrevrange K + -, xpending K g, xinfo stream K, xinfo groups K, xinfo consumers K g",
    "read/read": "xread count 1 block 1 streams K L 0 0",
    "write": "xadd K * f v, xdel K 1, xtrim K maxlen 0, xsetid K 1, xack K g 1, xgroup create K g 0, "
    "xgroup setid K g 0, xgroup createconsumer K g c, xgroup delconsumer K g c, xgroup destroy K g",
    "read write": "xclaim K g c 0 1, xautoclaim K g c 0 0",
    "read write/read write": "xreadgroup group streams streams noack streams K L > >",
}
NEEDS_OF_ALGORITHMS = {
    "read": "getbit K 0, bitcount K, bitpos K 1, bitfield_ro K get u8 0, pfcount K, sort K, sort_ro K, geopos K m, "
    "geodist K m m, geohash K m, georadius K 0 0 1 m, georadius_ro K 0 0 1 m, georadiusbymember K m 1 m, "
    "georadiusbymember_ro K m 1 m, geosearch K frommember m byradius 1 m",
    "read/read": "lcs K L, pfcount K L",
    "write": "pfadd K e, pfmerge K, geoadd K 0 0 m",
    "read write": "setbit K 0 1, bitfield K set u8 0 1",
    "read/write": "sort K store L, georadius K 0 0 1 m store L, georadiusbymember K m 1 m storedist L",
    "write/read": "bitop or K L, pfmerge K L, geosearchstore K L frommember m byradius 1 m",
}
CASES = [
    (command.split(), needs)
    for needs, commands in (*NEEDS.items(), *NEEDS_ON_STREAMS.items(), *NEEDS_OF_ALGORITHMS.items())
    for command in commands.split(", ")
]
# Other tests of this file cover these.
WITHOUT_FIXED_KEYS = "dbsize flushall flushdb keys randomkey scan eval eval_ro evalsha evalsha_ro script"
# test_pubsub_permissions.py covers these.
ON_CHANNELS = "publish spublish pubsub subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe"
# test_introspection_permissions.py covers these.
ON_OTHER_CLIENTS = "monitor slowlog"
WITHOUT_DATA = (
    "acl auth client cluster command config discard echo exec hello info module multi ping quit readonly readwrite "
    "reset role select time unwatch wait"
)


class Guarded:
    def __init__(self, folder: Path) -> None:
        file = folder / "keys.jsonl"
        self.keys = {name: create(file, *(f"--scope={one}" for one in scopes)) for name, scopes in SCOPES.items()}
        self.server = Server(*REDIS_PORT, "--keys", file)


SignIn = Callable[[str], RespConnection]


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Guarded]:
    made = Guarded(tmp_path_factory.mktemp("keys"))
    with contextlib.closing(made.server.start()):
        yield made


@pytest.fixture
def sign_in(guarded: Guarded, connect_redis: Connect) -> SignIn:
    return lambda name: signed_in(connect_redis(guarded.server), guarded.keys[name])


def with_keys(command: list[str], first: str, second: str) -> list[str]:
    return [{"K": first, "L": second}.get(word, word) for word in command]


def test_the_password_is_the_api_key(guarded: Guarded, connect_redis: Connect) -> None:
    redis, right = connect_redis(guarded.server), guarded.keys["all"]
    wrong = [redis("AUTH", text) for text in ("", "secret", right[:17] + "0" * 64, "0" * 16 + right[16:])]
    assert len(set(wrong)) == 1
    assert_error(wrong[0], "WRONGPASS")
    assert_error(redis("HELLO", 3, "AUTH", "default", "secret"), "WRONGPASS")
    assert_error(redis("PING"), "NOAUTH")
    assert redis.pipeline([("AUTH", "anybody", right), ("PING",), ("RESET",)]) == ["OK", "PONG", "RESET"]
    assert_error(redis("PING"), "NOAUTH")
    assert redis("HELLO", 3, "AUTH", "default", right).kind == "%"
    assert redis("PING") == "PONG"


def test_nothing_is_revealed_before_auth(guarded: Guarded, sign_in: SignIn, connect_redis: Connect) -> None:
    stranger = connect_redis(guarded.server)
    names = {row[0] for row in sign_in("all")("COMMAND")} - {b"auth", b"hello", b"quit", b"reset"} | {b"fly", b"dump"}
    answers = {stranger(name, *["a"] * count) for name in names for count in (0, 1, 2)}
    assert len(answers) == 1
    assert_error(answers.pop(), "NOAUTH Authentication required.")
    assert_error(stranger("HELLO", 3), "NOAUTH")


@pytest.mark.parametrize("wire", [b"*11\r\n", b"*2\r\n$4\r\nAUTH\r\n$20000\r\n"])
def test_little_is_buffered_before_auth(guarded: Guarded, connect_redis: Connect, wire: bytes) -> None:
    stranger = connect_redis(guarded.server)
    stranger.send(wire)
    assert_error(stranger.read(), "ERR Protocol error: unauthenticated")
    assert stranger.rest() == b""


def test_a_stranger_cannot_stay(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    create(tmp_path / "keys", "--allow", "read")
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys", "--idle-timeout", "200ms")
    assert connect_redis(server).rest() == b""


def test_the_tables_of_this_file_have_every_command(sign_in: SignIn) -> None:
    listed = {command[0] for command, _ in CASES} | {*WITHOUT_FIXED_KEYS.split(), *WITHOUT_DATA.split()}
    listed |= {*ON_CHANNELS.split(), *ON_OTHER_CLIENTS.split()}
    assert {row[0].decode() for row in sign_in("nothing")("COMMAND")} == listed


@pytest.mark.parametrize("right", ["read", "write", "delete"])
def test_each_command_needs_its_permissions_and_no_more(sign_in: SignIn, key: str, right: str) -> None:
    redis = sign_in(f"no-{right}")
    for command, needs in CASES:
        words = with_keys(command, key, f"{key}-2")
        assert is_error(redis(*words), "NOPERM") == (right in needs), command
        if command[0] != "watch" and "DB" not in command and command[0] != "move":
            for declared in ([2, key, f"{key}-2"], [0]):
                in_script = redis("EVAL", PASS_ON, *declared, *words)
                assert is_error(in_script, "NOPERM") == (right in needs), command


@pytest.mark.parametrize("database", [0, 1])
def test_each_key_of_a_command_must_have_the_prefix(sign_in: SignIn, key: str, database: int) -> None:
    redis, own = sign_in("mine"), f"mine/{key}"
    assert redis("SELECT", database) == "OK"
    for command, _ in CASES:
        assert not is_error(redis(*with_keys(command, own, f"{own}-2")), "NOPERM"), command
        assert_error(redis(*with_keys(command, key, own)), "NOPERM")
        if "L" in command:
            assert_error(redis(*with_keys(command, own, key)), "NOPERM")


@pytest.mark.parametrize("before", [(), ("EVAL", PASS_ON, 0)], ids=["plain", "in-script"])
def test_the_patterns_of_sort_must_have_the_prefix(sign_in: SignIn, key: str, before: tuple[object, ...]) -> None:
    mine, own = sign_in("mine"), f"mine/{key}"
    assert sign_in("all")("MSET", key, "secret", f"{own}:{key}", "own") == "OK"
    assert mine("RPUSH", own, key) == 1
    for name in ("SORT", "SORT_RO"):
        for pattern in ("*", "mine*", "*->field", "other/*"):
            for option in ("BY", "GET"):
                assert_error(mine(*before, name, own, "ALPHA", option, pattern, "GET", f"{own}:*"), "NOPERM")
        # A pattern without a star reads nothing.
        permitted = ("ALPHA", "BY", "mine/*", "GET", f"{own}:*", "GET", "#", "GET", key)
        assert mine(*before, name, own, *permitted) == [b"own", key.encode(), NULL]
    assert_error(mine(*before, "SORT", own, "ALPHA", "STORE", own, "STORE", key), "NOPERM")


def test_a_forbidden_command_ends_its_transaction(sign_in: SignIn, key: str) -> None:
    answers = sign_in("mine").pipeline([("MULTI",), ("SET", f"mine/{key}", "1"), ("SET", key, "1"), ("EXEC",)])
    assert_error(answers[2], "NOPERM")
    assert_error(answers[3], "EXECABORT")
    assert sign_in("all")("EXISTS", key, f"mine/{key}") == 0


def test_watches_do_not_pass_to_another_api_key(guarded: Guarded, sign_in: SignIn, key: str) -> None:
    commands = [("WATCH", key), ("AUTH", guarded.keys["mine"]), ("MULTI",), ("PING",), ("EXEC",)]
    assert sign_in("all").pipeline(commands)[-1] == NULL_ARRAY


def test_lists_and_flushes_stay_within_the_prefix(sign_in: SignIn) -> None:
    everything, mine = sign_in("all"), sign_in("mine")
    assert mine("FLUSHALL") == "OK"
    for database in (2, 0):
        assert everything("SELECT", database) == mine("SELECT", database) == "OK"
        fill(everything, ["mine", "mine/1", "mine/2", "minefield", "other/1"])
        assert mine("KEYS", "*") == sum(scan_pages(mine), []) == [b"mine/1", b"mine/2"]
        assert mine("KEYS", "other/*") == []
        assert mine("DBSIZE") == 2
        assert set(mine.pipeline([("RANDOMKEY",)] * 50)) == {b"mine/1", b"mine/2"}
        assert mine("FLUSHDB") == "OK"
        assert everything("KEYS", "mine*") == [b"mine", b"minefield"]
        assert mine("RANDOMKEY") == NULL
    for command in (("KEYS", "*"), ("SCAN", 0), ("DBSIZE",), ("RANDOMKEY",)):
        assert_error(sign_in("no-read")(*command), "NOPERM")
    for name in ("FLUSHDB", "FLUSHALL"):
        assert_error(sign_in("no-delete")(name), "NOPERM")
        assert_error(everything(name), "ERR database 0 is also the store of HTTP")


def test_scan_tells_nothing_of_the_keys_of_others(sign_in: SignIn) -> None:
    everything, several = sign_in("all"), sign_in("several")
    fill(everything, [f"tenants/{tenant}/{number:04}" for tenant in "abcè" for number in range(1500)])
    fill(everything, ["tenants/d/1", "tenants/d/2", "tenants/é"])
    pages = scan_pages(several)
    own = [f"tenants/b/{number:04}" for number in range(1500)] + ["tenants/d/1", "tenants/d/2", "tenants/é"]
    assert sum(pages, []) == [name.encode() for name in own]
    assert all(pages)
    assert several("SCAN", 0, "MATCH", "tenants/a/*") == [b"0", []]
    # A cursor is a digest of a key's name.
    cursor, _ = everything("SCAN", 0, "MATCH", "tenants/a/*")
    assert several("SCAN", cursor) == several("SCAN", 0)


def test_scripts_need_their_permission(sign_in: SignIn) -> None:
    sha = sign_in("all")("SCRIPT", "LOAD", "return 1")
    redis = sign_in("no-script")
    for command in (
        *((name, "return 1", 0) for name in ("EVAL", "EVAL_RO")),
        *((name, sha, 0) for name in ("EVALSHA", "EVALSHA_RO")),
        *(("SCRIPT", *words) for words in (("LOAD", "return 1"), ("EXISTS", sha), ("FLUSH",))),
    ):
        assert_error(redis(*command), "NOPERM", "it needs 'script'")


def test_a_script_cannot_name_the_keys_of_others(sign_in: SignIn, key: str) -> None:
    mine, script = sign_in("mine"), "return redis.call('set', KEYS[1], 1)"
    assert mine("EVAL", script, 1, f"mine/{key}") == "OK"
    assert_error(mine("EVAL", script, 1, key), "NOPERM")
    assert_error(mine("EVAL", "return 1", 2, f"mine/{key}", key), "NOPERM")
    assert_error(mine("EVAL", "KEYS[1] = ARGV[1] " + script, 1, f"mine/{key}", key), "NOPERM")
    assert sign_in("all")("GET", key) == NULL


def test_each_undeclared_key_must_have_the_prefix(sign_in: SignIn, key: str) -> None:
    redis, own = sign_in("mine"), f"mine/{key}"
    for command, _ in CASES:
        if command[0] in ("watch", "move") or "DB" in command:
            continue
        assert not is_error(redis("EVAL", PASS_ON, 0, *with_keys(command, own, f"{own}-2")), "NOPERM"), command
        assert_error(redis("EVAL", PASS_ON, 0, *with_keys(command, key, own)), "NOPERM")
        if "L" in command:
            assert_error(redis("EVAL", PASS_ON, 0, *with_keys(command, own, key)), "NOPERM")
    assert sign_in("all")("EXISTS", key) == 0


def test_a_script_lists_only_the_keys_that_it_may_read(sign_in: SignIn, key: str) -> None:
    everything, mine, own = sign_in("all"), sign_in("mine"), f"mine/{key}".encode()
    assert everything("SELECT", 5) == mine("SELECT", 5) == "OK"
    fill(everything, ["mine", own, "minefield", *(f"a/{number}" for number in range(1500))])
    assert mine("EVAL", PASS_ON, 0, "keys", "*") == mine("EVAL_RO", PASS_ON, 0, "keys", "*") == [own]
    assert mine("EVAL", PASS_ON, 0, "scan", 0) == [b"0", [own]]
    assert mine("EVAL", PASS_ON, 0, "keys", "a/*") == []
    for command in (("keys", "*"), ("scan", 0)):
        assert_error(sign_in("no-read")("EVAL", PASS_ON, 0, *command), "NOPERM")


def test_each_api_key_has_its_own_scripts(sign_in: SignIn, key: str) -> None:
    everything, mine, source = sign_in("all"), sign_in("mine"), f"return '{key}'"
    sha = everything("SCRIPT", "LOAD", source)
    assert sha.decode() == hashlib.sha1(source.encode()).hexdigest()
    assert mine("SCRIPT", "EXISTS", sha) == [0]
    assert_error(mine("EVALSHA", sha, 0), "NOSCRIPT")
    assert mine("SCRIPT", "FLUSH") == "OK"
    assert everything("SCRIPT", "EXISTS", sha) == [1]
    assert everything("EVALSHA", sha, 0, "secret") == key.encode()
    assert mine("EVAL", "return ARGV", 0) == []


def test_the_log_has_denials_and_flushes_but_no_keys_or_secrets(guarded: Guarded, connect_redis: Connect) -> None:
    server, api_key = guarded.server, guarded.keys["several"]
    key_id, secret = api_key.split(".")
    assert_error(signed_in(connect_redis(server), api_key)("SET", "private-name", "private-value"), "NOPERM")
    flusher = signed_in(connect_redis(server), guarded.keys["no-write"])
    assert flusher.pipeline([("SELECT", 9), ("FLUSHDB",)]) == ["OK", "OK"]
    until(lambda: log_lines(server, key_id=guarded.keys["no-write"][:16], operation="flushdb"), 10, "the flush")
    (denied,) = log_lines(server, outcome="denied", key_id=key_id, method="set")
    assert (denied["reason"], denied["route"], denied["address"]) == ("forbidden", "redis", "127.0.0.1")
    assert log_lines(server, outcome="authenticated", key_id=key_id)
    assert "private-" not in server.log() and secret not in server.log()


def test_the_log_has_what_a_script_was_denied(guarded: Guarded, connect_redis: Connect, key: str) -> None:
    api_key = guarded.keys["no-write"]
    hiding = "redis.pcall('set', KEYS[1], 1) return 7"
    assert signed_in(connect_redis(guarded.server), api_key)("EVAL", hiding, 1, key) == 7
    until(lambda: log_lines(guarded.server, outcome="denied", key_id=api_key[:16], method="eval"), 10, "the denial")


def test_revocation_reaches_open_connections(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    file = tmp_path / "keys"
    doomed, other = create(file, "--allow", ALL), create(file, "--allow", ALL)
    server = start_server(*REDIS_PORT, "--keys", file, "--admin-listen", "127.0.0.1:0")
    plain, queueing, sending = (signed_in(connect_redis(server), doomed) for _ in range(3))
    assert queueing.pipeline([("MULTI",), ("SET", "k", "1")]) == ["OK", "QUEUED"]
    # With its last byte, this fills a buffer that is larger than those of strangers.
    begun = b"*3\r\n$3\r\nSET\r\n$65513\r\n" + b"k" * 65513 + b"\r\n"
    assert len(begun) == 64 << 10
    sending.send(begun[:-1])
    until(lambda: held_bytes(server.admin_address) > 2 * len(begun), 10, "the server has read it")

    keys_command("revoke", "--keys", file, doomed[:16])
    until(lambda: is_error(plain("GET", "k"), "NOAUTH"), 10, "the key is revoked")
    assert_error(plain("AUTH", doomed), "WRONGPASS")
    assert_error(queueing("EXEC"), "NOAUTH")
    assert_error(signed_in(queueing, other)("EXEC"), "ERR EXEC without MULTI")
    sending.send(begun[-1:])
    assert_error(sending.read(), "ERR Protocol error: unauthenticated")
    assert signed_in(plain, other)("DBSIZE") == 0


@pytest.mark.slow
def test_one_rate_covers_both_protocols(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    file = tmp_path / "keys"
    spent, resetting, fresh = (create(file, "--allow", ALL) for _ in range(3))
    server = start_server(*REDIS_PORT, "--keys", file, "--rate-per-key", "1:5")
    pings = [("PING",)] * 50
    waiting = signed_in(connect_redis(server), spent)
    assert waiting.pipeline(pings) == ["PONG"] * 50
    # Leaving the API key at the end of a pipeline saves nothing.
    assert signed_in(connect_redis(server), resetting).pipeline([*pings, ("RESET",)])[-1] == "RESET"
    with contextlib.closing(Client(server.address)) as http:
        assert [http.get("k", bearer(one)).status for one in (spent, resetting, fresh)] == [429, 429, 404]

    # Over its rate a client waits, and a stop does not wait for it.
    waiting.send(encode("SET", "k", "1"))
    until(lambda: log_lines(server, reason="key-rate", route="redis", key_id=spent[:16]), 10, "it waits")
    server.stop()
    assert_error(waiting.read(), "TRYAGAIN the server is shutting down")
