"""What clients leave in the store besides their keys has a bound and a remedy."""

import hashlib
import json
import os
import shutil

import pytest

from support.resp_checks import REDIS_PORT, MiB, assert_error, is_error
from support.small_disk import small_disk
from support.wait import until

pytestmark = pytest.mark.usefixtures("owns_process")


@pytest.fixture
def disk(tmp_path):
    with small_disk(tmp_path, 96 * 1024) as made:
        yield made


@pytest.fixture
def small(disk, start_server):
    """Half of its volume is the reserve."""
    return start_server(*REDIS_PORT, "--redis-allow-flush", data=disk.folder / "data", prefix=disk.enter)


def sha_of(source):
    return hashlib.sha1(source.encode()).hexdigest()


def script_with_value(size=20_000):
    return f"return redis.call('SET', KEYS[1], '{os.urandom(size // 2).hex()}')"


def unique_names(count):
    return [os.urandom(100).hex() for _ in range(count)]


def set_all(redis, names):
    return redis("MSET", *(word for name in names for word in (name, 1)))


def until_it_takes_writes(redis):
    until(lambda: redis("SET", "large", bytes(4 * MiB)) == "OK", 60, "the store takes writes", every=0.2)


@pytest.mark.slow
def test_scripts_of_eval_take_no_room(small, connect_redis):
    redis = connect_redis(small)
    for number in range(6000):
        assert redis("EVAL", script_with_value(), 1, number % 10) == "OK"
    until_it_takes_writes(redis)


def test_the_cache_keeps_the_scripts_that_are_in_use(redis, key):
    used, unused, loaded = (f"return '{key} {name}'" for name in ("used", "unused", "loaded"))
    redis.pipeline([("EVAL", used, 0), ("EVAL", unused, 0), ("SCRIPT", "LOAD", loaded)])
    for number in range(100):
        assert redis("EVAL", f"return {number} --{'x' * 100_000}", 0) == number
        assert redis("EVALSHA", sha_of(used), 0) == f"{key} used".encode()
    assert redis("SCRIPT", "EXISTS", *map(sha_of, (used, unused, loaded))) == [1, 0, 1]


def test_only_a_loaded_script_survives_a_restart(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    connect_redis(server).pipeline([("EVAL", "return 1", 0), ("EVAL", "return 2", 0), ("SCRIPT", "LOAD", "return 2")])
    server.kill()
    assert connect_redis(server.restart())("SCRIPT", "EXISTS", sha_of("return 1"), sha_of("return 2")) == [0, 1]


def test_a_flush_removes_all_scripts_at_every_process(own_pair, connect_redis):
    here, there = connect_redis(own_pair.sending), connect_redis(own_pair.listening)
    loaded = here.pipeline([("SCRIPT", "LOAD", f"return {number}") for number in range(1100)])
    assert there.pipeline([("EVALSHA", loaded[7], 0), ("EVAL", "return -1", 0)]) == [7, -1]
    assert here("SCRIPT", "FLUSH") == "OK"
    assert here("SCRIPT", "EXISTS", min(loaded), max(loaded)) == [0, 0]
    until(lambda: there("SCRIPT", "EXISTS", loaded[7], sha_of("return -1")) == [0, 0], 10, "the other process follows")
    assert there("EVALSHA", here("SCRIPT", "LOAD", "return 8"), 0) == 8


@pytest.mark.slow
def test_script_flush_frees_a_full_store(small, disk, connect_redis):
    redis = connect_redis(small)
    until(lambda: is_error(redis("SCRIPT", "LOAD", script_with_value()), "TRYAGAIN"), 120, "a full disk", every=0)
    assert_error(redis("SET", "key", 1), "TRYAGAIN")
    assert redis("SCRIPT", "FLUSH") == "OK"
    until(lambda: shutil.disk_usage(disk.seen).used < 16 * MiB, 60, "the space returns", every=0.2)
    assert redis("SET", "key", 1) == "OK"


@pytest.mark.slow
def test_keys_that_have_come_and_gone_leave_room(small, connect_redis):
    """Their tombstones would be more than the volume."""
    redis = connect_redis(small)
    for _ in range(500):
        names = unique_names(1000)
        until(lambda part=names: set_all(redis, part) == "OK", 60, "the store takes keys", every=0.2)
        assert redis("DEL", *names) == 1000
    until_it_takes_writes(redis)
    assert "the oldest deleted keys are forgotten" in small.log()


@pytest.mark.slow
def test_so_do_keys_that_were_deleted_over_http(small, connect_redis, make_client):
    """Their tombstones also have entries in the index."""
    client = make_client(small)
    for _ in range(300):
        body = json.dumps({"operations": [{"op": "delete", "key": name} for name in unique_names(1000)]})
        answer = client.request("POST", "/batch", {"Content-Type": "application/json"}, body.encode())
        assert answer.status == 200
    until_it_takes_writes(connect_redis(small))


@pytest.mark.slow
def test_flushall_frees_a_store_that_is_full_of_tiny_values(small, disk, connect_redis):
    redis = connect_redis(small)
    until(lambda: is_error(set_all(redis, unique_names(1000)), "TRYAGAIN"), 120, "a full disk", every=0)
    assert redis("FLUSHALL") == "OK"
    until(lambda: shutil.disk_usage(disk.seen).used < 30 * MiB, 60, "the space returns", every=0.2)
    until_it_takes_writes(redis)


@pytest.mark.slow
def test_receipts_keep_a_store_full_for_only_a_minute(small, disk, connect_redis, make_client):
    client = make_client(small)
    assert client.put("read", os.urandom(60_000)).status == 201
    operations = [{"op": "get", "key": "read"}, {"op": "add", "key": "count", "amount": 1}]

    def add(number):
        headers = {"Content-Type": "application/json", "Idempotency-Key": str(number)}
        return client.request(
            "POST", "/batch", headers, json.dumps({"atomic": True, "operations": operations}).encode()
        )

    assert {add(number).status for number in range(200)} == {200}
    small.stop()
    logs = sum(log.stat().st_size for log in (disk.seen / "data").glob("*.wal"))  # A full store removes these first.
    (disk.seen / "ballast").write_bytes(bytes(shutil.disk_usage(disk.seen).free + logs - 46 * MiB))
    client = make_client(small.start())
    until(lambda: "kept for only a minute" in small.log(), 30, "the store looks at its receipts")
    assert (add(0).status, connect_redis(small)("GET", "count")) == (200, b"200"), "a young receipt stays"
    assert_error(connect_redis(small)("SET", "key", 1), "TRYAGAIN")
    small.stop()
    small.args += ["--test-clock-offset", "2m"]
    redis = connect_redis(small.start())
    until(lambda: redis("SET", "key", 1) == "OK", 60, "the store takes writes", every=0.2)
