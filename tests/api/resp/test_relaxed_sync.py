"""With `--sync 1s`, answers do not wait for the disk, except those that give a fencing token."""

import threading

import pytest

from support.resp_checks import REDIS_PORT
from support.server import run_to_exit
from support.slow_disk import slow_syncs
from support.wait import until

RELAXED = (*REDIS_PORT, "--sync", "1s")
FOR_EVER_MS = 600_000
ADD_TO_TOKEN = b'{"atomic": true, "operations": [{"op": "add", "key": "lock.token"}]}'


def test_a_killed_server_loses_nothing(start_server, connect_redis):
    server = start_server(*RELAXED)
    redis = connect_redis(server)
    assert "--sync 1s" in str(redis("CONFIG", "SET", "appendfsync", "always"))
    assert redis("CONFIG", "GET", "appendfsync") == [b"appendfsync", b"everysec"]
    for number in range(1, 501):
        assert redis.pipeline([("INCR", "count"), ("RPUSH", "list", "x" * 100)]) == [number, number]
    server.kill()
    assert connect_redis(server.restart()).pipeline([("GET", "count"), ("LLEN", "list")]) == [b"500", 500]


def test_writes_go_on_during_a_sync_but_a_token_waits(start_server, connect_redis, make_client):
    server = start_server(*RELAXED)
    redis, client, answers = connect_redis(server), make_client(server), []
    add = ("POST", "/batch", {"Content-Type": "application/json"}, ADD_TO_TOKEN)
    adding = threading.Thread(target=lambda: answers.append(client.request(*add)))
    with slow_syncs(server, FOR_EVER_MS) as has_begun:
        assert redis("SET", "key", 1) == "OK"
        until(has_begun, 30, "the sync of each second")
        adding.start()
        until(lambda: redis("GET", "lock.token") == b"1", 30, "the write of the token")
        assert not answers
    adding.join()
    assert answers[0].status == 200


@pytest.mark.parametrize(
    ("flags", "words"),
    [(("--sync", "2s"), "always"), (("--sync", "1s", "--store", "memory"), "only for the embedded store")],
)
def test_a_setting_that_cannot_hold_is_refused(flags, words, tmp_path):
    code, printed = run_to_exit("serve", "--port", 0, "--data", tmp_path, *flags)
    assert code == 2 and words in printed, printed
