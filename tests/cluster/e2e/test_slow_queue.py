"""A broker that answers but cannot confirm must not be taken for a dead connection."""
import uuid

from cluster import rabbitmq
from support.client import Client
from support.metrics import fetch_metrics
from support.wait import until


def test_the_connection_stays_while_the_queue_has_no_quorum(cluster):
    settings = cluster.cluster.settings
    first_broker = rabbitmq.url(settings, through=settings.ports.of("rabbitmq", 1))
    with cluster.another_api("--queue", first_broker) as server:
        client = Client(server.address)

        def write_and_count(metric):
            assert client.put(f"no-quorum-{uuid.uuid4().hex}", b"x").status == 201
            return fetch_metrics(server.address).total(metric)
        until(lambda: write_and_count("armazem_enqueuer_replies_total"), 30, "a write by the queue")
        before = write_and_count("armazem_enqueuer_unconfirmed_total")
        others = ["rabbitmq-2", "rabbitmq-3"]
        cluster.away(others, "paused")
        until(lambda: write_and_count("armazem_enqueuer_unconfirmed_total") >= before + 2, 30, "two late confirms")
        log = server.log()
        cluster.back(others)
    assert "no answer to a ping" not in log and "channel closed" not in log, log
