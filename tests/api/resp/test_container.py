"""With default settings, the server fits its container, and refuses what does not."""

import contextlib
import os
import resource
import uuid
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from support.client import Client
from support.contained_server import contained_server, entering, memory_group
from support.http_raw import RawConnection, request_bytes
from support.resp import NULL, RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, assert_error, is_error, log_lines
from support.server import Server, run_to_exit
from support.wait import until

MEMORY_WAIT_SECONDS = 190


def fill_cache(redis: RespConnection, megabytes: int) -> None:
    batches = [[f"key:{batch}:{number}" for number in range(500)] for batch in range(megabytes)]
    for keys in batches:
        assert redis.pipeline([("SET", key, os.urandom(2_000)) for key in keys]) == ["OK"] * 500
    for keys in batches:
        assert {len(value) for value in redis.pipeline([("GET", key) for key in keys])} == {2_000}


def largest_value(redis: RespConnection) -> bytes:
    return os.urandom(int(redis("CONFIG", "GET", "proto-max-bulk-len")[1]))


@pytest.mark.slow
@pytest.mark.parametrize(("mebibytes", "keys"), [(128, 250_000), (256, 600_000), (1024, 1_400_000)])
def test_with_a_full_cache_what_cannot_fit_is_refused(connect_redis: Connect, mebibytes: int, keys: int) -> None:
    with contained_server(mebibytes) as server:
        redis = connect_redis(server)
        fill_cache(redis, min(320, mebibytes * 5 // 4))
        assert redis("SET", "mib", os.urandom(MiB)) == "OK"
        for command in [
            ("MGET", *range(keys)),
            ("DEL", "mib", *range(keys)),
            ("MGET", *["mib"] * 2_000),
            ("EVAL", "for i = 1, 1e9 do redis.call('set', 'made' .. i, 1) end", 0),
            ("EVAL", "local t = {} for i = 1, 1e9 do t[i] = redis.call('get', 'mib') .. i end", 0),
        ]:
            assert_error(redis(*command), "", "--memory-budget")
        assert (redis("EXISTS", "mib"), redis("EXISTS", "made1")) == (1, 0)


@pytest.mark.slow
@pytest.mark.parametrize(("mebibytes", "value_bytes"), [(128, MiB), (256, 4 * MiB)])
def test_many_clients_use_large_values(connect_redis: Connect, mebibytes: int, value_bytes: int) -> None:
    def work(number: int) -> None:
        with RespConnection(server.redis_address) as redis, contextlib.closing(Client(server.address)) as http:
            for _ in range(256 // mebibytes):
                assert http.put(f"put:{number}", value).status in (200, 201)
                assert redis("COPY", f"put:{number}", f"copy:{number}", "REPLACE") == 1
                assert http.request("GET", f"/store/copy:{number}?raw").status in (200, 503)
                assert redis("SET", f"put:{number}", value, "GET") == value
                assert len(redis("MGET", *(f"key:{number}:{i}" for i in range(10_000)))) == 10_000

    with contained_server(mebibytes) as server, ThreadPoolExecutor(40) as pool:
        fill_cache(connect_redis(server), mebibytes // 3)
        value = os.urandom(value_bytes)
        list(pool.map(work, range(40 * 128 // mebibytes)))


@pytest.mark.slow
@pytest.mark.parametrize("mebibytes", [128, 256])
def test_ten_workers_pop_the_largest_jobs(connect_redis: Connect, mebibytes: int) -> None:
    def work(redis: RespConnection) -> None:
        for _ in range(3):
            popped = redis("BRPOP", "jobs", 0)
            assert isinstance(popped, list), popped
            assert popped[1] == job

    with contained_server(mebibytes) as server, ThreadPoolExecutor(10) as pool:
        producer = connect_redis(server)
        job = largest_value(producer)
        assert [producer("LPUSH", "jobs", job) for _ in range(30)] == list(range(1, 31))
        list(pool.map(work, [connect_redis(server) for _ in range(10)]))


@pytest.mark.slow
@pytest.mark.parametrize("subscribes", [False, True])
def test_idle_connections_keep_no_large_buffers(connect_redis: Connect, subscribes: bool) -> None:
    value = os.urandom(60_000)
    with contained_server(128) as server:
        first = connect_redis(server)
        fill_cache(first, 20)
        assert first("SET", "value", value) == "OK"
        for number in range(900):
            redis = connect_redis(server)
            if subscribes:
                assert redis("SUBSCRIBE", number)[2] == 1
                assert [(first("PUBLISH", number, value), redis.read()[2]) for _ in range(3)] == [(1, value)] * 3
            else:
                assert [redis("GET", "value") for _ in range(3)] == [value] * 3


@pytest.fixture
def many_files() -> None:
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if files < 12_000:
        pytest.skip("it needs 12,000 open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))


@pytest.mark.slow
@pytest.mark.usefixtures("many_files")
def test_thousands_of_connections_are_busy_at_once(connect_redis: Connect) -> None:
    value = os.urandom(10_000)
    with contained_server(128) as server:
        first = connect_redis(server)
        fill_cache(first, 40)
        links = [connect_redis(server) for _ in range(3_000)]
        for _ in range(3):
            for number, redis in enumerate(links):
                redis.socket.settimeout(MEMORY_WAIT_SECONDS)
                redis.send(encode("SET", number % 200, value))
            assert {redis.read() for redis in links} == {"OK"}
        for redis in links:
            assert len(redis.pipeline([("GET", "key:0:0")] * 30 + [("HGET", "none", "field")])) == 31
        assert {redis("SUBSCRIBE", "all")[2] for redis in links} == {1}
        assert first.pipeline([("PUBLISH", "all", value)] * 3) == [3_000] * 3
        assert {redis.read()[2] for redis in links for _ in range(3)} == {value}
        for _ in range(8):  # Nobody reads these, so subscribers are closed.
            assert first("PUBLISH", "all", bytes(50_000)) <= 3_000


@pytest.mark.slow
@pytest.mark.usefixtures("many_files")
def test_connections_that_do_not_fit_are_refused(connect_redis: Connect) -> None:
    def work(redis: RespConnection) -> None:
        redis.socket.settimeout(MEMORY_WAIT_SECONDS)
        for _ in range(3):
            answer = redis("SET", id(redis), value)
            assert answer == "OK" or is_error(answer, "OOM")

    value = os.urandom(3_000_000)
    with contained_server(128) as server, ThreadPoolExecutor(20) as pool:
        links = [connect_redis(server)]
        fill_cache(links[0], 40)
        while (answer := links[-1]("GET", "key:0:0")) and not is_error(answer):
            links.append(connect_redis(server))
        assert_error(answer, "ERR max number of clients reached")
        assert len(links) > 3_500
        assert "no room for more connections" in server.log()
        list(pool.map(work, links[:20]))
        assert {redis("SET", "small", "value") for redis in links[:-1:20]} == {"OK"}
        for redis in links[1_000:]:
            redis.close()
        until(lambda: connect_redis(server)("PING") == "PONG", 30, "it accepts connections again")
        assert links[0]("SET", "large", value) == "OK"


@pytest.mark.slow
def test_a_large_write_does_not_wait_for_memory_that_nobody_will_free(connect_redis: Connect) -> None:
    with contained_server(128) as server:
        redis = connect_redis(server)
        fill_cache(redis, 40)
        for first in range(0, 60_000, 1_000):
            redis.send(encode("SUBSCRIBE", *range(first, first + 1_000)))
            assert [redis.read()[2] for _ in range(1_000)][-1] == first + 1_000
        assert connect_redis(server)("SET", "large", os.urandom(3_000_000)) == "OK"


@pytest.mark.slow
def test_many_connections_work_beside_long_pipelines(connect_redis: Connect) -> None:
    key, value, count = "k" * 200, os.urandom(2_500), 40_000

    def read(redis: RespConnection) -> int:
        redis.socket.settimeout(120)
        redis.send(encode("GET", key) * count)
        return sum(redis.read() == value for _ in range(count))

    with contained_server(128) as server, ThreadPoolExecutor(3) as pool:
        links = [connect_redis(server) for _ in range(900)]
        fill_cache(links[0], 60)
        assert links[0]("MSET", key, value, "large", bytes(60_000)) == "OK"
        pipelines = [pool.submit(read, redis) for redis in links[:3]]
        while not all(pipeline.done() for pipeline in pipelines):
            assert {redis.pipeline([("GET", "large"), ("SET", "small", value)])[1] for redis in links[3:]} == {"OK"}
        assert [pipeline.result() for pipeline in pipelines] == [count] * 3


@pytest.mark.slow
@pytest.mark.parametrize(("mebibytes", "keys"), [(128, 30_000), (256, 100_000), (1024, 600_000)])
def test_commands_with_many_keys_fit(connect_redis: Connect, mebibytes: int, keys: int) -> None:
    with contained_server(mebibytes) as server:
        redis = connect_redis(server)
        fill_cache(redis, min(60, mebibytes // 4))
        assert redis("MGET", *range(keys)).count(NULL) == keys
        assert redis("DEL", *range(keys)) == 0


def test_monitors_that_do_not_read_are_closed_in_time(connect_redis: Connect) -> None:
    with contained_server(128) as server:
        assert [connect_redis(server)("MONITOR") for _ in range(8)] == ["OK"] * 8
        redis = connect_redis(server)
        for _ in range(30):
            assert redis.pipeline([("EXISTS", "k" * 900)] * 1_000) == [0] * 1_000


@pytest.mark.parametrize(("mebibytes", "warns"), [(100, True), (128, False)])
def test_it_warns_below_its_minimum(mebibytes: int, warns: bool) -> None:
    with contained_server(mebibytes) as server:
        assert ("too little memory" in server.log()) == warns


def test_the_name_of_a_group_may_have_colons() -> None:
    with memory_group(1024) as parent, contextlib.ExitStack() as stack:
        group = parent / "a.slice:cri-containerd:b"
        group.mkdir()
        stack.callback(group.rmdir)
        _, table = run_to_exit("settings", "--memory", prefix=entering(group))
    assert f" {256 * MiB}  blocks" in table and f" {512 * MiB}  requests" in table, table


def test_the_threads_follow_the_cpu_quota() -> None:
    lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    own = next((path for _, controllers, path in lines if "cpu" in controllers.split(",")), "")
    group = Path(f"/sys/fs/cgroup/cpu{own}", f"armazem-test-{uuid.uuid4().hex}")
    with contextlib.ExitStack() as stack:
        try:
            group.mkdir()
            stack.callback(group.rmdir)
            (group / "cpu.cfs_quota_us").write_text("80000")
        except OSError as reason:
            pytest.skip(f"no cgroup of version 1 can be made: {reason}")
        server = stack.enter_context(contextlib.closing(Server(prefix=entering(group)))).start()
        assert log_lines(server, msg="listening")[0]["threads"] == 1


@pytest.mark.slow
def test_the_default_budget_takes_what_released_programs_send(connect_redis: Connect) -> None:
    with contained_server(128) as server:
        assert connect_redis(server)("SET", "large", b"v" * 8 * MiB) == "OK"
    with contained_server(256) as server:
        redis = connect_redis(server)
        for first in range(0, 120_000, 1000):
            assert redis("MSET", *(word for key in range(first, first + 1000) for word in (key, 1))) == "OK"
        assert redis("DEL", *range(120_000)) == 120_000


@pytest.mark.slow
def test_reads_beyond_the_cache_need_no_setting(connect_redis: Connect) -> None:
    with contained_server(256) as server:
        fill_cache(connect_redis(server), 320)


def transaction(redis: RespConnection, values: list[bytes]) -> object:
    return redis.pipeline([("MULTI",), *(("SET", *pair) for pair in enumerate(values)), ("EXEC",)])[-1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("value_bytes", "fitting", "too_many"), [(100, 45_000, 100_000), (4_000, 2_500, 7_000), (100_000, 180, 350)]
)
def test_a_transaction_is_served_if_the_container_holds_it(
    connect_redis: Connect, value_bytes: int, fitting: int, too_many: int
) -> None:
    with contained_server(128) as server:
        redis = connect_redis(server)
        fill_cache(redis, 40)
        values = [os.urandom(value_bytes) for _ in range(too_many)]
        assert_error(transaction(redis, values), "EXECABORT", "--memory-budget", "container")
        assert redis("EXISTS", 0) == 0
        assert transaction(redis, values[:fitting]) == ["OK"] * fitting


@pytest.mark.slow
def test_large_commands_beside_many_clients(connect_redis: Connect) -> None:
    def use_values(redis: RespConnection) -> None:
        for _ in range(4):
            assert redis.pipeline([("SET", id(redis), value), ("GET", id(redis))]) == ["OK", value]

    value = os.urandom(MiB)
    script = "for i = 1, 50000 do redis.call('hset', KEYS[1], i, ARGV[1]) end return redis.call('hlen', KEYS[1])"
    with contained_server(192) as server, ThreadPoolExecutor(54) as pool:
        first = connect_redis(server)
        for _ in range(20):
            assert not is_error(first("RPUSH", "list", *(os.urandom(1_000) for _ in range(1_000))))
        fill_cache(first, 60)
        clients = [pool.submit(use_values, connect_redis(server)) for _ in range(50)]
        fields = pool.submit(first, "EVAL", script, 1, "hash", bytes(100))
        ranges = [pool.submit(connect_redis(server), "LRANGE", "list", 0, -1) for _ in range(3)]
        for client in clients:
            client.result()
        assert fields.result() == 50_000
        for elements in ranges:
            assert not is_error(elements.result()) and len(elements.result()) == 20_000


@pytest.mark.slow
@pytest.mark.parametrize("mebibytes", [128, 256])
@pytest.mark.parametrize(("clients", "value_bytes"), [(20, 8_000_000), (40, 4_000_000)])
def test_large_uploads_wait_for_each_other(
    connect_redis: Connect, mebibytes: int, clients: int, value_bytes: int
) -> None:
    def upload(number: int) -> list[int]:
        with RawConnection(server.address, timeout=MEMORY_WAIT_SECONDS) as http:
            targets = (f"/store/put:{number}:{turn}" for turn in range(2))
            return [http.exchange(request_bytes("PUT", target, body=value)).status for target in targets]

    value = os.urandom(value_bytes)
    with contained_server(mebibytes) as server, ThreadPoolExecutor(clients) as pool:
        fill_cache(connect_redis(server), mebibytes // 3)
        assert list(pool.map(upload, range(clients))) == [[201, 201]] * clients


def test_subscriptions_may_have_what_is_free(connect_redis: Connect) -> None:
    with contained_server(128) as server:
        redis = connect_redis(server)
        for first in range(0, 60_000, 1_000):
            redis.send(encode("SUBSCRIBE", *range(first, first + 1_000)))
            assert [redis.read()[2] for _ in range(1_000)][-1] == first + 1_000
        assert connect_redis(server)("SET", "mib", bytes(MiB)) == "OK"


def queued_in_sockets(port: int) -> int:
    """Returns the bytes that wait in the kernel at the server's side. A cgroup of version 2 is charged for them."""
    rows = (line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:])
    return sum(int(queue, 16) for row in rows if int(row[1][-4:], 16) == port for queue in row[4].split(":"))


@pytest.mark.slow
def test_socket_buffers_fit_beside_the_server(connect_redis: Connect) -> None:
    def work(redis: RespConnection) -> None:
        for _ in range(3):
            assert redis.pipeline([("SET", id(redis), value), ("GET", id(redis))]) == ["OK", value]

    value = os.urandom(1_000_000)
    with contained_server(128) as server, ThreadPoolExecutor(150) as pool:
        fill_cache(connect_redis(server), 40)
        clients = [pool.submit(work, connect_redis(server)) for _ in range(150)]
        while wait(clients, timeout=0.05).not_done:
            assert queued_in_sockets(server.redis_address[1]) < 24 * MiB
        for client in clients:
            client.result()


@pytest.mark.slow
@pytest.mark.parametrize("ulimit", ["--as", "--data"])
def test_the_addresses_of_a_ulimit_do_not_count_for_the_container(connect_redis: Connect, ulimit: str) -> None:
    with memory_group(256) as group:
        prefix = [*entering(group), "prlimit", f"{ulimit}={16 << 30}"]
        with contextlib.closing(Server(*REDIS_PORT, prefix=prefix)) as server:
            redis = connect_redis(server.start())
            fill_cache(redis, 40)
            assert [redis("SET", number, os.urandom(8 * MiB)) for number in range(8)] == ["OK"] * 8


@pytest.mark.slow
@pytest.mark.parametrize("command", ["SET", "SETBIT"])
def test_large_writes_wait_while_the_store_catches_up(connect_redis: Connect, command: str) -> None:
    arguments, answer = ((bytes(7_500_000),), "OK") if command == "SET" else ((60_000_000, 1), 0)
    with contained_server(128) as server:
        redis = connect_redis(server)
        redis.socket.settimeout(MEMORY_WAIT_SECONDS)
        fill_cache(redis, 32)
        assert redis.pipeline([(command, number, *arguments) for number in range(40)]) == [answer] * 40


@pytest.mark.slow
@pytest.mark.parametrize(("mebibytes", "command"), [(128, "COPY"), (256, "SETBIT")])
def test_so_do_those_of_several_clients_with_small_requests(
    connect_redis: Connect, mebibytes: int, command: str
) -> None:
    def write(client: int) -> None:
        with RespConnection(server.redis_address) as redis:
            redis.socket.settimeout(MEMORY_WAIT_SECONDS)
            for key in range(client, 160, 4):
                assert redis(command, *((key, 60_000_000, 1) if command == "SETBIT" else ("first", key))) in (0, 1)

    with contained_server(mebibytes) as server, ThreadPoolExecutor(4) as pool:
        assert connect_redis(server)("SET", "first", bytes(4_000_000)) == "OK"
        list(pool.map(write, range(4)))


@pytest.mark.slow
def test_reads_that_fit_alone_wait_for_each_other(connect_redis: Connect) -> None:
    with contained_server(128) as server, ThreadPoolExecutor(3) as pool:
        readers = [connect_redis(server) for _ in range(3)]
        for first in range(0, 250_000, 10_000):
            fields = (word for field in range(first, first + 10_000) for word in (field, "v" * 50))
            assert readers[0]("HSET", "hash", *fields) == 10_000
        for _ in range(3):
            for answer in pool.map(lambda redis: redis("HGETALL", "hash"), readers):
                assert not is_error(answer) and len(answer) == 500_000


@pytest.mark.slow
def test_a_listing_of_keys_ends_before_the_memory_does(connect_redis: Connect) -> None:
    with contained_server(128) as server:
        redis = connect_redis(server)
        for first in range(0, 200_000, 1_000):
            assert redis("MSET", *(word for key in range(first, first + 1_000) for word in (f"{key:0310d}", 1))) == "OK"
        assert_error(redis("KEYS", "*"), "ERR", "--memory-budget")
        assert_error(redis("EVAL", "return #redis.call('KEYS', '*')", 0), "ERR", "--memory-budget")
        for cursor, names in (
            redis("SCAN", 0, "COUNT", 10**7),
            redis("EVAL", "return redis.call('SCAN', 0, 'COUNT', 1e7)", 0),
        ):
            assert cursor != b"0" and names
        assert redis.pipeline([("MULTI",), ("DBSIZE",), ("EXEC",)])[-1] == [200_000]


@pytest.mark.slow
@pytest.mark.parametrize("clients", [2, 12])
def test_so_do_those_of_several_clients(connect_redis: Connect, clients: int) -> None:
    with contained_server(128) as server, ThreadPoolExecutor(clients) as pool:
        links = [connect_redis(server) for _ in range(clients)]
        for first in range(0, 100_000, 500):
            pairs = (word for key in range(first, first + 500) for word in (f"{key:0700d}", 1))
            assert links[0]("MSET", *pairs) == "OK"
        for _ in range(3):
            for cursor, names in pool.map(lambda redis: redis("SCAN", 0, "COUNT", 10**6), links):
                assert cursor != b"0" and names == [b"%0700d" % key for key in range(len(names))]
