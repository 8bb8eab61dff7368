"""Counters and the console while parts of the cluster are lost."""
import threading
import time

from support import counting
from support.client import Client
from support.wait import until


def test_every_add_counts(cluster):
    key = f"adds-{time.time_ns()}"
    done = threading.Event()

    def break_and_mend():
        while not done.is_set():
            for victim in "worker-1", "api-1":
                cluster.away([victim], "stopped")
                cluster.back([victim])

    breaking = threading.Thread(target=break_and_mend)
    breaking.start()
    begun = time.monotonic()
    try:
        count = counting.add_from_all(cluster.front(), key, seconds=600)
    finally:
        done.set()
        breaking.join()
    client = Client(cluster.front())
    assert int(client.get_raw(key).body) == count
    client.close()
    print(f"{count} adds of {counting.CLIENTS} clients in {time.monotonic() - begun:.0f} s while a worker and a server were killed: all counted")


def test_the_console_names_a_killed_worker(cluster):
    client = Client(cluster.front())

    def problems():
        answer = client.request("GET", "/cluster")
        return [problem.get("process") for problem in answer.json()["problems"]] if answer.status == 200 else None

    until(lambda: problems() == [], 30, "no problem")
    cluster.away(["worker-1"], "stopped")
    begun = time.monotonic()
    until(lambda: problems() == ["worker-1"], 30, "worker-1 is named")
    seconds = time.monotonic() - begun
    cluster.back(["worker-1"])
    until(lambda: problems() == [], 30, "no problem any more")
    client.close()
    print(f"a killed worker is shown after {seconds:.1f} s")
