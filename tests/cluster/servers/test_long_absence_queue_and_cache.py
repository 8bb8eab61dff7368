"""A node of RabbitMQ or Redis is away for longer than the others keep its data, and returns without an operator.

Then another node of its tier is killed, and every acknowledged write is still there.
"""

import contextlib
import os
import uuid

import pytest

from cluster import Cluster, resp
from support.client import Client
from support.wait import until

STRONG = {"Cache-Control": "no-cache"}


@pytest.fixture(scope="module")
def cluster(module_scratch):
    made = Cluster.make(module_scratch / "data", free_ports=True, apis=1, workers=1, sql="single")
    try:
        made.start("rabbitmq", "redis", "sql", "haproxy", "api", "worker")
        yield made
    finally:
        made.stop(say=lambda text: None)


@pytest.fixture
def client(cluster):
    with contextlib.closing(Client(("127.0.0.1", cluster.components["api-1"].port))) as made:
        yield made


def write(client, values, prefer="wait=30"):
    for key, value in values.items():
        answer = client.put(key, value, {"Prefer": prefer})
        assert answer.status in (200, 201, 202), repr(answer)
    return values


def new_values(count, size=16):
    return {uuid.uuid4().hex: os.urandom(size) for _ in range(count)}


def wrong(client, values, headers=STRONG):
    return [key for key, value in values.items() if client.get(key, headers, "?raw").body != value]


def owns(node, key):
    try:
        node.call("EXISTS", key)
    except resp.Refused:  # MOVED
        return False
    return True


def test_a_node_of_redis(cluster, client):
    nodes = cluster.tiers["redis"].components
    away = nodes[3]
    primary = next(node for node in nodes if str(node.port) == away.fields("INFO", "replication")["master_port"])
    values = write(client, new_values(60))
    assert wrong(client, values, {}) == []

    def state(name):
        return int(primary.fields("INFO", "everything")[name])

    # A paused node keeps its position in the primary's backlog, which a restarted one would not have.
    copies, offset = state("sync_full"), state("master_repl_offset")
    cluster.pause(away.name)
    try:
        primary.call("CLIENT", "KILL", "TYPE", "replica")  # as after repl-timeout
        values = write(client, dict.fromkeys(values, b"newer"))

        # The API's entries are not replicated, so other writes must fill the backlog.
        filler = next(f"filler-{number}" for number in range(100) if owns(primary, f"filler-{number}"))
        for _ in range(40):
            primary.call("SET", filler, "x" * 50_000)
        assert state("repl_backlog_first_byte_offset") > offset + 1
    finally:
        cluster.resume(away.name)
    until(lambda: state("sync_full") > copies and away.problem() is None, 60, "a full copy", every=0.2)

    cluster.kill(primary.name)

    def has_taken_over():
        with contextlib.suppress(OSError, resp.Refused):
            return away.fields("INFO", "replication")["role"] == "master" and away.problem() is None

    until(has_taken_over, 60, f"{away.name} to be a primary", every=0.2)
    assert wrong(client, values, {}) == []
    cluster.start("redis")


def snapshot_index(node):
    """Of the newest snapshot of the queue of writes. The log before it is gone."""
    configs = node.database.glob("*/quorum/*/*/config")
    folder = next(config.parent for config in configs if b"armazem_store-events.0" in config.read_bytes())
    return max((int(path.name.partition("_")[2], 16) for path in folder.glob("snapshots/*")), default=0)


def test_a_node_of_rabbitmq(cluster, client):
    first, other, away = cluster.tiers["rabbitmq"].nodes
    values = write(client, new_values(20))
    cluster.kill(away.name)
    before = snapshot_index(away)

    def has_dropped_its_log():
        """A queue takes a snapshot after some thousand entries, and each write makes two."""
        values.update(write(client, new_values(200)))
        return min(snapshot_index(node) for node in (first, other)) > before + 1000

    until(has_dropped_its_log, 300, "the queue to take a snapshot")
    away.launch()
    until(lambda: away.problem() is None, 180, f"{away.name} to be healthy", every=1)
    until(lambda: snapshot_index(away) > before, 120, f"{away.name} to get the snapshot", every=0.5)

    cluster.stop("worker")

    def queued():
        """While the API looks for a broker, it writes to the store instead. Such writes would prove nothing."""
        more = write(client, new_values(20), "respond-async")
        values.update(more)
        return wrong(client, more) == list(more)

    client.close()
    until(queued, 60, "writes to wait in the queue")
    cluster.kill(first.name)
    until(queued, 90, "the two other nodes to take writes")
    cluster.components["worker-1"].launch()
    until(lambda: not wrong(client, values), 120, "every write to arrive", every=1)
