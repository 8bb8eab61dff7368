"""CLIENT TRACKING where Redis is no model: HTTP, races, limits, API keys and several processes."""

import contextlib
import errno
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from support.api_keys import create, keys_command
from support.client import Client
from support.cutting_proxy import CuttingProxy
from support.held_port import held_port
from support.introspection import info
from support.own_servers import own_database
from support.pubsub import Sides, own_sides, read_to_the_end, subscribed
from support.resp import RespConnection, encode
from support.resp_checks import REDIS_PORT, Connect, MiB, Start, assert_error, fill, held_bytes, signed_in
from support.server import Server
from support.small_disk import small_disk
from support.tracking import CHANNEL, EVERYTHING, Tracking, names_in
from support.wait import until


@pytest.fixture(scope="module")
def sides() -> Iterator[Sides]:
    with own_sides() as made:
        yield made


def listen(target: RespConnection) -> int:
    target_id = int(target("CLIENT", "ID"))
    subscribed(target, "SUBSCRIBE", CHANNEL)
    return target_id


def test_a_pool_that_redirects_as_frappe_does(server: Server, connect_redis: Connect, client: Client, key: str) -> None:
    """On the cluster, HAProxy spreads the connections over the APIs, and a worker applies the writes."""
    target = connect_redis(server)
    target_id = listen(target)
    for number in range(4):
        reader, name = connect_redis(server), f"{key}-{number}"
        assert reader("CLIENT", "TRACKING", "ON", "redirect", target_id, "NOLOOP") == "OK"
        for change in (client.put, client.delete):
            reader("GET", name)
            assert change(name).status in (201, 204)
            until(lambda name=name: name.encode() in names_in(target.read()), 30, "the invalidation", every=0)


@pytest.mark.parametrize("options", ["", "BCAST", "NOLOOP"])
def test_a_cache_follows_a_racing_writer(sides: Sides, connect_redis: Connect, key: str, options: str) -> None:
    """Only an invalidation after the answer counts. The script is slow, so that writes overtake it."""
    slow_read = "local value = redis.call('get', ARGV[1]) for i = 1, 200000 do end return tonumber(value) or 0"
    client, writer = Tracking(connect_redis(sides.listening), *options.split()), connect_redis(sides.sending)
    with ThreadPoolExecutor(1) as pool:
        for count in range(1, 31):
            written = pool.submit(writer, "INCR", key)
            while client("EVAL_RO", slow_read, 0, key) < count:
                client.heard.clear()
                client.until(key.encode())
            assert written.result() == count


@pytest.mark.parametrize("options", [(), ("BCAST", "PREFIX", "n" * 1500)], ids=["keys", "broadcast"])
def test_a_very_long_name_invalidates_everything(
    sides: Sides, connect_redis: Connect, options: tuple[str, ...]
) -> None:
    client = Tracking(connect_redis(sides.listening), *options)
    client("GET", "n" * 2000)
    connect_redis(sides.sending)("SET", "n" * 2000, 1)
    assert set(client.until(EVERYTHING)) == {EVERYTHING}


def test_a_script_that_reads_too_many_keys_invalidates_everything(sides: Sides, connect_redis: Connect) -> None:
    client = Tracking(connect_redis(sides.listening))
    client("EVAL_RO", "for i = 1, 400 do redis.call('get', ARGV[1] .. i) end", 0, "s" * 800)
    assert client.until(EVERYTHING) == [EVERYTHING]


def test_a_target_learns_that_its_reader_has_gone(sides: Sides, connect_redis: Connect, key: str) -> None:
    target, reader = connect_redis(sides.listening), connect_redis(sides.listening)
    reader.pipeline([("CLIENT", "TRACKING", "ON", "REDIRECT", listen(target)), ("GET", key)])
    reader.close()
    assert names_in(target.read()) == [EVERYTHING]


def test_too_many_prefixes_change_nothing(redis: RespConnection) -> None:
    prefixes = [word for number in range(1000) for word in ("PREFIX", f"{number}:")]
    assert_error(redis("CLIENT", "TRACKING", "ON", "BCAST", *prefixes), "ERR", "prefixes")
    assert redis("CLIENT", "GETREDIR") == -1
    assert redis("CLIENT", "TRACKING", "ON", "BCAST", *prefixes[:800]) == "OK"
    assert_error(redis("CLIENT", "TRACKING", "ON", "BCAST", *prefixes[800:1600]), "ERR", "prefixes")


def test_the_oldest_keys_give_way_when_memory_is_used_up(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--memory-budget", "64MiB", "--value-max", "1MiB")
    client, other = Tracking(connect_redis(server)), connect_redis(server)
    names = [b"%0800d" % number for number in range(10_000)]
    for first in range(0, len(names), 100):
        client("MGET", *names[first : first + 100])
    until(lambda: 2 * MiB < held_bytes(server.address) < 4 * MiB * 7 / 8, 20, "it has made room for others")
    figures = info(other)
    client("PING")
    assert figures["tracking_clients"] == "1"
    assert client.heard == names[: -int(figures["tracking_total_items"])]
    client.connection.close()
    until(lambda: held_bytes(server.address) == 0, 20, "the memory is free")


@pytest.mark.slow
def test_a_client_that_does_not_read_is_disconnected(start_server: Start, connect_redis: Connect) -> None:
    server = start_server(*REDIS_PORT, "--memory-budget", "64MiB", "--value-max", "1MiB")
    Tracking(connect_redis(server), "BCAST")
    writer = connect_redis(server)

    def write_until_it_is_gone() -> bool:
        fill(writer, (b"%0800d" % number for number in range(300)))
        return "does not read its messages" in server.log()

    until(write_until_it_is_gone, 60, "the client is disconnected", every=0)
    until(lambda: held_bytes(server.address, "held_answer") == 0, 20, "the memory is free")


@pytest.mark.slow
def test_api_keys(start_server: Start, connect_redis: Connect, tmp_path: Path) -> None:
    file = tmp_path / "keys"
    mine, whole = create(file, "--scope=read:mine/"), create(file, "--allow", "read,write")
    server = start_server(*REDIS_PORT, "--keys", file)
    client, writer = Tracking(signed_in(connect_redis(server), mine), "BCAST"), signed_in(connect_redis(server), whole)
    fill(writer, ["theirs/a", "mine/a"])
    assert client.so_far(writer, "mine/") == [b"mine/a"]
    assert_error(writer("CLIENT", "TRACKING", "ON", "REDIRECT", client("CLIENT", "ID")), "ERR The client ID")
    keys_command("revoke", "--keys", file, mine[:16])
    assert read_to_the_end(client.connection) == b""


@pytest.mark.slow
def test_a_target_in_another_process(start_server: Start, connect_redis: Connect) -> None:
    with own_database() as database:
        port = urlsplit(database.url).port
        with contextlib.closing(CuttingProxy(("127.0.0.1", port))) as network:
            listening = start_server(
                *REDIS_PORT, "--store", database.url.replace(f":{port}/", f":{network.address[1]}/")
            )
            reading = start_server(*REDIS_PORT, "--store", database.url)
            target, reader = connect_redis(listening), connect_redis(reading)
            # Frappe does not wait for its subscription.
            reader.send(encode("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "a:", "REDIRECT", target("CLIENT", "ID")))
            subscribed(target, "SUBSCRIBE", CHANNEL)
            assert reader.read() == "OK"
            reading.kill()
            fill(connect_redis(listening), ["b:1", "a:1"])
            assert names_in(target.read()) == [b"a:1"]
        # The process is now cut off from the store, where others may write.
        assert names_in(target.read()) == [EVERYTHING]
        listening.kill()


def test_a_pool_on_sql_hears_of_its_write_before_the_answer(start_server: Start, connect_redis: Connect) -> None:
    with own_database() as database:
        server = start_server(*REDIS_PORT, "--store", database.url, "--redis-allow-flush", "--threads", "1")
        reader, writer = Tracking(connect_redis(server)), Tracking(connect_redis(server))
        late = 0
        for commands in [[("SET", "a", 1)], [("MULTI",), ("FLUSHDB",), ("EXEC",)]] * 20:
            reader("GET", "a")
            writer.pipeline(commands)
            reader("PING")
            late += not reader.heard
            reader.until(b"a", EVERYTHING)
        assert late < 10  # The wait has a limit, which a busy machine can reach.
        server.kill()


@pytest.mark.slow
def test_a_target_that_has_connected_again(start_server: Start, connect_redis: Connect) -> None:
    """Frappe's reader stays connected, and goes on naming the old id."""
    with own_database() as database:
        lost, other = (start_server(*REDIS_PORT, "--store", database.url) for _ in range(2))
        reader, writer, target = (connect_redis(other) for _ in range(3))
        assert reader("CLIENT", "TRACKING", "ON", "REDIRECT", listen(connect_redis(lost))) == "OK"
        lost.kill()
        new_id = listen(target)
        assert names_in(target.read()) == [EVERYTHING]
        fill(writer, ["a"])
        assert names_in(target.read()) == [b"a"]

        assert reader.pipeline([("CLIENT", "TRACKING", "ON", "REDIRECT", new_id), ("EXISTS", "read")]) == ["OK", 0]
        fill(writer, ["other", "read"])
        assert names_in(target.read()) == [EVERYTHING]
        assert names_in(target.read()) == [b"read"]
        other.kill()


@pytest.mark.slow
def test_an_expiry_while_no_worker_runs(start_server: Start, connect_redis: Connect) -> None:
    with own_database() as database:
        queue = f"amqp://guest:guest@127.0.0.1:{held_port()}"
        server = start_server(*REDIS_PORT, "--store", database.url, "--queue", queue)
        client = Tracking(connect_redis(server), "BCAST", "NOLOOP")
        assert client("SET", "a", 1, "PX", 500) == "OK"
        assert client.until(b"a") == [b"a"]
        server.kill()


@pytest.mark.usefixtures("owns_process")
def test_an_expiry_is_heard_on_a_disk_without_a_free_byte(
    start_server: Start, connect_redis: Connect, tmp_path: Path
) -> None:
    with small_disk(tmp_path, 200 * 1024) as disk:
        server = start_server(*REDIS_PORT, data=disk.folder / "data", prefix=disk.enter)
        tracking, other = Tracking(connect_redis(server)), connect_redis(server)
        assert other("SET", "token", "secret", "EX", 4) == "OK"
        with (disk.seen / "ballast").open("wb", buffering=0) as ballast, pytest.raises(OSError) as full:
            while True:
                ballast.write(bytes(MiB))
        assert full.value.errno == errno.ENOSPC
        while tracking("GET", "token") == b"secret":
            tracking.until(b"token", EVERYTHING)
        assert other("EXISTS", "token") == 0
