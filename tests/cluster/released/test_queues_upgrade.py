"""The last release and today's program serve the same collections and job queues from one PostgreSQL."""

from pathlib import Path

import pytest

from compatibility import collection_sample
from compatibility.servers import Schema, armazem
from released.history import instead
from support.own_servers import await_health
from support.resp import RespConnection, encode
from support.resp_checks import REDIS_PORT, Start
from support.server import Server
from support.wait import until


@pytest.fixture
def older(last_release: Path) -> list[str]:
    """A prefix that runs the release instead of the program that follows."""
    return instead(last_release)


@pytest.fixture(params=["the release writes", "today's program writes"])
def servers(request: pytest.FixtureRequest, schema: Schema, older: list[str], start_server: Start) -> list[Server]:
    """Returns the writer and the reader. The release has created the tables."""
    both = []
    for prefix in older, []:
        armazem("migrate", "--store", schema.url, prefix=prefix)
        both.append(start_server("--store", schema.url, *REDIS_PORT, prefix=prefix))
        await_health(both[-1], "store", "ok")
    return both if request.param == "the release writes" else both[::-1]


def test_one_reads_and_changes_the_collections_of_the_other(servers: list[Server]) -> None:
    writer, reader = servers
    collection_sample.write_deep(writer)
    collection_sample.write(writer)
    assert collection_sample.observe(reader) == collection_sample.observe(writer)
    collection_sample.assert_usable(reader)
    assert collection_sample.observe(writer) == collection_sample.observe(reader)


def test_a_job_and_a_message_reach_a_client_of_the_other(servers: list[Server]) -> None:
    writer, reader = servers
    with RespConnection(writer.redis_address) as producer, RespConnection(reader.redis_address) as worker:
        worker.send(encode("BRPOP", "jobs", 0))
        with RespConnection(reader.redis_address) as observer:
            until(lambda: b"blocked_clients:1" in observer("INFO", "clients"), 30, "the worker to wait")
        assert producer("LPUSH", "jobs", "job") == 1
        assert worker.read() == [b"jobs", b"job"]
        assert worker("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
        assert isinstance(producer("PUBLISH", "news", "done"), int)
        assert worker.read() == [b"message", b"news", b"done"]
