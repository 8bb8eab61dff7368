"""A connection goes on while its writes wait for their sync, but nobody learns of them before it."""

import contextlib
import select
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.metrics import fetch_metrics
from support.resp import NULL, encode
from support.resp_checks import REDIS_PORT, assert_error, is_error
from support.slow_disk import failing_syncs, slow_syncs
from support.wait import SLOW, until
from support.watching import wait_for_a_sweep

POP = "return(redis.call('rpop',KEYS[1]))"


@pytest.fixture
def serve(start_server, make_client):
    def start(*flags):
        server = start_server(*REDIS_PORT, "--commit-pipeline", "always", *flags)
        wait_for_a_sweep(server, make_client(server))
        return server

    return start


def store_timeout(short):
    """ThreadSanitizer stops the server for seconds when it first looks up the names in a report that it suppresses."""
    time = "15s" if SLOW else short
    return "--store-timeout", time, "--redis-store-timeout", time


def commands(text):
    return b"".join(encode(*command.split()) for command in text.split(","))


def are_silent(*connections, seconds=0.3):
    return not select.select([one.socket for one in connections], [], [], seconds)[0]


@contextlib.contextmanager
def held(server, redis, text, syncs=slow_syncs):
    with syncs(server, 60_000) as has_begun:
        redis.send(commands(text))
        until(has_begun, 20, "the disk holds the sync", every=0.001)
        yield


@pytest.mark.parametrize(
    ("later", "answers"),
    [
        ("GET k", [b"1"]),
        ("MGET k", [[b"1"]]),
        ("PING", ["PONG"]),
        ("SELECT 1", ["OK"]),
        ("KEYS k", [[b"k"]]),
        ("SETNX k 2", [0]),
        ("INCR k, GET k", [2, b"2"]),
        ("WATCH k, MULTI, INCR k, EXEC", ["OK", "OK", "QUEUED", [2]]),
        ("CLIENT REPLY SKIP, INCR k, GET k", [b"2"]),
        ("BLPOP list 0", [[b"list", b"job"]]),
        ("SUBSCRIBE news", [[b"subscribe", b"news", 1]]),
        ("QUIT", ["OK"]),
    ],
)
def test_no_command_passes_a_held_write(serve, connect_redis, later, answers):
    server = serve()
    redis = connect_redis(server)
    with held(server, redis, "SET k 1, RPUSH list job"):
        redis.send(commands(later))
        assert are_silent(redis)
    assert [redis.read() for _ in range(2 + len(answers))] == ["OK", 1, *answers]


def test_others_learn_nothing_before_the_sync(serve, connect_redis, make_client):
    server = serve()
    redis, reader, rival, worker, subscriber = (connect_redis(server) for _ in range(5))
    subscriber("SUBSCRIBE", "news")
    with held(server, redis, "SET k 1, RPUSH list job, PUBLISH news text"):
        rival.send(commands("SETNX k 2"))
        worker.send(commands("BLPOP list 0"))
        assert [reader("LLEN", "list"), reader("GET", "k"), make_client(server).get("k").status] == [0, NULL, 404]
        assert are_silent(redis, rival, worker, subscriber)
    assert [rival.read(), worker.read()[1], subscriber.read()[2]] == [0, b"job", b"text"]


@pytest.mark.parametrize("end", ["CLIENT KILL", "SIGTERM", "half-close"])
def test_a_connection_that_ends_still_gets_its_answers(serve, connect_redis, end):
    server = serve()
    redis = connect_redis(server)
    number = redis("CLIENT", "ID")
    with held(server, redis, "INCR k"):
        if end == "CLIENT KILL":
            assert connect_redis(server)("CLIENT", "KILL", "ID", number) == 1
        elif end == "SIGTERM":
            server.terminate()
        else:
            redis.socket.shutdown(socket.SHUT_WR)
        assert are_silent(redis)
    assert redis.rest() == b":1\r\n"
    assert end != "SIGTERM" or server.wait_exit() == 0


def test_a_held_answer_has_a_deadline_and_is_logged_as_slow(serve, connect_redis):
    server = serve(*store_timeout("2s"))
    redis = connect_redis(server)
    with held(server, redis, "INCR k, SELECT 0"):
        assert_error(redis.read(), "ERR the command may or may not take effect")
        assert redis.read() == "OK"
    assert [b"incr", b"k"] in [[word.lower() for word in entry[3]] for entry in redis("SLOWLOG", "GET")]
    assert redis("INCR", "k") == 2


def test_no_write_succeeds_while_syncs_fail(serve, connect_redis):
    server = serve(*store_timeout("500ms"))
    redis = connect_redis(server)
    with failing_syncs(server):
        assert all(map(is_error, redis.pipeline([("INCR", "k")] * 150)))
    until(lambda: redis("SET", "other", 1) == "OK", 30, "the store recovers")


@pytest.fixture
def patient(serve, connect_redis, make_client):
    """This server is used to slow syncs, so it goes on deciding for 50 ms behind one that is held."""
    server = serve()
    redis = connect_redis(server)
    redis("EVAL", POP, 1, "jobs")
    redis("RPUSH", "jobs", "job")
    with slow_syncs(server, 20):
        for _ in range(45):
            redis("INCR", "syncs")
        wait_for_a_sweep(server, make_client(server))
    return server


@pytest.mark.parametrize("count", [1, 200, 5000])
@pytest.mark.parametrize("reads", [False, True])
def test_a_failed_sync_only_delays_held_writes(patient, connect_redis, count, reads):
    first, behind = connect_redis(patient), connect_redis(patient)
    with held(patient, first, "INCR first", failing_syncs):
        behind.send(commands("INCR k") * count + commands("GET k") * reads)
        assert are_silent(behind)
    assert [behind.read() for _ in range(count + reads)] == [*range(1, count + 1), *[b"%d" % count] * reads]
    assert [first.read(), first("GET", "first")] == [1, b"1"]
    assert "a write has failed" in patient.log()


def test_a_disk_that_goes_on_failing_delays_only_the_writes_behind_the_failed_one(patient, connect_redis):
    first, behind, gone, reader = (connect_redis(patient) for _ in range(4))
    with held(patient, first, "INCR first", lambda server, _: failing_syncs(server, 200)):
        behind.send(commands("INCR k") * 200)
        gone.send(commands("SET g old"))
        assert are_silent(gone, seconds=0.1)
        gone.socket.shutdown(socket.SHUT_WR)
        assert_error(first.read(), "ERR the command may or may not take effect")
        assert b"OK" not in gone.rest()
        assert reader("GET", "k") == NULL
        assert are_silent(behind, seconds=1)
    assert [behind.read() for _ in range(200)] == list(range(1, 201))
    assert reader("GET", "g") == NULL


@pytest.mark.parametrize("is_killed", [False, True])
def test_writes_of_a_connection_that_ends_keep_their_place_behind_a_failed_sync(patient, connect_redis, is_killed):
    first, old, new = (connect_redis(patient) for _ in range(3))
    number = old("CLIENT", "ID")
    with held(patient, first, "INCR first", failing_syncs):
        old.send(commands('RPUSH queue:a {"jid":"1"}, SET k old, ZADD z 1 m'))
        assert are_silent(old)
        if is_killed:
            new("CLIENT", "KILL", "ID", number)
        else:
            old.socket.shutdown(socket.SHUT_WR)
        new.send(commands("SET k new, ZADD z 2 m"))
        assert are_silent(new)
    assert old.rest() == b":1\r\n+OK\r\n:1\r\n"
    assert [new.read(), new.read()] == ["OK", 0]
    assert [new("GET", "k"), new("ZSCORE", "z", "m"), new("LLEN", "queue:a")] == [b"new", b"2", 1]


@pytest.mark.parametrize("end", ["timeout", "CLIENT KILL"])
def test_a_job_that_is_put_back_behind_a_failed_sync_stays(patient, connect_redis, end):
    first, worker, other = (connect_redis(patient) for _ in range(3))
    number = worker("CLIENT", "ID")
    with held(patient, first, "INCR first", failing_syncs):
        worker.send(commands('RPUSH queue:a {"jid":"1"}'))
        assert are_silent(worker, seconds=1.2)
        if end == "timeout":
            worker.close()
        else:
            other("CLIENT", "KILL", "ID", number)
        assert are_silent(first)
    assert end == "timeout" or worker.read() == 1
    until(lambda: not other("CLIENT", "LIST", "ID", number), 30, "the connection ends")
    assert other("LLEN", "queue:a") == 1


@pytest.mark.parametrize("pop", ["RPOP jobs", f"EVAL {POP} 1 jobs", "LREM jobs 1 job"])
def test_a_pop_that_times_out_behind_a_stalled_sync_takes_nothing(patient, connect_redis, pop):
    first, worker = connect_redis(patient), connect_redis(patient)
    with held(patient, first, "INCR first"):
        worker.send(encode(*pop.split()))
        assert are_silent(worker, seconds=1.2)
        worker.close()
        assert are_silent(first, seconds=1)
    assert [first.read(), first("RPOP", "jobs")] == [1, b"job"]


@pytest.mark.parametrize("count", [1500, 5000])
def test_a_long_pipeline_ends_with_a_client_that_has_a_short_timeout(patient, connect_redis, count):
    old, new = connect_redis(patient), connect_redis(patient)
    number = old("CLIENT", "ID")
    with held(patient, old, "INCR a, " * count + "SET k old"):
        assert are_silent(old)
        old.close()
        new.send(commands("SET k new"))
        assert are_silent(new, seconds=0.05)
    assert new.read() == "OK"
    until(lambda: not new("CLIENT", "LIST", "ID", number), 30, "the connection ends")
    assert new("GET", "k") == b"new"


def test_the_write_of_a_client_that_gave_up_does_not_undo_its_newer_one(serve, connect_redis):
    server = serve()
    old, new = connect_redis(server), connect_redis(server)
    with held(server, old, "SET first 1"):
        assert are_silent(old, seconds=1.2)
        old.send(commands("GET first"))
        until(lambda: b"cmd=get" in new("CLIENT", "LIST"), 10, "the read waits")
        old.send(commands("SET k old"))
        old.close()
        new.send(commands("SET k new"))
        assert are_silent(new)
    assert new.read() == "OK"
    until_alone(new)
    assert new("GET", "k") == b"new"


def until_alone(redis):
    until(lambda: redis("CLIENT", "LIST").count(b"\n") == 1, 30, "the other connection ends", every=0.001)


@pytest.mark.parametrize(
    "tail",
    [commands("INCR k") * 200, encode("SET", "large", "v" * 30_000), commands("CLIENT REPLY OFF" + ", INCR k" * 1500)],
    ids=["small", "large", "silent"],
)
def test_a_client_that_closes_without_reading_keeps_its_pipeline(serve, connect_redis, tail):
    server = serve()
    redis = connect_redis(server)
    for trial in range(100):
        with connect_redis(server) as leaving:
            leaving("PING")
            leaving.send(commands("INCR k") * 150 + tail + encode("SET", "last", trial))
            are_silent(leaving, seconds=trial / 30_000)
        until_alone(redis)
        assert redis("GET", "last") == b"%d" % trial


def test_a_client_that_closes_amid_its_answers_runs_nothing_more(serve, connect_redis):
    server = serve()
    redis, leaving = connect_redis(server), connect_redis(server)
    leaving.pipeline([("INCR", "n")] * 600 + [("SET", "large", "v" * 500_000)])
    leaving.send(commands("GET large") * 2000 + commands("SET k old"))
    leaving.read()
    leaving.close()
    assert redis("SET", "k", "new") == "OK"
    until_alone(redis)
    assert redis("GET", "k") == b"new"


@pytest.mark.parametrize("sends_ahead", [False, True])
def test_a_slow_disk_defers_a_pipeline_that_arrives_in_pieces(start_server, connect_redis, sends_ahead):
    server = start_server(*REDIS_PORT, "--commit-pipeline", "auto")
    redis = connect_redis(server)
    with slow_syncs(server, 5):
        for _ in range(45):
            redis("INCR", "syncs")
    with held(server, redis, "SADD queues a"):
        redis.send(commands("LPUSH queue:a job") * sends_ahead)
        assert are_silent(redis)
    assert [redis.read(), redis.read() if sends_ahead else redis("LPUSH", "queue:a", "job")] == [1, 1]
    assert fetch_metrics(server.address).value("armazem_store_deferred_batches_total") == sends_ahead


@pytest.mark.parametrize("setting", ["auto", "off"])
def test_pipelines_of_several_clients_count_each_number_once(start_server, connect_redis, setting):
    server = start_server(*REDIS_PORT, "--commit-pipeline", setting)
    clients = [connect_redis(server) for _ in range(8)]
    with ThreadPoolExecutor(len(clients)) as pool:
        counted = list(pool.map(lambda redis: redis.pipeline([("INCR", "k")] * 2000), clients))
    assert all(numbers == sorted(numbers) for numbers in counted)
    assert sorted(number for numbers in counted for number in numbers) == list(range(1, 16_001))
    assert (fetch_metrics(server.address).value("armazem_store_deferred_batches_total") > 0) == (setting == "auto")
    server.kill()
    assert connect_redis(server.start())("GET", "k") == b"16000"
