"""Another program keeps a row of the database locked: a session that somebody forgot, or a long migration."""
import contextlib
import subprocess
import time

from cluster.component import program
from support.client import Client
from support.wait import until
from support.workload import ACKNOWLEDGED, Workload

LOCKED_SECONDS = 15


@contextlib.contextmanager
def locked_row(cluster, key):
    url = cluster.cluster.tiers["sql"].url()
    with subprocess.Popen([program("psql", package="postgresql-client"), "-X", "-q", "-A", "-t", url], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as session:
        session.stdin.write(f"BEGIN; SELECT 'locked' FROM armazem_records WHERE key = '{key}' FOR UPDATE;\n")
        session.stdin.flush()
        assert session.stdout.readline() == "locked\n"
        yield
        session.stdin.write("COMMIT;\n")


def test_only_the_writes_of_this_key_wait(cluster):
    client = Client(cluster.front())
    key = f"locked-{time.time_ns()}"
    assert client.put(key, b"0").status == 201
    with locked_row(cluster, key), Workload(cluster.front(), prefix=f"free-{key}") as load:
        begun = time.monotonic()
        written = 0

        def enough():
            nonlocal written
            written += 1
            assert client.put(key, b"%d" % written, {"Prefer": "respond-async"}).status == 202
            return time.monotonic() > begun + LOCKED_SECONDS
        until(enough, LOCKED_SECONDS + 30, "the time with a locked row", every=0.05)
        end = time.monotonic()
    gap = load.longest_gap("PUT", (200, 201), begun, end)
    print(f"{written} writes of the locked key, {load.statuses('PUT')} of others, at most {gap:.1f} s without one")
    assert load.violations == []
    assert set(load.statuses("PUT")) <= set(ACKNOWLEDGED)
    assert gap < 5, "others wait for a locked row only until it is known"
    until(lambda: client.get(key, {"Cache-Control": "no-cache"}, "?raw").body == b"%d" % written, 20, "the newest write to be applied")
    cluster.wait_until_drained()
