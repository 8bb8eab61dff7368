"""Data directories and backups of released programs open whole."""

import contextlib

import pytest

from compatibility.recorded import assert_usable, assert_whole, clock, expected_of, fixtures, unpack
from compatibility.sample import transact
from support.wait import until
from support.watching import EventStream, wait_for_a_sweep


@pytest.mark.parametrize("name", fixtures("*.tar.gz"))
def test_it_opens_whole_and_takes_writes(name, start_server, make_client, tmp_path):
    expected = expected_of(name)
    server = start_server(*clock(), data=unpack(name, tmp_path / "data"))
    client = make_client(server)
    assert_whole(client, expected)
    expected = assert_usable(server, client, expected)
    server.kill()  # what the first start has converted must be durable
    assert_whole(make_client(server.restart()), expected)


@pytest.mark.parametrize("name", fixtures("data-stopped.tar.gz"))
def test_a_time_to_live_ends_when_it_was_promised(name, start_server, make_client, tmp_path):
    server = start_server(*clock(hours=30 * 24 + 1), data=unpack(name, tmp_path / "data"))
    client = make_client(server)
    assert (client.get("expires in a month").status, client.get("text").status) == (404, 200)


@pytest.mark.parametrize("name", fixtures("data-stopped.tar.gz"))
def test_a_time_to_live_ends_with_an_event(name, start_server, make_client, tmp_path):
    server = start_server(*clock(), data=unpack(name, tmp_path / "data"))
    with contextlib.closing(EventStream(server.address)) as watch:
        wait_for_a_sweep(server, make_client(server))
    server.stop()
    later = start_server(*clock(hours=30 * 24 + 1), data=server.data)
    query = "key=expires%20in%20a%20month&expiries"
    with contextlib.closing(EventStream(later.address, query, {"Last-Event-ID": watch.last_id})) as watch:
        assert watch.next().kind == "expire"


@pytest.mark.parametrize("name", [name for name in fixtures("*.tar.gz") if "transactions" in expected_of(name)])
def test_receipts_give_their_answers(name, start_server, make_client, tmp_path):
    client = make_client(start_server(*clock(hours=1 / 60), data=unpack(name, tmp_path / "data")))
    for before in expected_of(name)["transactions"]:
        assert transact(client, before) == before["results"]


@pytest.mark.parametrize("name", fixtures("data-stopped.tar.gz"))
def test_an_old_tombstone_does_not_hide_a_new_one(name, start_server, make_client, tmp_path):
    """Before format 5, tombstones lay among the records, which are read first."""
    server = start_server(*clock(), data=unpack(name, tmp_path / "data"))
    assert make_client(server).delete("deleted", {"Idempotency-Key": "again"}).status == 404
    server.kill()
    client = make_client(server.restart())
    assert client.put("deleted", b"new").status == 201
    assert client.delete("deleted", {"Idempotency-Key": "again"}).status == 404
    assert client.get_raw("deleted").body == b"new"


@pytest.mark.parametrize("name", fixtures("data-stopped.tar.gz"))
def test_an_old_tombstone_is_purged(name, start_server, make_client, tmp_path):
    eager = "--purge-interval", "100ms", "--clock-trusted-after", "0s"
    client = make_client(start_server(*clock(hours=25), *eager, data=unpack(name, tmp_path / "data")))
    operation = f"/operations/{expected_of(name)['tombstones']['deleted']['version']}?key=deleted"
    until(lambda: "effect" not in client.request("GET", operation).json(), 30, "the delete is forgotten")
    assert (client.get("deleted").status, client.get("text").status) == (404, 200)
