"""The clock of one API's machine is wrong by an hour. Every write that got a 202 is applied, in its order."""

import contextlib
import json
import time
from email.utils import parsedate_to_datetime

import pytest

from support.checks import version_of
from support.client import Client
from support.fake_clock import FakeClock, library
from support.operations import wait_until_applied
from support.transactions import values
from support.wait import until

pytestmark = pytest.mark.skipif(library() is None, reason="a wrong clock needs the Debian package libfaketime")

LATER = {"Prefer": "respond-async"}


def minutes_ahead(client):
    """By the Date of an answer, which comes from the machine's clock."""
    shown = parsedate_to_datetime(client.request("GET", "/health/live").header("Date"))
    return round((shown.timestamp() - time.time()) / 60)


@pytest.mark.parametrize("minutes", [60, -60])
@pytest.mark.parametrize("when", ["at the start", "while it runs"])
def test_no_write_is_superseded(cluster, key, tmp_path, when, minutes):
    clock = FakeClock(tmp_path / "clock")
    clock.set(minutes if when == "at the start" else 0)
    with (
        cluster.another_api(env=clock.variables()) as api,
        contextlib.closing(Client(api.address)) as wrong,
        contextlib.closing(Client(cluster.front())) as right,
    ):
        clock.set(minutes)
        until(lambda: minutes_ahead(wrong) == minutes, 30, "the API's machine has the wrong time")
        # Until it is connected to the broker, a new API writes directly.
        until(lambda: wrong.put_json(key + "/other", 0, LATER).status == 202, 30, "the API uses the queue")
        after = {}  # orders writes that are closer together than any two clocks
        queued_by = set()
        for number, client in enumerate([right, wrong] * 3):
            accepted = client.put_json(key, number, {**LATER, **after})
            assert accepted.status in (200, 201, 202)  # A worker's reply may come before the broker's confirmation.
            if accepted.status == 202:
                queued_by.add(client)
            after = {"Armazem-Min-Version": version_of(accepted)}
            wait_until_applied(right, accepted, key)
            assert values(right, key) == [number]
        assert queued_by == {right, wrong}
        assert wrong.put_json(key, "short-lived", ttl=600).status == 200
        assert right.get(key).status == 200
        said = "this machine's clock is " + ("ahead of" if minutes > 0 else "behind")
        until(lambda: said in json.dumps(api.lines), 30, "the log names the wrong clock")
