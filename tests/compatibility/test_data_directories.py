"""Data directories and backups of released programs open whole."""

import configparser

import pytest

from compatibility.recorded import assert_usable, assert_whole, clock, expected_of, fixtures, unpack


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


def test_age_removes_nothing_from_the_change_log(start_server):
    """RocksDB may replace the options that it is given. Its OPTIONS file has those that count. With a `ttl`, it drops
    the whole log of a server that had no write for so long, and every write then fails."""
    server = start_server()
    server.stop()
    options = configparser.ConfigParser(interpolation=None)
    newest = max(server.data.glob("OPTIONS-*"))
    options.read_string("\n".join(line.strip() for line in newest.read_text().splitlines()))
    changes = options['CFOptions "changes"']
    assert (changes["ttl"], changes["periodic_compaction_seconds"]) == ("0", "0")
