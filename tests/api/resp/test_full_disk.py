"""On a full disk, pops pause before additions are refused, and reads go on. Names and values decide nothing."""

import contextlib
import itertools
import os
import random
import shutil
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.metrics import fetch_metrics
from support.resp import NULL_ARRAY, RespConnection, encode
from support.resp_checks import REDIS_PORT, MiB, assert_error, is_error, store_timeouts
from support.small_disk import small_disk
from support.wait import SCALE, until
from support.waiting import begin_wait, has_answer

pytestmark = pytest.mark.usefixtures("owns_process")

JOB = b"j" * 1000
TAKE_DUE = "local job = redis.call('ZRANGE', KEYS[1], 0, 0)[1]; redis.call('ZREM', KEYS[1], job); return job"
TAKE_BY_TRIM = "local all = redis.call('LRANGE', KEYS[1], 0, 0); redis.call('LTRIM', KEYS[1], 1, -1); return all[1]"
TAKINGS = [("RPOP", "jobs"), ("EVAL", TAKE_DUE, 1, "schedule"), ("EVAL", TAKE_BY_TRIM, 1, "jobs")]
# A paused pop waits this long. It is also the time of every other command, so it must outlast a stall of the machine.
BRIEF_PAUSES = store_timeouts("5s")


def is_refused(answer):
    """A command that waits for room until its deadline gets LOADING."""
    return is_error(answer, "TRYAGAIN") or is_error(answer, "LOADING")


@pytest.fixture
def disk(tmp_path):
    with small_disk(tmp_path, 240 * 1024) as made:
        yield made


def free_bytes(disk):
    room = os.statvfs(disk.seen)
    return room.f_bavail * room.f_frsize


def leave_free(disk, free):
    with (disk.seen / "ballast").open("ab") as ballast:
        ballast.write(bytes(free_bytes(disk) - free))


def stop_without_old_logs(server, disk):
    """The next start would remove them, and so have more room than the test has left."""
    server.stop()
    for log in sorted(disk.seen.glob("data/*.wal"))[:-1]:
        log.unlink()


@pytest.fixture
def serve(disk, start_server, connect_redis):
    def start(*flags, free=120 * MiB, jobs=(JOB,) * 200):
        server = start_server(*REDIS_PORT, *flags, data=disk.folder / "data", prefix=disk.enter)
        assert connect_redis(server).pipeline([("RPUSH", "jobs", *jobs), ("ZADD", "schedule", 1, JOB)])[1] == 1
        if free:
            leave_free(disk, free)
        return server

    return start


@contextlib.contextmanager
def producers(server, count, size, command=("LPUSH", "produced")):
    """They push as fast as they can, also after a refusal."""
    stop = threading.Event()
    answers = Counter()

    def produce():
        with RespConnection(server.redis_address) as redis:
            while not stop.is_set():
                refused = is_error(redis(*command, os.urandom(size)), "TRYAGAIN")
                answers["refused" if refused else "stored"] += 1
                stop.wait(0.05 if refused else 0)

    with ThreadPoolExecutor(count) as pool:
        running = [pool.submit(produce) for _ in range(count)]
        try:
            yield answers
        finally:
            stop.set()
        for one in running:
            one.result()


@contextlib.contextmanager
def paused(server, redis):
    """The producers fill two rooms."""
    with producers(server, 8, MiB) as answers:
        for stored in 22, 38:
            assert redis("RPOP", "jobs") == JOB
            until(lambda least=stored: answers["stored"] >= least, 30, "the room is used up")
        yield


@pytest.mark.parametrize("take", [*TAKINGS, ("BRPOP", "jobs", 1), ("ZREM", "schedule", JOB)])
def test_a_job_returns_on_another_connection(serve, connect_redis, make_client, take):
    server = serve()
    assert_error(connect_redis(server)("LPUSH", "other", JOB), "TRYAGAIN", "no room", "make room")
    assert not is_error(connect_redis(server)(*take))
    assert connect_redis(server)("LPUSH", "other", JOB + b"and its error") == 1
    assert make_client(server).put("value", b"x").status == 503


def test_so_does_one_that_a_transaction_has_read_and_trimmed(serve, connect_redis):
    redis = connect_redis(serve())
    assert redis.pipeline([("MULTI",), ("LRANGE", "jobs", 0, 0), ("LTRIM", "jobs", 1, -1), ("EXEC",)])[3][0] == [JOB]
    assert redis("RPUSH", "jobs", JOB) == 200


def test_many_large_jobs_that_were_taken_before_the_disk_filled_return(serve, disk, connect_redis):
    server = serve(free=None, jobs=[os.urandom(MiB) for _ in range(30)])
    workers = [connect_redis(server) for _ in range(30)]
    jobs = [worker("RPOP", "jobs") for worker in workers]
    leave_free(disk, 120 * MiB)
    for worker, job in zip(workers, jobs, strict=True):
        worker.send(encode("RPUSH", "jobs", job))
    assert sorted(worker.read() for worker in workers) == list(range(1, 31))


def test_a_job_that_was_taken_before_the_disk_filled_returns(serve, disk, connect_redis):
    server = serve(free=None)
    job = connect_redis(server)("RPOP", "jobs")
    leave_free(disk, 120 * MiB)
    assert connect_redis(server)("LPUSH", "jobs", job) == 200


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_so_does_one_that_was_taken_before_a_restart(serve, connect_redis, end):
    server = serve()
    job = connect_redis(server)("RPOP", "jobs")
    getattr(server, end)()
    assert connect_redis(server.start())("LPUSH", "jobs", job) == 200


@pytest.mark.parametrize("take", [("RPOP", "jobs"), ("BRPOP", "jobs", 1)])
def test_so_does_a_job_that_is_larger_than_the_overdraft(serve, disk, connect_redis, take):
    job = os.urandom(26 * MiB)
    server = serve(free=None, jobs=[job])
    stop_without_old_logs(server, disk)
    leave_free(disk, 120 * MiB)  # A running server could be flushing, and change the free space meanwhile.
    redis = connect_redis(server.start())
    assert not is_error(redis(*take))
    assert redis("LPUSH", "jobs", job) == 1


def use_up_the_share_of_hashes(redis):
    for size in MiB, 20_000, 400, 20, 1:
        while not is_error(redis("HSET", os.urandom(4), "f", os.urandom(size)), "TRYAGAIN"):
            pass


@pytest.mark.parametrize("is_scrambled", [False, True])
def test_names_and_values_decide_nothing(serve, connect_redis, is_scrambled):
    def text(word):
        return "".join(random.choices("abcdefgh", k=len(word))) if is_scrambled else word

    script = "return redis.call('RPUSH', KEYS[1], ARGV[1])"
    writes = [
        ("LPUSH", text("unacked_mails"), text("x")),
        ("LPUSH", text("comments"), text('{"id": 1, "parent_id": "c17", "retries": 0}')),
        ("RPUSH", text("queue:default"), text('{"jid":"1"}')),
        ("SETEX", text("celery-task-meta-1"), 100, text("result")),
        ("LPUSH", text("1.reply.celery.pidbox"), text("x")),
        ("ZADD", text("retry"), 1, text('{"jid":"1","retry_count":0}')),
        ("HSET", text("rq:worker:1"), text("birth"), text("today")),
        ("SADD", text("_kombu.binding.celery"), text("x")),
        ("EVAL", script, 1, text("dramatiq"), text('{"redis_message_id":"1","retries":1}')),
    ]
    redis = connect_redis(serve())
    use_up_the_share_of_hashes(redis)
    assert [write for write in writes if not is_error(redis(*write), "TRYAGAIN")] == []
    assert redis("RPOP", "jobs") == JOB
    assert not any(map(is_error, redis.pipeline(writes)))


def test_a_refused_producer_stops_no_queue(serve, connect_redis):
    redis = connect_redis(serve())
    for _ in range(100):
        assert_error(redis("LPUSH", "comments", b'{"id": 1, "parent_id": "c17", "text": "%b"}' % JOB), "TRYAGAIN")
    assert [redis("RPOP", "jobs") for _ in range(100)] == [JOB] * 100
    assert [redis("BRPOP", "jobs", 1) for _ in range(100)] == [[b"jobs", JOB]] * 100


def test_an_application_without_queues_is_refused_and_reads_on(serve, connect_redis):
    redis = connect_redis(serve())
    redis.pipeline([("MULTI",), ("LPUSH", "jobs", JOB), ("LTRIM", "jobs", 0, 99), ("LRANGE", "jobs", 0, 9), ("EXEC",)])
    redis("EVAL", "redis.call('EXPIRE', KEYS[1], 1000); return redis.call('LINDEX', KEYS[1], 0)", 1, "jobs")
    answers = [redis.pipeline([("HSET", "h", i, os.urandom(50_000)), ("LLEN", "jobs")]) for i in range(400)]
    assert {length for _, length in answers} == {100}
    assert_error(answers[-1][0], "TRYAGAIN")


def test_a_pipeline_is_slowed_down_once(serve, connect_redis):
    redis = connect_redis(serve())
    assert redis("RPOP", "jobs") == JOB
    begun = time.monotonic()
    answers = redis.pipeline([("LPUSH", "more", JOB * 20), ("LLEN", "jobs")] * 200)
    assert 0.4 <= time.monotonic() - begun < 10 * SCALE, "each of its runs must not wait"
    assert answers == [answer for length in range(1, 201) for answer in (length, 199)]


@pytest.mark.slow
def test_pops_pause_until_the_producers_stop(serve, connect_redis):
    server = serve()
    redis, worker = connect_redis(server), connect_redis(server)
    with paused(server, redis):
        for take in TAKINGS:
            assert_error(redis(*take), "TRYAGAIN", "no room", "pops are paused", "stop the producers")
        popped, length, trimmed = redis.pipeline([("RPOP", "jobs"), ("LLEN", "jobs"), ("LTRIM", "jobs", 1, -1)])
        assert (is_error(popped, "TRYAGAIN"), length, trimmed) == (True, 198, "OK")
        worker.send(encode("BRPOP", "jobs", 0.1))
        assert redis("BRPOP", "empty", 1) == NULL_ARRAY
        assert not has_answer(worker)
    assert worker.read() == [b"jobs", JOB]
    assert "pops are paused" in server.log()
    assert fetch_metrics(server.address).value("armazem_store_paused_pops_total") > 0


@pytest.mark.slow
def test_a_paused_pop_ends_with_an_error_and_never_with_nil(serve, connect_redis):
    server = serve(*store_timeouts("1s"))
    redis, waiting, endless = (connect_redis(server) for _ in range(3))
    with paused(server, redis):
        assert_error(redis("BRPOP", "jobs", 0.1), "TRYAGAIN", "pops are paused")
        begin_wait(server.address, waiting, "BZPOPMIN", "signal", 0)
        assert redis("ZADD", "signal", 1, "wake") == 1
        assert waiting.read() == [b"signal", b"wake", b"1"]
        endless.send(encode("BRPOP", "jobs", 0))
        assert redis("BRPOP", "empty", 2) == NULL_ARRAY
        assert not has_answer(endless)
    assert endless.read() == [b"jobs", JOB]


@pytest.mark.slow
@pytest.mark.parametrize("free", [20 * MiB, 30 * MiB])
def test_producers_leave_the_space_that_pops_and_deletes_need(serve, disk, connect_redis, free):
    server = serve(free=None)
    stop_without_old_logs(server, disk)
    leave_free(disk, free)
    redis = connect_redis(server.start())
    assert redis("RPOP", "jobs") == JOB
    with producers(server, 32, 30_000) as answers:
        until(lambda: answers["refused"] > 100, 60, "the room is used up")
    assert redis("BRPOP", "jobs", 30) == [b"jobs", JOB]
    assert redis("DEL", "jobs", "produced") == 2


@pytest.mark.slow
@pytest.mark.parametrize("command", [("LPUSH", "produced"), ("ZADD", "produced", 1)])
def test_keys_can_be_deleted_after_another_program_has_taken_the_reserve(serve, disk, connect_redis, command):
    server = serve()
    redis = connect_redis(server)
    assert redis("RPOP", "jobs") == JOB
    leave_free(disk, 20 * MiB)
    with producers(server, 32, 100_000, command) as answers:
        until(lambda: answers["refused"] > 100, 60, "the disk has no room")
    assert redis("DEL", "jobs", "produced") == 2


@pytest.mark.slow
def test_so_they_can_after_writes_that_add_nothing(serve, disk, connect_redis):
    server = serve(free=None)
    redis = connect_redis(server)
    for first in range(0, 6000, 100):
        assert set(redis.pipeline([("SET", key, os.urandom(10_000)) for key in range(first, first + 100)])) == {"OK"}
    stop_without_old_logs(server, disk)
    leave_free(disk, 20 * MiB)
    redis = connect_redis(server.start())
    draw = random.Random(1)
    answers = (redis("EXPIRE", draw.randrange(6000), 86_400) for _ in range(5_000))
    assert len(list(itertools.islice((answer for answer in answers if is_error(answer, "TRYAGAIN")), 3))) == 3
    assert redis("DEL", *range(20)) == 20


@pytest.mark.slow
@pytest.mark.parametrize(("free", "size"), [(10 * MiB, 20_000), (40 * MiB, 1_000)])
def test_a_flush_frees_the_disk_although_compactions_have_had_no_room(
    tmp_path, start_server, connect_redis, free, size
):
    with small_disk(tmp_path, 500 * 1024) as disk:
        server = start_server(*REDIS_PORT, "--redis-allow-flush", data=disk.folder / "data", prefix=disk.enter)
        redis = connect_redis(server)
        for _ in range(150 * MiB // size // 500):
            assert set(redis.pipeline([("SET", os.urandom(8).hex(), os.urandom(size)) for _ in range(500)])) == {"OK"}
        stop_without_old_logs(server, disk)
        leave_free(disk, free)
        assert connect_redis(server.start())("FLUSHALL") == "OK"
        until(lambda: free_bytes(disk) > 100 * MiB, 120, "the space returns")


@pytest.mark.slow
def test_small_deletes_go_on_although_no_compaction_has_room(tmp_path, start_server, connect_redis):
    """Each flush leaves a table of tombstones, and RocksDB would stop all writes at the 36th."""
    keys = [os.urandom(200) for _ in range(120_000)]
    with small_disk(tmp_path, 500 * 1024) as disk:
        server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
        redis = connect_redis(server)
        for first in range(0, 120_000, 1_000):
            assert redis("MSET", *(word for key in keys[first : first + 1_000] for word in (key, 1))) == "OK"
        for first in range(10_000, 120_000, 1_000):
            assert redis("DEL", *keys[first : first + 1_000]) == 1_000
        assert redis("SET", "large", bytes(MiB)) == "OK"
        until(lambda: free_bytes(disk) > 400 * MiB, 120, "the space of the values returns")
        stop_without_old_logs(server, disk)
        leave_free(disk, 16 * MiB)
        redis = connect_redis(server.start())
        for first in range(0, 1_000, 5):
            assert redis("DEL", *keys[first : first + 5]) == 5
            for _ in range(4):
                redis("SET", "large", bytes(MiB))


def set_string(key, draw):
    return "SET", key, os.urandom(20_000 + draw.randrange(50))


def set_field(key, draw):
    return "HSET", key, "field", os.urandom(20_000 + draw.randrange(50))


@pytest.mark.slow
@pytest.mark.parametrize("overwrite", [set_string, set_field])
def test_overwrites_do_not_use_up_the_reserve(tmp_path, start_server, connect_redis, overwrite):
    """The old versions of a store of this size are more than the reserve, because they wait for the last level."""
    with small_disk(tmp_path, 1150 * 1024) as disk:
        server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
        redis = connect_redis(server)
        redis.socket.settimeout(120)
        draw = random.Random(1)

        def write(keys):
            answers = redis.pipeline([overwrite(key, draw) for key in keys])
            return sum(not is_error(answer, "TRYAGAIN") for answer in answers)

        assert redis("RPUSH", "jobs", JOB) == 1
        stored = sum(write(range(first, first + 50)) for first in range(0, 45_000, 50))
        stop_without_old_logs(server, disk)  # A compaction would change the free space under the ballast.
        leave_free(disk, 125 * MiB)
        redis = connect_redis(server.start())
        redis.socket.settimeout(120)
        worker = connect_redis(server)
        assert worker("RPOP", "jobs") == JOB
        assert worker("HSET", "worker", "state", "busy") == 1
        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(lambda: [write(draw.sample(range(stored), 400)) for _ in range(30)])
            while not writing.done():
                assert worker.pipeline([("HSET", "worker", "state", "idle"), ("EXPIRE", "worker", 600)]) == [0, 1]
        writing.result()
        assert worker("LPUSH", "jobs", JOB) == 1
        assert redis("DEL", *range(0, stored, 2)) > 20_000
        until(lambda: redis("SET", "new", "value") == "OK" and free_bytes(disk) > 300 * MiB, 120, "the space returns")


@pytest.mark.slow
def test_restarts_do_not_give_the_reserve_away(serve, disk, connect_redis):
    server = serve(free=125 * MiB)
    assert connect_redis(server)("RPOP", "jobs") == JOB
    for _ in range(4):
        server.stop()
        with producers(server.start(), 8, MiB) as answers:
            until(lambda: answers["refused"], 30, "the producers are refused")
    server.stop()
    assert shutil.disk_usage(disk.seen).free > 64 * MiB


def test_refused_producers_do_not_keep_the_first_job_from_a_worker(serve, connect_redis):
    server = serve()
    with producers(server, 8, MiB) as answers:
        until(lambda: answers["refused"] > 100, 30, "the producers are refused")
        assert connect_redis(server)("RPOP", "jobs") == JOB


def test_a_list_drains_with_20_mib_free(serve, connect_redis):
    redis = connect_redis(serve(free=20 * MiB))
    assert [redis("BLPOP", "jobs", 2) for _ in range(200)] == [[b"jobs", JOB]] * 200


def test_so_it_does_with_many_jobs_in_one_pop(serve, connect_redis):
    job = b"$9999999\r\n" + JOB
    assert connect_redis(serve(free=20 * MiB, jobs=[job] * 500))("LPOP", "jobs", 500) == [job] * 500


@pytest.mark.slow
def test_so_does_a_large_one_whose_worker_keeps_copies_of_its_jobs(serve, disk, connect_redis):
    """The copies reach the tables, and a compaction with the list has no room."""
    server = serve(free=None, jobs=[os.urandom(4_000) for _ in range(6000)])
    stop_without_old_logs(server, disk)
    leave_free(disk, 20 * MiB)  # A running server could be compacting, and change the free space meanwhile.
    redis = connect_redis(server.start())
    for number in range(6000):
        _, job = redis("BRPOP", "jobs", 1)
        assert redis.pipeline([("HSET", "running", number, job), ("HDEL", "running", number - 12)])[0] == 1
    server.stop()


def test_with_no_room_a_pop_says_so_and_keys_can_be_deleted(serve, disk, connect_redis):
    server = serve(*BRIEF_PAUSES, free=None)
    stop_without_old_logs(server, disk)  # Now nothing is unflushed.
    leave_free(disk, 9 * MiB + MiB // 2)
    redis = connect_redis(server.start())
    assert_error(redis("BLPOP", "jobs", 0.1), "TRYAGAIN", "no room", "make room")
    assert redis("DEL", "jobs") == 1


@pytest.mark.parametrize(("free", "size"), [(0, 1000), (6 * MiB, 1000), (10 * MiB, 3 * MiB)])
@pytest.mark.parametrize("closes", [True, False], ids=["closes", "silent"])
def test_a_job_returns_if_its_worker_briefly_had_no_room_to_note_it(serve, disk, connect_redis, free, size, closes):
    job = os.urandom(size)
    server = serve(free=None, jobs=[job])
    worker, redis = connect_redis(server), connect_redis(server)
    assert worker("BRPOP", "jobs", 1) == [b"jobs", job]
    with (disk.seen / "ballast").open("wb") as ballast:
        while (surplus := free_bytes(disk) - free) > 0:
            with contextlib.suppress(OSError):  # The server has taken some of it meanwhile.
                os.posix_fallocate(ballast.fileno(), os.fstat(ballast.fileno()).st_size, surplus)
    assert_error(redis("HSET", "running", "one", job), "TRYAGAIN", "no room")
    (disk.seen / "ballast").unlink()
    if closes:
        worker.close()
    assert redis("BRPOP", "jobs", 20) == [b"jobs", job]


@pytest.mark.parametrize("is_at_once", [False, True], ids=["in turn", "at once"])
def test_pops_leave_room_for_all_jobs_that_are_out(serve, disk, connect_redis, is_at_once):
    server = serve(*BRIEF_PAUSES, free=None, jobs=[os.urandom(MiB) for _ in range(30)])
    stop_without_old_logs(server, disk)
    leave_free(disk, 32 * MiB)
    server.start()
    workers = [connect_redis(server) for _ in range(12)]
    with ThreadPoolExecutor(len(workers)) as pool:
        answers = (pool.map if is_at_once else map)(lambda worker: worker("BRPOP", "jobs", 0.1), workers)
        taken = (filter if is_at_once else itertools.takewhile)(lambda answer: not is_refused(answer), answers)
        jobs = [job for _, job in taken]
    assert len(jobs) > 1
    returned = [connect_redis(server)("HSET", "running", number, job) for number, job in enumerate(jobs)]
    assert returned == [1] * len(jobs)


@pytest.mark.parametrize(("free", "size", "taken"), [(18, 100_000, 0), (20, 4_000, 100), (48, 100_000, 100)])
def test_so_they_do_for_many_threads_that_share_a_connection(serve, disk, connect_redis, free, size, taken):
    server = serve(free=None, jobs=[os.urandom(size) for _ in range(101)])
    stop_without_old_logs(server, disk)
    leave_free(disk, free * MiB)
    redis = connect_redis(server.start())
    answers = [redis("RPOP", "jobs") for _ in range(100)]
    jobs = [answer for answer in answers if not is_refused(answer)]
    assert len(jobs) == taken
    assert not jobs or redis("RPUSH", "jobs", *jobs) == 101


def test_so_they_do_for_the_batches_of_many_workers(serve, disk, connect_redis):
    server = serve(free=None, jobs=[os.urandom(2000) for _ in range(8001)])
    stop_without_old_logs(server, disk)
    leave_free(disk, 20 * MiB)
    server.start()
    answers = [connect_redis(server)("LPOP", "jobs", 500) for _ in range(16)]
    jobs = [job for answer in answers if not is_refused(answer) for job in answer]
    assert jobs
    assert connect_redis(server)("RPUSH", "jobs", *jobs) == 8001


def test_idle_workers_hold_no_other_queue_up(serve, disk, connect_redis):
    server = serve(free=None, jobs=[JOB] * 12 + [os.urandom(MiB) for _ in range(12)])
    workers = [connect_redis(server) for _ in range(12)]
    assert {len(worker("RPOP", "jobs")) for worker in workers} == {MiB}
    redis = connect_redis(server)
    leave_free(disk, 28 * MiB)
    assert [redis("RPOP", "jobs") for _ in range(12)] == [JOB] * 12


def test_other_refusals_repeat_no_job(serve, connect_redis):
    server = serve(jobs=[JOB])
    worker, redis = connect_redis(server), connect_redis(server)
    assert worker("BRPOP", "jobs", 1) == [b"jobs", JOB]
    assert_error(redis("LPUSH", "produced", os.urandom(40 * MiB)), "TRYAGAIN")
    worker.close()
    assert redis("BRPOP", "jobs", 1) == NULL_ARRAY


def test_a_worker_can_register_although_others_have_used_up_the_share(serve, connect_redis):
    server = serve()
    use_up_the_share_of_hashes(connect_redis(server))
    assert connect_redis(server)("HSET", "workers", "one", JOB) == 1


def count_lost_jobs(server, seconds_of_job, rounds):
    """Ten workers take a job each, and return it on a new connection."""

    def work(_):
        lost = 0
        with RespConnection(server.redis_address) as redis:
            for _ in range(rounds):
                job = redis("RPOP", "jobs")
                redis("BRPOP", "empty", seconds_of_job)
                if not is_error(job):
                    with RespConnection(server.redis_address) as other:
                        lost += is_error(other("LPUSH", "jobs", job))
        return lost

    with ThreadPoolExecutor(10) as pool:
        return sum(pool.map(work, range(10)))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("free", "count", "size", "seconds_of_job", "rounds"),
    [
        pytest.param(140 * MiB, 10, MiB // 2, 0.3, 15, id="the disk fills quickly under short jobs"),
        pytest.param(130 * MiB, 5, 100_000, 3, 4, id="it fills slowly under long jobs"),
        pytest.param(120 * MiB, 10, MiB // 8, 3, 3, id="it is full before the workers start"),
        pytest.param(120 * MiB, 20, 10_000, 0.5, 10, id="twenty busy producers"),
    ],
)
def test_no_returning_job_is_lost(serve, connect_redis, free, count, size, seconds_of_job, rounds):
    server = serve(free=free)
    if free > 128 * MiB:
        assert connect_redis(server)("ZREM", "schedule", JOB) == 1
    with producers(server, count, size) as answers:
        until(lambda: answers.total() >= count, 30, "the producers have begun")
        assert count_lost_jobs(server, seconds_of_job, rounds) == 0
    assert connect_redis(server)("LLEN", "jobs") == 200


KEYS = 30_000


def random_pairs(fields):
    return [word for field in fields for word in (field, os.urandom(20_000 // len(fields)))]


def delete_and_set(key):
    return [("DEL", key), ("HSET", key, "field", os.urandom(20_000))]


def change_a_field_and_add_one(key):
    return [("HSET", key, "field", os.urandom(20_000), os.urandom(4), 1)]


def remove_a_member(key):
    return [("HDEL", key, random.randrange(40)), ("HDEL", (key + 1) % KEYS, random.randrange(40))]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rewrite", "fields"),
    [(delete_and_set, ["field"]), (change_a_field_and_add_one, ["field"]), (remove_a_member, range(40))],
)
def test_other_rewrites_leave_the_room_of_jobs_and_compactions(tmp_path, start_server, connect_redis, rewrite, fields):
    with small_disk(tmp_path, 900 * 1024) as disk:
        server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
        redis = connect_redis(server)
        redis.socket.settimeout(120)
        assert redis("RPUSH", "jobs", *[JOB] * 200) == 200
        for first in range(0, KEYS, 50):
            writes = [("HSET", key, *random_pairs(fields)) for key in range(first, first + 50)]
            assert redis.pipeline(writes) == [len(fields)] * 50
        stop_without_old_logs(server, disk)  # A compaction would change the free space under the ballast.
        leave_free(disk, 125 * MiB)
        redis = connect_redis(server.start())
        assert redis("RPOP", "jobs") == JOB
        stop = threading.Event()

        def flood():
            with RespConnection(server.redis_address) as client:
                client.socket.settimeout(120)
                while not stop.is_set():
                    client.pipeline([write for key in random.sample(range(KEYS), 50) for write in rewrite(key)])

        with ThreadPoolExecutor(2) as pool:
            floods = [pool.submit(flood) for _ in range(2)]
            try:
                assert count_lost_jobs(server, 0.3, 15) == 0
            finally:
                stop.set()
        for one in floods:
            one.result()
        until(lambda: free_bytes(disk) > 40 * MiB, 60, "compactions have room")
        assert redis("BRPOP", "jobs", 30) == [b"jobs", JOB]


@pytest.mark.slow
def test_too_little_room_turns_no_data_into_old_versions(serve, disk, connect_redis):
    server = serve()
    redis = connect_redis(server)
    with paused(server, redis):
        pass
    with (disk.seen / "ballast").open("ab") as ballast:
        ballast.truncate(ballast.tell() - 36 * MiB)
    assert redis("SET", "flag", 0) == "OK"
    begun = time.monotonic()
    assert [redis("SET", "flag", 1) for _ in range(100)] == ["OK"] * 100
    assert time.monotonic() - begun < 30, "a write in the overdraft takes half a second"
