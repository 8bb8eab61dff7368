"""The Python library while parts of the cluster are unavailable: no update is lost, and clients read what they wrote."""
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from armazem import Change, Store
from support.wait import SCALE, take

CLIENTS = 16


def test_updates_and_watches_go_on(cluster):
    url, timeout = "http://{}:{}".format(*cluster.front()), 60 * SCALE
    key = f"counter-{time.time_ns()}"
    changes = Store(url, timeout=timeout).watch(key)
    assert next(changes) == Change("reset")
    done = threading.Event()

    def count(_):
        with Store(url, timeout=timeout) as store:
            return [store.update(key, lambda old: (old or 0) + 1) for _ in iter(done.is_set, True)]

    with ThreadPoolExecutor(CLIENTS) as pool:
        counts = pool.map(count, range(CLIENTS))
        try:
            for victim in ("api-1", "api-2", "api-3"):
                cluster.away([victim], "stopped")
                cluster.back([victim])
        finally:
            done.set()
        seen = sorted(itertools.chain(*counts))
    assert seen == list(range(1, len(seen) + 1))
    assert [change.value for change in take(changes, len(seen), 60)] == seen
    print(f"{len(seen)} updates by {CLIENTS} clients while three API servers were killed: none lost, none doubled")


def test_a_write_waits_for_the_database(cluster):
    store = Store("http://{}:{}".format(*cluster.front()), timeout=60 * SCALE)
    key = f"queued-{time.time_ns()}"
    store.put(key, "old")
    assert store.get(key).value == "old"  # in the cache from now on
    database = cluster.parts("sql")
    cluster.away(database, "stopped")
    with ThreadPoolExecutor(1) as pool:
        write = pool.submit(store.put, key, "new")
        cluster.back(database)
        written = write.result()
    assert store.get(key).value == "new"
    assert store.update(key, lambda old: old + "er") == "newer"
    assert store.get(key).version > written
