"""The end of a value: its event, its space, and a clock that is ahead."""

import contextlib
import json

import pytest

from support.checks import version_of
from support.transactions import delete, put, results_of, send, touch, values
from support.wait import until
from support.watching import EventStream, wait_for_a_sweep

MONTH_SECONDS = 30 * 86_400
FORTY_DAYS_AHEAD = "--test-clock-offset", "960h"
EAGER_PURGE = "--purge-interval", "100ms", "--retention", "1s"
KEYS = [f"session/{number}" for number in range(100)]


def test_every_watch_gets_the_expiry(server, client, key):
    with (
        contextlib.closing(EventStream(server.address, f"key={key}&expiries")) as asking,
        contextlib.closing(EventStream(server.address, f"key={key}")) as other,
    ):
        version = version_of(client.put(key, b"held", {"Armazem-TTL": "1"}))
        written, expired = asking.next(), asking.next()
        assert (expired.kind, expired.data["key"], expired.data["version"]) == ("expire", key, version)
        assert expired.data["expires_at"] == written.data["expires_at"]
        assert client.put(key, b"next", {"If-None-Match": "*"}).status == 201
        assert [other.next().kind, other.next().kind, asking.next().kind] == ["put", "expire", "put"]
    with contextlib.closing(EventStream(server.address, f"key={key}", {"Last-Event-ID": written.id})) as late:
        assert late.next().data == expired.data
    assert client.request("GET", "/watch?expiries=false").status == 400


def test_a_touch_moves_the_event(server, client, key):
    with contextlib.closing(EventStream(server.address, f"prefix={key}")) as watch:
        operations = put(key + "/renewed", 1, ttl=1), touch(key + "/renewed", ttl=3600), put(key + "/left", 1, ttl=1)
        results_of(send(client, operations))
        events = [watch.next() for _ in range(4)]
    assert (events[3].kind, events[3].data["key"]) == ("expire", key + "/left")
    assert values(client, key + "/renewed") == [1]


@pytest.mark.slow
@pytest.mark.parametrize("end", [lambda key: touch(key, ttl=1), delete], ids=["expired", "deleted"])
def test_an_idle_server_frees_the_space(start_server, make_client, seeded, end):
    def mebibytes():
        total = 0
        for path in server.data.glob("*.sst"):  # The log keeps values for watches, within a bound of its own.
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_size
        return total >> 20

    server = start_server()
    client = make_client(server)
    for key in KEYS[:14]:
        assert client.put(key, seeded.randbytes(1 << 20)).status == 201
    server.stop()
    client = make_client(server.restart())
    assert mebibytes() >= 14
    results_of(send(client, map(end, KEYS[:14]), atomic=True))
    until(lambda: mebibytes() < 2, 60, "the space to be free")


def logged(server, words):
    return until(lambda: next((json.loads(line) for line in server.lines if words in line), None), 30, words)


@pytest.fixture
def sessions(start_server, make_client):
    """A data directory whose values live for a month."""
    server = start_server()
    client = make_client(server)
    results_of(send(client, [put(key, 1, ttl=MONTH_SECONDS) for key in KEYS]))
    wait_for_a_sweep(server, client)
    server.stop()
    return server.data


@pytest.mark.slow
def test_a_clock_that_is_ahead_destroys_nothing(start_server, make_client, sessions):
    for _ in range(2):  # the second start must not take the first one's word
        ahead = start_server(*FORTY_DAYS_AHEAD, *EAGER_PURGE, data=sessions)
        warning = logged(ahead, "the store's clock is ahead")
        assert warning["seconds"] == pytest.approx(40 * 86_400, abs=300)
        assert values(make_client(ahead), KEYS[0]) == [None]
        wait_for_a_sweep(ahead, make_client(ahead))
        ahead.stop()
    assert values(make_client(start_server(data=sessions)), *KEYS) == [1] * len(KEYS)


@pytest.mark.slow
def test_a_clock_that_keeps_its_new_time_is_trusted(start_server, make_client, sessions):
    ahead = start_server(*FORTY_DAYS_AHEAD, "--clock-trusted-after", "1s", data=sessions)
    logged(ahead, "is trusted")
    wait_for_a_sweep(ahead, make_client(ahead))
    ahead.stop()
    back = start_server(data=sessions)
    assert values(make_client(back), *KEYS) == [None] * len(KEYS)
