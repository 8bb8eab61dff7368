"""A write that gets a 202 never loses to one that was answered before it began, and no client moves a clock."""

import contextlib
import json
import time

import pytest

from support.checks import version_ahead, version_of
from support.client import Client
from support.fake_clock import FakeClock, library
from support.operations import wait_until_applied
from support.transactions import values
from support.wait import until

LATER = {"Prefer": "respond-async"}
ROUNDS = 10


@contextlib.contextmanager
def two_apis(cluster, key, env=None):
    """It yields a client of a new API with this environment, and one of an API of the cluster."""
    with (
        cluster.another_api(env=env) as api,
        contextlib.closing(Client(api.address)) as first,
        contextlib.closing(Client(cluster.api(1))) as second,
    ):
        until(lambda: first.put_json(key + "/other", 0, LATER).status == 202, 30, "the new API to use the queue")
        yield first, second


def assert_the_second_write_wins(first, second, key, headers):
    earlier = first.put_json(key, "earlier", headers)
    later = second.put_json(key, "later", LATER)
    assert {earlier.status, later.status} <= {200, 201, 202}
    assert version_of(later) > version_of(earlier)
    if later.status == 202:
        wait_until_applied(second, later, key)
    assert values(second, key) == ["later"]


@pytest.mark.skipif(library() is None, reason="a wrong clock needs the Debian package libfaketime")
@pytest.mark.parametrize("seconds", [0.9, -0.9])
def test_a_clock_that_is_wrong_by_less_than_a_second(cluster, key, tmp_path, seconds):
    clock = FakeClock(tmp_path / "clock")
    clock.set(seconds / 60)
    with two_apis(cluster, key, clock.variables()) as (wrong, right):
        ahead, behind = (wrong, right) if seconds > 0 else (right, wrong)
        for number in range(ROUNDS):
            assert_the_second_write_wins(ahead, behind, f"{key}/{number}", LATER if number % 2 else {})


def test_a_token_from_the_future_moves_no_clock(cluster, key):
    with two_apis(cluster, key) as (first, second):
        for number in range(ROUNDS):
            condition = {"If-Match": f'"{version_ahead(0.45)}"'}
            assert first.put_json(key + "/other", 0, condition).status == 412
            assert_the_second_write_wins(first, second, f"{key}/{number}", {})


def test_the_writes_of_a_batch_are_older_than_a_later_write(cluster, key):
    operations = [{"op": "put", "key": key, "value": number} for number in range(20)]
    body = json.dumps({"operations": operations}).encode()
    with two_apis(cluster, key) as (first, second):
        results = first.request("POST", "/batch", {"Content-Type": "application/json", **LATER}, body).json()["results"]
        versions = [result["version"] for result in results] + [version_of(second.put_json(key, "later", LATER))]
        assert versions == sorted(set(versions))


def test_a_write_waits_for_its_token(cluster, key):
    with two_apis(cluster, key) as (first, second):
        token, due = version_ahead(0.45), time.monotonic() + 0.4
        assert version_of(first.put_json(key, 0, {"Armazem-Min-Version": token})) > token
        assert time.monotonic() > due
        assert_the_second_write_wins(first, second, key, {"Armazem-Min-Version": version_ahead(0.45)})
