"""The locks of Store and AsyncStore."""

import asyncio
import contextlib
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from armazem import AsyncStore, Conflict, LockLost, Store
from support.commands import url_of
from support.cutting_proxy import CuttingProxy
from support.wait import SCALE, take, until

TIMEOUT = 30 * SCALE
TTL = 6 * SCALE


@pytest.fixture
def store(server):
    with Store(url_of(server), timeout=TIMEOUT) as made:
        yield made


@pytest.fixture
def proxy(server):
    with contextlib.closing(CuttingProxy(server.address)) as running:
        yield running


def test_threads_and_tasks_exclude_each_other(server, store, key):
    """Each holder adds 1 without a condition, so its token is the sum only if no other holder came between."""
    counter = f"{key}/count"
    store.put(counter, 0)

    def in_a_thread():
        with store.lock(key) as lock:
            store.put(counter, total := store.get(counter).value + 1)
            return lock.token, total

    async def in_a_task(other):
        async with other.lock(key) as lock:
            await other.put(counter, total := (await other.get_many([counter]))[counter].value + 1)
            return lock.token, total

    async def main():
        async with AsyncStore(url_of(server), timeout=TIMEOUT) as other:
            with ThreadPoolExecutor(6) as pool:
                threads = [asyncio.wrap_future(pool.submit(in_a_thread)) for _ in range(12)]
                return await asyncio.gather(*threads, *(in_a_task(other) for _ in range(12)))

    assert sorted(asyncio.run(main())) == [(number, number) for number in range(1, 25)]
    assert store.get(key) is None


def test_it_outlives_its_time_to_live_and_lost_answers(store, proxy, key):
    changes = store.watch(key)
    take(changes, 1)
    proxy.lost_answers = 1
    with Store(url_of(proxy), timeout=TIMEOUT).lock(key, ttl=TTL) as lock:
        proxy.lost_answers = 2
        assert {change.type for change in take(changes, 6)} == {"put"}  # the key, its token, and four renewals
        for wait in (0, 0.2):
            with pytest.raises(Conflict, match="Somebody else holds"):
                store.lock(key, wait=wait).acquire()
        assert (lock.held, lock.token, proxy.lost_answers) == (True, 1, 0)
    assert not lock.held and not lock.lost.is_set() and store.get(key) is None


def test_a_waiter_gets_the_lock_of_a_dead_holder_without_polling(store, key, monkeypatch):
    tries = []
    transact = store._session.transact
    monkeypatch.setattr(store._session, "transact", lambda *given: tries.append(1) or transact(*given))
    store.put(key, "a holder that has died", ttl=2)
    with store.lock(key, wait=20):
        assert len(tries) <= 3


def test_the_holder_is_told_of_a_deleted_key_and_spares_the_next(store, key):
    told = threading.Event()
    with pytest.raises(LockLost, match="deleted or changed"), store.lock(key, ttl=TTL, on_lost=told.set) as lock:
        store.put(key, "next")
        assert told.wait(TIMEOUT) and lock.lost.is_set() and not lock.held
    assert store.get(key).value == "next"


def test_release_notices_a_loss_but_hides_no_other_error(store, key):
    with pytest.raises(LockLost), store.lock(key):
        store.delete(key)
    with pytest.raises(KeyError), store.lock(key):
        store.delete(key)
        raise KeyError


def test_release_after_a_renewal_whose_answer_never_came(store, key):
    with store.lock(key):
        store.touch(key, 30)
    assert store.get(key) is None


def test_holders_give_up_when_the_server_hangs(start_server):
    server = start_server()

    async def main(blocking):
        async with AsyncStore(url_of(server)).lock("b", ttl=TTL, on_lost=asyncio.current_task().cancel) as lock:
            server.process.send_signal(signal.SIGSTOP)
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(TIMEOUT)
            assert lock.lost.is_set() and not lock.held
            until(blocking.lost.is_set, 30, "the loss")

    try:
        with pytest.raises(LockLost, match="'a'.*in time"), Store(url_of(server)).lock("a", ttl=TTL) as blocking:
            with pytest.raises(LockLost, match="'b'.*in time"):
                asyncio.run(main(blocking))
    finally:
        server.process.send_signal(signal.SIGCONT)


def test_mistakes(store, key):
    for options in ({"ttl": 0}, {"ttl": None}, {"ttl": 10**6}, {"wait": -1}, {"wait": False}):
        with pytest.raises((TypeError, ValueError), match=next(iter(options))):
            store.lock(key, **options)
    with store.lock(key) as lock, pytest.raises(RuntimeError):
        lock.acquire()
