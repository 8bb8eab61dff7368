"""CLIENT LIST and CLIENT KILL. Beside a cluster, these tests use two API processes on a SQL store."""

from collections.abc import Callable, Iterator

import pytest

from support.introspection import client_info, client_list
from support.pubsub import Sides, own_sides, read_to_the_end, subscribed
from support.resp import RespConnection, encode
from support.resp_checks import Connect, MiB, assert_error
from support.wait import until

Open = Callable[[str], RespConnection]


@pytest.fixture(scope="module")
def sides() -> Iterator[Sides]:
    with own_sides("--threads", "3") as made:
        yield made


@pytest.fixture
def named(sides: Sides, connect_redis: Connect) -> Open:
    def connect(name: str) -> RespConnection:
        connection = connect_redis(sides.listening)
        assert connection("CLIENT", "SETNAME", name) == "OK"
        return connection

    return connect


@pytest.fixture
def redis(named: Open) -> RespConnection:
    connection = named("operator")
    until(lambda: len(client_list(connection)) == 1, 20, "earlier connections are gone")
    return connection


def names(connection: RespConnection, *options: object) -> list[str]:
    return [line["name"] for line in client_list(connection, *options)]


def line_of(connection: RespConnection, name: str) -> dict[str, str]:
    (line,) = (line for line in client_list(connection) if line["name"] == name)
    return line


def test_it_lists_the_connections_of_all_threads_in_order(redis: RespConnection, named: Open) -> None:
    others = {f"worker:{number}": named(f"worker:{number}") for number in range(20)}
    assert names(redis) == ["operator", *others]
    for line, other in zip(client_list(redis)[1:], others.values(), strict=True):
        ends = ["{}:{}".format(*end) for end in (other.socket.getsockname(), other.socket.getpeername())]
        assert [int(line["id"]), line["addr"], line["laddr"]] == [other("CLIENT", "ID"), *ends]


def test_a_line_says_what_its_client_does(redis: RespConnection, named: Open, key: str) -> None:
    named("waiter").send(encode("SELECT", 3) + encode("BLPOP", key, 0))
    subscribed(subscribed(named("subscriber"), "SUBSCRIBE", "a", "b"), "PSUBSCRIBE", "c*")
    named("queuing").pipeline([("MULTI",), ("GET", key), ("GET", key)])
    assert named("monitor")("MONITOR") == "OK"
    until(lambda: line_of(redis, "waiter")["flags"] == "b", 20, "the waiter waits")
    expected = {
        "operator": {"flags": "N", "cmd": "client|list", "multi": "-1", "resp": "2"},
        "waiter": {"db": "3", "cmd": "blpop"},
        "subscriber": {"flags": "P", "sub": "2", "psub": "1", "ssub": "0"},
        "queuing": {"flags": "x", "multi": "2", "cmd": "get"},
        "monitor": {"flags": "O"},
    }
    for name, fields in expected.items():
        assert fields.items() <= line_of(redis, name).items()
    until(lambda: int(line_of(redis, "queuing")["idle"]) >= 2, 20, "it has been idle", every=0.1)
    own = line_of(redis, "operator")
    assert int(own["idle"]) < int(own["age"])


def test_filters(redis: RespConnection, named: Open) -> None:
    first, second = named("first"), named("second")
    ids = [first("CLIENT", "ID"), second("CLIENT", "ID")]
    subscribed(second, "SUBSCRIBE", "a")
    assert names(redis, "ID", *ids) == ["first", "second"]
    assert [names(redis, "TYPE", kind) for kind in ("normal", "PUBSUB", "replica")] == [
        ["operator", "first"],
        ["second"],
        [],
    ]
    assert redis("CLIENT", "KILL", "ID", ids[0], "TYPE", "pubsub") == 0
    assert redis("CLIENT", "KILL", "LADDR", "192.0.2.1:1") == 0
    assert redis("CLIENT", "KILL", "USER", "default", "LADDR", client_info(redis)["laddr"]) == 2
    assert names(redis) == ["operator"]


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("LIST ID", "ERR syntax error"),
        ("LIST ID x", "ERR Invalid client ID"),
        ("LIST TYPE odd", "ERR Unknown client type 'odd'"),
        ("KILL", "ERR wrong number of arguments"),
        ("KILL 192.0.2.1:1", "ERR No such client"),
        ("KILL ID 0", "ERR client-id should be greater than 0"),
        ("KILL TYPE normal ID", "ERR syntax error"),
        ("KILL TYPE normal SKIPME perhaps", "ERR syntax error"),
        ("KILL USER ana", "ERR No such user 'ana'"),
    ],
)
def test_a_wrong_filter_ends_nobody(redis: RespConnection, named: Open, words: str, error: str) -> None:
    bystander = named("bystander")
    assert_error(redis("CLIENT", *words.split()), error)
    assert bystander("PING") == "PONG"


def test_a_killed_waiter_takes_no_job(redis: RespConnection, named: Open, key: str) -> None:
    waiter = named("waiter")
    waiter.send(encode("BLPOP", key, 0))
    until(lambda: line_of(redis, "waiter")["flags"] == "b", 20, "the waiter waits")
    kill = ("CLIENT", "KILL", line_of(redis, "waiter")["addr"])
    assert redis.pipeline([kill, ("RPUSH", key, "job")]) == ["OK", 1]
    assert read_to_the_end(waiter) == b""
    assert redis("BLPOP", key, 20) == [key.encode(), b"job"]


def test_a_client_that_does_not_read_is_found_and_ended(redis: RespConnection, named: Open, key: str) -> None:
    redis("SET", key, b"x" * MiB)
    stuck = named("stuck")
    stuck.send(encode("GET", key) * 30)
    until(lambda: int(line_of(redis, "stuck")["omem"]) > 0, 20, "answers wait")
    assert redis("CLIENT", "KILL", "ID", line_of(redis, "stuck")["id"]) == 1
    assert len(read_to_the_end(stuck)) < 30 * MiB


@pytest.mark.slow
def test_a_write_that_runs_gets_its_answer(redis: RespConnection, named: Open, key: str) -> None:
    """Otherwise its client would send it again."""
    writer = named("writer")
    writer.send(encode("EVAL", "for i = 1, 2e7 do end return redis.call('INCR', KEYS[1])", 1, key))
    until(lambda: line_of(redis, "writer")["cmd"] == "eval", 20, "the script has arrived", every=0.001)
    assert redis("CLIENT", "KILL", "ID", line_of(redis, "writer")["id"]) == 1
    assert read_to_the_end(writer) == b":1\r\n"


def test_a_client_can_end_itself(redis: RespConnection, key: str) -> None:
    own = redis("CLIENT", "ID")
    assert redis("CLIENT", "KILL", "ID", own) == 0
    redis.send(encode("CLIENT", "KILL", "ID", own, "SKIPME", "no") + encode("GET", key))
    assert read_to_the_end(redis) == b":1\r\n"


def test_the_id_of_one_process_ends_nobody_at_another(sides: Sides, connect_redis: Connect) -> None:
    if sides.is_one:
        pytest.skip("ARMAZEM_URL is not set: this test needs two API processes")
    here, there = connect_redis(sides.listening), connect_redis(sides.sending)
    assert abs(here("CLIENT", "ID") - there("CLIENT", "ID")) > 10_000


@pytest.mark.parametrize("command", ["CLIENT SETNAME", "CLIENT SETINFO lib-name", "HELLO 2 SETNAME"])
def test_the_error_for_a_name_says_what_is_wrong(redis: RespConnection, command: str) -> None:
    assert_error(redis(*command.split(), "n" * 257), "ERR", "more than 256 bytes")
    assert_error(redis(*command.split(), "a b"), "ERR", "cannot contain spaces")
