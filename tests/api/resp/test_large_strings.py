"""Edits of a large string are made in place, and logged as their parts."""

import contextlib
from random import Random

from support.client import Client
from support.metrics import fetch_metrics
from support.random_part_commands import command_on_part
from support.resp_checks import REDIS_PORT, Connect, Start, assert_error

SIZE = 300_000


def test_edits_survive_kills(start_server: Start, connect_redis: Connect, seeded: Random) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    assert redis("SET", "bits", seeded.randbytes(SIZE)) == "OK"
    for _ in range(3):
        for number in range(30):
            redis.pipeline([command_on_part(seeded, "bits", SIZE) for _ in range(4)])
            if number % 11 == 0:
                assert redis("KEYS", "*") == [b"bits"], "a list moves the value from the table to RocksDB"
        value = redis("GET", "bits")
        server.kill()
        redis = connect_redis(server.restart())
        assert redis("GET", "bits") == value


def test_the_log_gets_only_the_parts(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    assert redis("SET", "text", "x" * SIZE) == "OK"
    before = fetch_metrics(server.address).value("armazem_store_log_bytes")
    for number in range(100):
        edits = [("SETRANGE", "text", offset + number, "y") for offset in (0, SIZE - 100)]
        assert redis.pipeline(edits) == [SIZE, SIZE]
    assert fetch_metrics(server.address).value("armazem_store_log_bytes") - before < 20 * SIZE


def test_a_transaction_that_is_undone_leaves_no_edit(start_server: Start, connect_redis: Connect) -> None:
    redis = connect_redis(start_server(*REDIS_PORT, "--value-max", "1MiB"))
    assert redis("SET", "text", "x" * SIZE) == "OK"
    edits = [("SETRANGE", "text", 5, "undone"), ("APPEND", "text", "undone"), ("SETBIT", "text", 1 << 24, 1)]
    answers = redis.pipeline([("APPEND", "text", "a"), ("MULTI",), *edits, ("EXEC",), ("APPEND", "text", "b")])
    assert_error(answers[-2], "EXECABORT", "--value-max")
    assert redis("GET", "text") == b"x" * SIZE + b"ab"


def test_http_shows_text_only_while_it_is_text(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    assert redis("SET", "text", "é" * SIZE) == "OK"
    steps = [
        (("SETRANGE", "text", 2, "ab"), "value"),
        (("SETRANGE", "text", 5, "a"), "value_base64"),
        (("SETRANGE", "text", 4, "a"), "value"),
        (("SETRANGE", "text", 6, "a"), "value_base64"),
        (("SETRANGE", "text", 6, "é"), "value"),
        (("APPEND", "text", b"\xc3"), "value_base64"),
        (("APPEND", "text", b"\xa9"), "value"),
        (("SETRANGE", "text", 2 * SIZE + 9, "€"), "value"),
    ]
    with contextlib.closing(Client(server.address)) as http:
        for command, member in steps:
            assert redis(*command) >= 2 * SIZE
            assert member in http.request("GET", "/store/text").json(), command
