"""SQL tables and queued messages of released programs, on real servers."""

import base64

import pytest

from compatibility.recorded import FIXTURES, WRITTEN_AT, assert_usable, assert_whole, clock, expected_of, fixtures
from compatibility.servers import armazem, worker
from support.wait import until

# A worker compares the age of a message with the database's clock, which no test can set.
LONGEST_RETENTION = "36500d"


@pytest.mark.parametrize("name", fixtures("dump.sql"))
def test_tables_open_whole_and_take_writes(name, schema, start_server, make_client):
    expected = expected_of(name)
    schema.load((FIXTURES / name).read_text("utf-8"))
    armazem("migrate", "--store", schema.url)
    server = start_server("--store", schema.url, *clock())
    client = make_client(server)
    assert_whole(client, expected)
    assert_usable(server, client, expected)


@pytest.mark.parametrize("name", fixtures("messages.base64"))
def test_queued_writes_are_applied(name, schema, virtual_host, start_server, make_client):
    expected = expected_of(name)
    tiers = ["--store", schema.url, "--queue", virtual_host.url]
    armazem("migrate", *tiers)
    schema.trust_time(WRITTEN_AT)
    virtual_host.publish(base64.b64decode(line) for line in (FIXTURES / name).read_text().splitlines())
    client = make_client(start_server("--store", schema.url, *clock()))
    # One lane, so that the last message is also the last one to be applied.
    with worker(*tiers, "--port", 0, "--lanes", 1, "--retention", LONGEST_RETENTION, *clock()):
        last = f"/operations/{expected['tombstones']['deleted']['version']}?key=deleted"
        until(lambda: "effect" in client.request("GET", last).json(), 60, "the last write to be applied")
    assert_whole(client, expected)
    assert virtual_host.take_all("store-events.dead") == []
