"""Each node of RabbitMQ returns with an empty disk while acknowledged writes wait in the queue.

ARMAZEM_DISK_ROUNDS sets how often each node does so. No worker runs until all three have lost their disks, so a write
arrives only if it was copied to the nodes that returned.
"""

import contextlib
import os
import uuid

import pytest

from cluster import Cluster
from support import disks
from support.client import Client
from support.wait import until

ROUNDS = int(os.environ.get("ARMAZEM_DISK_ROUNDS", "1"))
WRITES = 50
STRONG = {"Cache-Control": "no-cache"}


def quiet(text):
    pass


@pytest.fixture(scope="module")
def cluster(module_scratch):
    made = Cluster.make(module_scratch / "data", free_ports=True, apis=1, workers=1, sql="single")
    try:
        made.start("rabbitmq", "sql", "haproxy", "api")
        yield made
    finally:
        made.stop(say=quiet)


@pytest.fixture
def client(cluster):
    with contextlib.closing(Client(("127.0.0.1", cluster.components["api-1"].port))) as made:
        yield made


def write(client):
    """Keys whose value is their name."""
    keys = [uuid.uuid4().hex for _ in range(WRITES)]
    for key in keys:
        answer = client.put(key, key.encode(), {"Prefer": "respond-async"})
        assert answer.status in (201, 202), repr(answer)
    return keys


def missing(client, keys):
    return [key for key in keys if client.get(key, STRONG, "?raw").body != key.encode()]


def enqueue(client):
    """While the API looks for a broker, it writes to the store instead. Such writes would prove nothing."""
    return until(lambda: keys if missing(client, keys := write(client)) == keys else None, 60, "writes to be queued")


def assert_whole(cluster):
    nodes = cluster.tiers["rabbitmq"].nodes
    listed = nodes[0].control("--silent", "list_queues", "--vhost", "armazem", "name", "members")
    queues = {line.split()[0]: line for line in listed.splitlines() if line.startswith("store-events")}
    assert sorted(queues) == ["store-events.0", "store-events.dead"], listed
    assert all(node.node in members for node in nodes for members in queues.values()), listed


def assert_arrive(cluster, client, keys):
    client.close()
    cluster.start("worker")
    try:
        until(lambda: not missing(client, keys), 90, "every write to arrive", every=1)
    finally:
        cluster.stop("worker", say=quiet)


@pytest.mark.parametrize("turn", range(ROUNDS))
def test_every_write_arrives(cluster, client, turn):
    nodes = cluster.tiers["rabbitmq"].nodes
    queued, meanwhile = [], []
    for node in nodes[turn % 3 :] + nodes[: turn % 3]:
        queued += enqueue(client)
        disks.lose(node)
        meanwhile += write(client)
        client.close()
        cluster.start(node.name)
        assert_whole(cluster)
    assert missing(client, queued) == queued
    assert_arrive(cluster, client, queued + meanwhile)
    version = nodes[0].api("GET", "/overview")["rabbitmq_version"]
    print(f"RabbitMQ {version}: 3 disks lost; {len(queued)} queued writes and {len(meanwhile)} others arrived")


def test_a_node_whose_queues_have_stopped_is_noticed_and_restarted(cluster, client):
    """A full disk ends the process that writes the queues' log, and RabbitMQ does not start it again."""
    node = cluster.components["rabbitmq-2"]
    queued = enqueue(client)
    node.control("eval", "supervisor:terminate_child(ra_systems_sup, quorum_queues).")
    until(lambda: "is not running" in (node.problem() or ""), 60, "the stopped queues to be noticed", every=0.5)
    cluster.start("rabbitmq")
    assert node.problem() is None
    assert_arrive(cluster, client, queued)


@pytest.mark.parametrize("count", [1, 3])
def test_a_start_restarts_the_nodes_on_which_one_queue_has_stopped(cluster, client, count):
    """After a disk was full only briefly, the log goes on, but RabbitMQ has given up the queue's member."""
    nodes = cluster.tiers["rabbitmq"].nodes
    queued, before = enqueue(client), [node.daemon.running() for node in nodes]
    for node in nodes[:count]:
        node.control("eval", "ra:stop_server(quorum_queues, {'armazem_store-events.0', node()}).")
    cluster.start("rabbitmq")
    assert [node for node in nodes if node.daemon.running() not in before] == nodes[:count]
    assert_arrive(cluster, client, queued)


def test_the_node_that_stopped_last_is_lost_while_all_are_stopped(cluster, client):
    first = cluster.components["rabbitmq-1"]
    queued = enqueue(client)
    for name in "rabbitmq-3", "rabbitmq-2", "rabbitmq-1":
        cluster.stop(name, say=quiet)
    disks.lose(first)
    with pytest.raises(RuntimeError, match="start rabbitmq-2 and rabbitmq-3, too"):
        cluster.start(first.name)
    cluster.start("rabbitmq")
    assert_whole(cluster)
    assert_arrive(cluster, client, queued)
