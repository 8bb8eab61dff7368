"""People test expiry and schedules by running the server under libfaketime."""

import time
from email.utils import parsedate_to_datetime

import pytest

from support.fake_clock import FakeClock, library


@pytest.mark.skipif(library() is None, reason="a wrong clock needs the Debian package libfaketime")
def test_the_server_starts_and_follows_the_faked_clock(start_server, make_client, tmp_path):
    clock = FakeClock(tmp_path / "offset")
    clock.set(minutes_ahead=120)
    server = start_server(env=clock.variables())
    date = make_client(server).get("/health/ready").header("Date")
    assert parsedate_to_datetime(date).timestamp() > time.time() + 3600
