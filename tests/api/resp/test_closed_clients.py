"""What a closed connection has delivered runs before any later write, or never."""

import random
import select
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.api_keys import create
from support.metrics import fetch_metrics
from support.resp import NULL, RespConnection, encode
from support.resp_checks import REDIS_PORT, assert_error, signed_in
from support.slow_disk import slow_syncs
from support.wait import until

pytestmark = pytest.mark.usefixtures("owns_process")


def commands(text):
    return b"".join(encode(*command.split()) for command in text.split(","))


def is_silent(connection, seconds):
    return not select.select([connection.socket], [], [], seconds)[0]


def begin_stall(redis, has_begun):
    redis.send(commands("INCR stall"))
    until(has_begun, 20, "the disk holds the sync", every=0.001)


def until_alone(redis, others=0):
    until(lambda: redis("CLIENT", "LIST").count(b"\n") == 1 + others, 30, "the closed connections end")


def from_another_machine(server):
    """The scheduler tells clients apart by their address, and serves the one first that has used less time."""
    line = socket.create_connection(server.redis_address, 30, source_address=("127.0.0.2", 0))
    return line, line.makefile("rb")


@pytest.mark.parametrize("timeout", [0.1, 1.2])
@pytest.mark.parametrize("abandoned", ["ZADD board 1 ana", "FLUSHDB", "MULTI, ZADD board 1 ana, EXEC"])
@pytest.mark.parametrize("ahead", ["", "INCR first"])
def test_an_abandoned_write_does_not_undo_a_newer_one(start_server, connect_redis, timeout, abandoned, ahead):
    server = start_server(*REDIS_PORT, "--redis-allow-flush")
    busy, old = connect_redis(server), connect_redis(server)
    old.pipeline([("ZADD", "used", 1, "once"), ("ZREM", "used", "once")])
    new, answers = from_another_machine(server)
    with new, answers:
        with slow_syncs(server, 60_000) as has_begun:
            begin_stall(busy, has_begun)
            if ahead:
                old.send(commands(ahead))
                assert is_silent(old, 0.05)
            old.send(commands(abandoned))
            assert is_silent(old, timeout)
            old.close()
            new.sendall(commands("ZADD board 2 ana"))
            assert is_silent(busy, 0.1)
        assert answers.readline().startswith(b":")
    assert busy.read() == 1
    until_alone(busy)
    assert busy("ZSCORE", "board", "ana") == b"2"


@pytest.mark.parametrize("ahead", [1, 300])
def test_nor_does_one_whose_close_is_stuck_behind_its_value(start_server, connect_redis, ahead):
    server = start_server(*REDIS_PORT, "--commit-pipeline", "always")
    busy, old, new = (connect_redis(server) for _ in range(3))
    assert [old("PING"), new("PING")] == ["PONG"] * 2
    with slow_syncs(server, 400) as has_begun:
        begin_stall(busy, has_begun)
        assert is_silent(busy, 0.08)
        old.send(commands("INCR first") * ahead)
        assert is_silent(old, 0.05)
        old.send(encode("SET", "key", bytes(200_000)))
        assert is_silent(old, 0.05)
        old.close()
        assert new("SET", "key", "new") == "OK"
    assert busy.read() == 1
    until_alone(busy, others=1)
    assert busy("STRLEN", "key") == len("new")


@pytest.mark.parametrize("abandoned", ["redis", "http"])
def test_the_order_holds_between_the_protocols(start_server, connect_redis, make_client, abandoned):
    server = start_server(*REDIS_PORT)
    busy, redis = connect_redis(server), connect_redis(server)
    old = socket.create_connection(server.redis_address if abandoned == "redis" else server.address)
    put = b"PUT /store/%b HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\nold"
    with ThreadPoolExecutor(1) as pool:
        with slow_syncs(server, 60_000) as has_begun, old:
            begin_stall(busy, has_begun)
            for key in b"first", b"k":
                old.sendall(encode("SET", key, "old") if abandoned == "redis" else put % key)
                assert not select.select([old], [], [], 0.1)[0]
            old.close()
            write = (
                (lambda: make_client(server).put("k", b"new"))
                if abandoned == "redis"
                else lambda: redis("SET", "k", "new")
            )
            writing = pool.submit(write)
            assert is_silent(busy, 0.2)
        writing.result()
    assert [busy.read(), busy("GET", "first"), busy("INCR", "later"), busy("GET", "k")] == [1, b"old", 1, b"new"]


@pytest.mark.slow
@pytest.mark.parametrize("ahead", ["", "INCR first", "RPOP jobs"])
def test_a_job_that_is_put_back_during_a_stall_stays(start_server, connect_redis, ahead):
    server = start_server(*REDIS_PORT)
    busy, worker = connect_redis(server), connect_redis(server)
    assert busy("RPUSH", "jobs", "waiting") == 1
    with slow_syncs(server, 60_000) as has_begun:
        begin_stall(busy, has_begun)
        if ahead:
            worker.send(commands(ahead))
            assert is_silent(worker, 0.1)
        worker.send(commands("LPUSH jobs returned"))
        assert is_silent(worker, 1.5)
        worker.close()
        assert is_silent(busy, 2)
    assert [busy.read(), busy("INCR", "later"), busy("LRANGE", "jobs", 0, -1)] == [1, 1, [b"returned", b"waiting"]]


def test_no_write_runs_behind_a_removal_that_was_dropped(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    busy, worker = connect_redis(server), connect_redis(server)
    assert busy("SADD", "todo", "a") == 1
    with slow_syncs(server, 60_000) as has_begun:
        begin_stall(busy, has_begun)
        worker.send(commands("INCR before, SREM todo a, SADD done a"))
        assert is_silent(worker, 1.5)
        worker.close()
        assert is_silent(busy, 0.5)
    assert busy.read() == 1
    until_alone(busy)
    assert [busy("GET", "before"), busy("SCARD", "todo"), busy("SCARD", "done")] == [b"1", 1, 0]


@pytest.mark.slow
def test_closed_connections_share_their_syncs(start_server, connect_redis):
    """With one sync for each, most would be dropped, because newer writes wait only for a second."""
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    closing = [connect_redis(server) for _ in range(40)]
    with slow_syncs(server, 300) as has_begun:
        begin_stall(redis, has_begun)
        for number, one in enumerate(closing):
            one.send(encode("RPUSH", "order", number))
            assert is_silent(one, 0.06) or one.read() == number + 1
            one.close()
        assert [redis.read(), redis("RPUSH", "order", 40)] == [1, 41]
    assert redis("LRANGE", "order", 0, -1) == [b"%d" % number for number in range(41)]


def test_a_pop_takes_nothing_for_a_client_that_has_timed_out(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    busy, netcat = connect_redis(server), connect_redis(server)
    busy.send(commands("RPUSH list a b, RPUSH own job, ZADD zset 1 a, SADD set a, SET string a"))
    assert [busy.read() for _ in range(5)] == [2, 1, 1, 1, "OK"]
    pops = ["LPOP list", "BRPOP list 0", "LMOVE list other LEFT LEFT", "ZPOPMIN zset", "ZREM zset a", "SPOP set"]
    pops += ["GETDEL string", "MULTI, LRANGE list 0 -1, DEL list, EXEC", "EVAL return(redis.call('RPOP','list')) 0"]
    workers = [connect_redis(server) for _ in pops]
    with slow_syncs(server, 60_000) as has_begun:
        begin_stall(busy, has_begun)
        for worker, pop in zip(workers, pops, strict=True):
            worker.send(commands(pop))
        netcat.socket.sendall(commands("LPOP own"), socket.MSG_MORE)
        netcat.socket.shutdown(socket.SHUT_WR)
        assert is_silent(busy, 0.3)
        for worker in workers:
            worker.socket.shutdown(socket.SHUT_WR)
        assert is_silent(busy, 1.5)
    assert [busy.read(), netcat.read()] == [1, b"job"]
    assert_error(workers[0].read(), "TRYAGAIN the client has closed")
    until_alone(busy)
    assert [busy("LLEN", "list"), busy("EXISTS", "zset", "set", "string")] == [2, 3]


def test_reads_and_other_prefixes_do_not_wait(start_server, connect_redis, tmp_path):
    keys = {name: create(tmp_path / "keys", "--allow", "read,write", "--prefix", name) for name in "ab"}
    server = start_server(*REDIS_PORT, "--keys", tmp_path / "keys", "--commit-pipeline", "off")
    old, same, other, reader = (signed_in(connect_redis(server), keys[name]) for name in "aaba")
    with slow_syncs(server, 400):
        old.send(commands("INCR a, KEYS a, INCR a, KEYS a, INCR a, KEYS a, INCR a"))
        old.socket.shutdown(socket.SHUT_WR)
        same.send(commands("INCR a"))
        assert reader("GET", "absent") == NULL
        assert other("INCR", "b") == 1
        assert is_silent(same, 0)
    assert same.read() == 5


@pytest.mark.slow
def test_closed_connections_hold_newer_writes_up_only_briefly(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    script = "for i = 1, 100000 do redis.call('EXISTS', 'spin') end redis.call('INCR', 'done')"
    sha = redis("SCRIPT", "LOAD", script)
    closing = [connect_redis(server) for _ in range(200)]
    with slow_syncs(server, 60_000) as has_begun:
        begin_stall(redis, has_begun)
        for one in closing:
            one.send(encode("EVALSHA", sha, 0))
        assert is_silent(redis, 1.2)
        for one in closing:
            one.close()
    assert redis.read() == 1
    done = redis("INCRBY", "done", 0)
    until_alone(redis)
    assert done < 100 and redis("INCRBY", "done", 0) == done


@pytest.mark.slow
def test_so_does_one_whose_write_is_followed_by_a_long_read(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis, old = connect_redis(server), connect_redis(server)
    old.send(encode("SET", "seen", 1) + encode("EVAL_RO", "while true do redis.call('EXISTS', 'a') end", 0))
    until(lambda: redis("GET", "seen") == b"1", 20, "the write has run")
    assert old.read() == "OK"
    old.close()
    assert redis("SET", "newer", 1) == "OK"
    assert redis("SCRIPT", "KILL") == "OK", "the script still runs"


@pytest.mark.slow
def test_the_order_holds_while_many_wait_for_a_slow_disk(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    closing = [connect_redis(server) for _ in range(200)]
    assert {one("PING") for one in closing} == {"PONG"}
    with slow_syncs(server, 300):
        for number, one in enumerate(closing):
            one.send(encode("RPUSH", "order", number) + encode("SET", number, "old"))
            one.close()
        assert redis("MSET", *(word for number in range(200) for word in (number, "new"))) == "OK"
    until_alone(redis)
    assert set(redis("MGET", *range(200))) == {b"new"} and redis("LLEN", "order") == 200


@pytest.mark.slow
def test_so_it_does_for_pipelines_that_outlast_the_bound(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    closing = [connect_redis(server) for _ in range(20)]
    assert {one("PING") for one in closing} == {"PONG"}
    with slow_syncs(server, 300):
        for number, one in enumerate(closing):
            one.send(commands("INCR step") * 2_000 + encode("SET", number, "old"))
            one.close()
        assert redis("MSET", *(word for number in range(20) for word in (number, "new"))) == "OK"
    until_alone(redis)
    assert set(redis("MGET", *range(20))) == {b"new"}


@pytest.mark.slow
def test_so_it_does_for_a_write_behind_a_long_read(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis, old = connect_redis(server), connect_redis(server)
    assert old("PING") == "PONG"
    old.send(encode("EVAL_RO", "while true do redis.call('EXISTS', 'a') end", 0) + encode("SET", "key", "old"))
    old.close()
    assert redis("SET", "key", "new") == "OK"
    until(lambda: redis("SCRIPT", "KILL") == "OK", 20, "the script runs")
    until_alone(redis)
    assert redis("GET", "key") == b"new"


@pytest.mark.slow
def test_clients_that_close_at_once_share_the_bound(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    closing = [connect_redis(server) for _ in range(100)]
    assert {one("PING") for one in closing} == {"PONG"}
    with slow_syncs(server, 300):
        for one in closing:
            one.send(commands("INCR done") * 300)
            one.close()
        assert redis("SET", "newer", 1) == "OK"
        assert fetch_metrics(server.address).value("armazem_store_batches_total") < 25


@pytest.mark.slow
def test_random_timeouts_during_stalls(start_server, connect_redis):
    """Each client counts up in a key of its own. After a timeout it connects again, and goes on.

    Writes are dropped after a second of work of all closed connections. With few clients, a stall leaves far less,
    also on a busy machine.
    """
    clients = range(25)
    server = start_server(*REDIS_PORT)
    seed = random.randrange(2**32)
    stop = threading.Event()
    abandoned = []
    script = "local old = tonumber(redis.call('GETSET', KEYS[1], ARGV[1]) or 0) "
    script += (
        "if old > tonumber(ARGV[1]) then redis.call('INCR', 'late') end return redis.call('RPUSH', KEYS[2], ARGV[1])"
    )

    def count_up(client):
        draw, number = random.Random(f"{seed}/{client}"), 0
        while not stop.is_set():
            with RespConnection(server.redis_address) as redis:
                redis("PING")
                while not stop.is_set():
                    sent = draw.choice([1, 1, 2])
                    for _ in range(sent):
                        number += 1
                        redis.send(encode("EVAL", script, 2, f"last/{client}", f"all/{client}", number))
                        stop.wait(0.01)
                    if is_silent(redis, draw.uniform(0.1, 1.3)):
                        abandoned.extend([client] * sent)
                        break
                    for _ in range(sent):
                        redis.read()
                    stop.wait(0.2)
        return number

    redis = connect_redis(server)
    redis("SCRIPT", "LOAD", script)
    with ThreadPoolExecutor(len(clients)) as pool:
        counting = [pool.submit(count_up, client) for client in clients]
        try:
            while len(abandoned) < 5000 and not any(one.done() for one in counting):
                with slow_syncs(server, 60_000) as has_begun:
                    begin_stall(redis, has_begun)
                    assert is_silent(redis, 2.5)
                assert redis.read() > 0 and redis("INCR", "recovered") > 0
        finally:
            stop.set()
        numbers = [one.result() for one in counting]
    until_alone(redis)
    assert redis("GET", "late") == NULL, f"seed {seed}"
    assert [redis("LLEN", f"all/{client}") for client in clients] == numbers, f"seed {seed}"
