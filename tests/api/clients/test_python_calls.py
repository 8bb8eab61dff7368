"""Counters, many keys, transactions and expiries, with Store and with AsyncStore."""

import asyncio
import contextlib
import inspect
import json
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import pytest

import armazem
from armazem import AsyncStore, Change, Store, Transaction
from support.commands import url_of
from support.cutting_proxy import CuttingProxy
from support.front_proxy import nginx_before
from support.wait import SCALE, take, until

TIMEOUT = 30 * SCALE
VERSION = "01a20aa1-2b37-7000-b98c-a39308cd9663"
VALUES = ["", "Olá\n", "1", b"", b"text", b"\xff\0", 0, 1.5, False, 2**70, {"a": [None]}]


class Awaiting:
    """An AsyncStore on a loop in another thread, with the blocking methods of a Store."""

    def __init__(self, store, loop):
        self.store, self.loop = store, loop

    def __getattr__(self, name):
        def call(*arguments, **options):
            made = getattr(self.store, name)(*arguments, **options)
            return self.iterate(made) if inspect.isasyncgen(made) else self.wait(made)

        return call

    def wait(self, awaitable):
        async def result():
            return await awaitable

        return asyncio.run_coroutine_threadsafe(result(), self.loop).result(4 * TIMEOUT)

    def iterate(self, generator):
        with contextlib.suppress(StopAsyncIteration):
            while True:
                yield self.wait(anext(generator))


@pytest.fixture(params=["blocking", "asyncio"])
def open_store(request):
    with contextlib.ExitStack() as stack:
        loop = stack.enter_context(asyncio.Runner()).get_loop()
        thread = threading.Thread(target=loop.run_forever)
        thread.start()
        stack.callback(thread.join)
        stack.callback(loop.call_soon_threadsafe, loop.stop)

        def make(url, timeout=TIMEOUT):
            if request.param == "blocking":
                return stack.enter_context(Store(url, timeout=timeout))
            return stack.enter_context(contextlib.closing(Awaiting(AsyncStore(url, timeout=timeout), loop)))

        yield make


@pytest.fixture
def store(open_store, server):
    return open_store(url_of(server))


def is_in(time, seconds):
    return abs(time - datetime.now(UTC) - timedelta(seconds=seconds)) < timedelta(minutes=1)


def answer(status, body, fields=""):
    text = json.dumps(body)
    return f"HTTP/1.1 {status} X\r\n{fields}Content-Length: {len(text)}\r\n\r\n{text}".encode()


def problem(name, detail):
    return {"type": f"urn:armazem:problem:{name}", "title": "Refused", "detail": detail}


def test_both_stores_have_the_same_methods():
    def methods(kind):
        public = (name for name in dir(kind) if not name.startswith("_"))
        return {
            name: [(p.name, p.kind, p.default) for p in inspect.signature(getattr(kind, name)).parameters.values()]
            for name in public
        }

    assert methods(Store) == methods(AsyncStore)


def test_one_key(store, key):
    for value in VALUES:
        version = store.put(key, value)
        assert (store.get(key).value, store.get(key).version) == (value, version)
    with pytest.raises(armazem.Conflict):
        store.put(key, 1, if_absent=True)
    assert (store.delete(key), store.delete(key), store.get(key)) == (True, False, None)


def test_a_busy_counter_loses_nothing(store, key):
    with ThreadPoolExecutor(20) as pool:
        assert sorted(pool.map(lambda _: store.add(key), range(200))) == list(range(1, 201))


def test_limits_and_expiry_of_a_counter(store, key):
    assert store.add(key, 2, ttl=600, max=3) == 2
    first = store.get(key).expires_at
    assert store.add(key, ttl=7200, max=3) == 3
    for amount, limit in ((1, {"max": 3}), (-4, {"min": 0})):
        with pytest.raises(armazem.OutOfRange) as refused:
            store.add(key, amount, **limit)
        assert (refused.value.value, refused.value.expires_at) == (3, first)
    for version in ("", VERSION):
        with pytest.raises(armazem.Conflict):
            store.add(key, if_version=version)
    assert is_in(first, 600) and store.get(key).value == 3
    store.put(key, "text")
    with pytest.raises(armazem.Refused, match="whole number"):
        store.add(key)


def test_touch_and_keeping_the_expiry(store, key):
    assert store.touch(key, 60) is None
    store.put(key, "a", ttl=600, keep_ttl=True)
    assert is_in(store.get(key).expires_at, 600)
    version = store.touch(key, timedelta(hours=1))
    touched = store.get(key)
    assert (touched.value, touched.version) == ("a", version) and is_in(touched.expires_at, 3600)
    store.put(key, b"b", ttl=5, keep_ttl=True)
    assert store.update(key, lambda old: old + b"c", keep_ttl=True) == b"bc"
    assert (store.get(key).value, store.get(key).expires_at) == (b"bc", touched.expires_at)
    store.update(key, lambda old: old)
    assert store.get(key).expires_at == touched.expires_at
    store.update(key, lambda old: old, ttl=600)
    assert is_in(store.get(key).expires_at, 600)
    store.update(key, lambda old: old, keep_ttl=False)
    assert store.get(key).expires_at is None
    store.touch(key, 60)
    store.touch(key, None)
    assert store.get(key).expires_at is None


def test_more_keys_than_fit_into_a_request(store, key):
    values = {f"{key}/{number:04} é": VALUES[number % len(VALUES)] for number in range(1100)}
    versions = store.put_many(values, ttl=600)
    found = store.get_many([f"{key}/absent", *values])
    assert [(name, repr(entry.value), entry.version) for name, entry in found.items()] == [
        (name, repr(value), versions[name]) for name, value in values.items()
    ]
    assert dict(store.items(f"{key}/")) == found and is_in(found[next(iter(values))].expires_at, 600)
    assert store.delete_many([*values, f"{key}/absent"]) == 1100
    assert (list(store.keys(key)), store.get_many([]), store.put_many({}), store.delete_many([])) == ([], {}, {}, 0)


def test_more_bytes_than_fit_into_a_request_or_an_answer(store, key):
    values = {f"{key}/{number}": bytes([128 + number]) * (1 << 20) for number in range(20)}
    store.put_many(values)
    assert {name: entry.value for name, entry in store.get_many(values).items()} == values
    store.delete_many(values)


@pytest.mark.parametrize("body", [b"{", b'"text"', b"null", b'"\\ud83d"'])
def test_every_way_to_read_gives_the_same(store, client, key, body):
    client.put(key, body, {"Content-Type": "application/json"})
    assert store.get(key) == store.get_many([key])[key] == dict(store.items(key))[key]


def test_a_transaction_gives_the_results_of_the_methods(store, key):
    a, b, c = (key + name for name in "abc")
    old = store.put(a, 10)
    steps = Transaction().check(a, if_version=old).check(b, if_absent=True).add(a, 5).put(b, b"\xff").get(b).get(c)
    results = store.transact(steps.touch(a, 600).delete(c).check(b, if_present=True))
    assert results == [None, None, 15, store.get(b).version, store.get(b), None, store.get(a).version, False, None]
    assert store.transact(Transaction()) == []


def test_a_failed_transaction_changes_nothing_and_names_the_operation(store, key):
    store.put(key, 10)
    for fail, error in (
        (lambda steps: steps.add(key, -11, min=0), armazem.OutOfRange),
        (lambda steps: steps.check(key, if_version=""), armazem.Conflict),
        (lambda steps: steps.touch(f"{key}/absent", 5), armazem.Conflict),
    ):
        with pytest.raises(error) as failed:
            store.transact(fail(Transaction().put(f"{key}/new", 1)))
        assert failed.value.index == 1
    assert [(name, entry.value) for name, entry in store.items(key)] == [(key, 10)]


def test_mistakes_send_nothing(store, key):
    for call in (
        lambda: store.add(key, 1.5),
        lambda: store.add(key, True),
        lambda: store.add(key, max="3"),
        lambda: store.get_many(key),
        lambda: store.delete_many(key),
        lambda: store.put_many([key]),
        lambda: store.put_many({**{f"{key}/{number}": 1 for number in range(1000)}, key: None}),
        lambda: store.put(key, 1, keep_ttl="false"),
        lambda: store.put(key, 1, if_version="a\r\nArmazem-TTL: 1"),
        lambda: store.put(key, 1, if_version=None),
        lambda: store.add(key, if_version=None),
        lambda: store.touch(key, 60, if_version=None),
        lambda: Transaction().delete(key, if_version=None),
        lambda: store.put(key, Decimal("NaN")),
        lambda: next(store.watch(key, expiries=False)),
        lambda: store.transact([]),
        lambda: Transaction().check(key, if_version=None),
    ):
        with pytest.raises((TypeError, ValueError)):
            call()
    assert list(store.keys(key)) == []


def test_a_lost_answer_counts_once(open_store, server, key):
    with contextlib.closing(CuttingProxy(server.address)) as proxy:
        distant = open_store(url_of(proxy))
        proxy.lost_answers = 2
        assert distant.add(key) == 1
        proxy.lost_answers = 2
        assert distant.transact(Transaction().add(key).add(key)) == [2, 3]
        assert (proxy.lost_answers, distant.get(key).value, len(proxy.connections)) == (0, 3, 5)


def test_an_operation_that_is_refused_for_now_is_repeated(open_store, fake_server):
    results = iter([{"status": 503, "problem": problem("overloaded", "")}, {"status": 200, "value": 7}])
    server = fake_server(lambda _: answer(200, {"results": [next(results)]}))
    assert open_store(url_of(server)).add("k") == 7
    assert server.requests[0] == server.requests[1]


@pytest.mark.parametrize(
    "call, queued",
    [
        (lambda store: store.put("k", 1), answer(202, {}, f"Armazem-Version: {VERSION}\r\n")),
        (lambda store: store.delete("k"), answer(202, {}, f"Armazem-Version: {VERSION}\r\n")),
        (lambda store: store.put_many({"k": 1}), answer(200, {"results": [{"status": 202, "version": VERSION}]})),
    ],
    ids=["put", "delete", "batch"],
)
def test_a_write_that_is_only_queued_is_no_success(open_store, fake_server, call, queued):
    server = fake_server(queued)
    with pytest.raises(armazem.Unreachable):
        call(open_store(url_of(server), timeout=0.5))
    assert len(set(server.requests)) == 1 and b"Prefer" not in server.requests[0]


def test_a_queued_write_says_that_it_is_not_applied(open_store, fake_server):
    server = fake_server(answer(202, {}, f"Armazem-Version: {VERSION}\r\n"))
    store = open_store(url_of(server))
    assert store.put_queued("k", 1) == store.delete_queued("k") == armazem.Receipt("k", VERSION, applied=False)
    assert [b"Prefer: respond-async\r\n" in request for request in server.requests] == [True, True]


def test_one_server_applies_a_queued_write_at_once(open_store, own_server, key):
    store = open_store(url_of(own_server))
    receipt = store.put_queued(key, {"a": 1}, ttl=600)
    entry = store.get(key)
    assert receipt == armazem.Receipt(key, entry.version, applied=True)
    assert entry.value == {"a": 1} and entry.expires_at
    assert store.delete_queued(key).applied and store.get(key) is None
    assert store.delete_queued(key).applied


@pytest.mark.parametrize("status", [200, 204, 302, 307])
def test_another_web_server_is_never_a_success(open_store, fake_server, server, key, status):
    page = "" if status == 204 else "<html>Back soon</html>"
    head = (
        f'HTTP/1.1 {status} X\r\nContent-Type: text/html\r\nETag: "5f-1"\r\nLocation: {url_of(server)}/store/{key}\r\n'
    )
    store = open_store(url_of(fake_server(f"{head}Content-Length: {len(page)}\r\n\r\n{page}".encode())))
    for call in (
        lambda: store.get(key),
        lambda: store.put(key, 1),
        lambda: store.delete(key),
        lambda: store.add(key),
        lambda: store.touch(key, 1),
        lambda: store.get_many([key]),
        lambda: next(store.keys()),
        lambda: next(store.members(key)),
        lambda: next(store.watch()),
    ):
        with pytest.raises(armazem.TooOld, match="does not answer like Armazém"):
            call()


def test_numbers_keep_their_value(store, client, key):
    stored = '{"balance":1.123456789012345678,"id":1234567890123456789,"huge":1E+400,"tenth":0.1,"n":%d}'
    exact = {"balance": Decimal("1.123456789012345678"), "id": 1234567890123456789, "huge": Decimal("1e400")}
    changes = store.watch(key)
    take(changes, 1)
    client.put(key, (stored % 0).encode(), {"Content-Type": "application/json"})
    found = [take(changes, 1)[0], store.get(key), store.get_many([key])[key], next(store.items(key))[1]]
    assert [one.value for one in found] == 4 * [{**exact, "tenth": 0.1, "n": 0}]
    store.update(key, lambda old: {**old, "n": 1})
    assert client.get_raw(key).body.decode() == stored % 1


def test_every_watch_has_expiries(store, key):
    changes = store.watch(key)
    assert take(changes, 1) == [Change("reset")]
    version = store.put(key, "x", ttl=1)
    put, expired = take(changes, 2)
    assert is_in(put.expires_at, 1) and expired == Change("expire", key, version, None, put.expires_at)


def test_a_watch_reads_the_values_that_events_lack(store, key):
    changes, keys = store.watch(key), store.watch(key, keys_only=True)
    assert take(changes, 1) == take(keys, 1) == [Change("reset")]
    first = store.put(key, 5000 * "a")
    assert take(changes, 1) == [Change("put", key, first, 5000 * "a")]
    assert take(keys, 1) == [Change("put", key, first)]
    # The watch falls behind: a value that is gone is left out, and no state comes twice or after a later one.
    store.put(f"{key}/gone", 5000 * "a")
    store.delete(f"{key}/gone")
    *_, last = [store.put(key, value) for value in (5000 * "b", "small", 5000 * "c")]
    end = store.put(f"{key}/end", 1)
    deleted, *rest = take(changes, 3)
    assert (deleted.type, deleted.key) == ("delete", f"{key}/gone")
    assert rest == [Change("put", key, last, 5000 * "c"), Change("put", f"{key}/end", end, 1)]


def test_closing_the_store_ends_its_watches(store, key):
    changes = store.watch(key)
    take(changes, 1)
    reader = threading.Thread(target=list, args=[changes], daemon=True)
    reader.start()
    store.close()
    reader.join(TIMEOUT)
    assert not reader.is_alive()


def test_a_watch_continues_after_a_broken_connection(open_store, store, server, key):
    with contextlib.closing(CuttingProxy(server.address)) as proxy:
        changes = open_store(url_of(proxy)).watch(key)
        take(changes, 1)
        for number in range(2):
            proxy.cut()
            store.put(key, number)
            assert take(changes, 1)[0].value == number


def test_below_a_path_of_a_proxy(open_store, server, key):
    with nginx_before(server.address) as url:
        store = open_store(url)
        changes = store.watch(key)
        take(changes, 1)
        assert store.add(key) == store.get(key).value == take(changes, 1)[0].value == 1


def test_servers_that_fail(open_store, fake_server, start_server):
    for said in (b"", None, b"no HTTP\r\n\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ncut"):
        with pytest.raises(armazem.Unreachable):
            open_store(url_of(fake_server(said)), timeout=0.3).get("k")
    with pytest.raises(armazem.Refused, match="large"):
        open_store(url_of(start_server("--value-max", "1KiB"))).put("k", bytes(32 << 20))


@pytest.mark.parametrize("state", ["waits for a change", "waits for an answer", "waits to reconnect"])
def test_another_thread_stops_a_watch(server, fake_server, key, state):
    silent = fake_server(b"" if state == "waits for an answer" else None)
    is_open = state == "waits for a change"
    watch = Store(url_of(server if is_open else silent), timeout=3600).watch(key)
    seen = []
    reader = threading.Thread(target=lambda: seen.extend(watch), daemon=True)
    reader.start()
    until(lambda: seen or silent.requests, 30, state)
    watch.close()
    reader.join(TIMEOUT)
    assert not reader.is_alive() and seen == is_open * [Change("reset")] and list(watch) == []


def test_a_cancelled_watch_closes_its_connection():
    async def main(listener):
        task = asyncio.ensure_future(anext(AsyncStore(f"http://127.0.0.1:{listener.getsockname()[1]}").watch()))
        connection, _ = await asyncio.to_thread(listener.accept)
        with connection:
            connection.settimeout(TIMEOUT)
            assert (await asyncio.to_thread(connection.recv, 9999)).startswith(b"GET /watch")
            task.cancel()
            assert await asyncio.to_thread(connection.recv, 9999) == b""

    with socket.create_server(("127.0.0.1", 0)) as listener:
        asyncio.run(main(listener))


def test_many_tasks_share_few_connections_in_each_loop(server, key):
    async def count(store):
        async def double(old):
            return 2 * old

        await asyncio.gather(*(store.add(key) for _ in range(300)))
        return await store.update(key, double)

    with contextlib.closing(CuttingProxy(server.address)) as proxy:
        store = AsyncStore(url_of(proxy), timeout=TIMEOUT)
        assert [asyncio.run(count(store)) for _ in range(2)] == [600, 1800]
        assert len(proxy.connections) <= 2 * 64
