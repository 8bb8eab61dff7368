"""Writes that got a 202, beside requests that depend on what is stored."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.checks import assert_problem, version_of
from support.client import Client
from support.operations import wait_until_applied
from support.transactions import add, alone, atomically, put, results_of, touch, values

LATER = {"Prefer": "respond-async"}
PATIENT = {"Prefer": "wait=30"}


@pytest.fixture
def front(cluster):
    with contextlib.closing(Client(cluster.front())) as client:
        yield client


def test_an_edit_does_not_undo_them(cluster, front, key):
    keys = renewed, logged_out, counter = [f"{key}/{name}" for name in ("renewed", "logged out", "counter")]
    results_of(atomically(front, *(put(name, 5) for name in keys)))
    cluster.away(cluster.parts("worker"), "paused")
    answers = front.put_json(renewed, 6, LATER), front.delete(logged_out, LATER), front.put_json(counter, 100, LATER)
    assert [answer.status for answer in answers] == [202] * 3
    for edit in touch(renewed, ttl=3600), touch(logged_out, ttl=3600), *[add(counter)] * 20:
        assert alone(front, edit)["status"] == 200
    cluster.back(cluster.parts("worker"))
    for name, answer in zip(keys, answers, strict=True):
        wait_until_applied(front, answer, name)
    assert values(front, *keys) == [6, None, 100]


def test_what_cannot_wait_for_them_is_refused(cluster, front, key):
    results_of(atomically(front, put(key, 5)))
    cluster.away(cluster.parts("worker"), "paused")
    accepted = front.put_json(key, 100, LATER)
    assert accepted.status == 202
    after = {"Armazem-Min-Version": version_of(accepted)}
    results_of(atomically(front, put(key + "/newer", 1)))

    def on_own_connection(request):
        with contextlib.closing(Client(cluster.front())) as client:
            return request(client)

    requests = (
        lambda client: alone(client, add(key), after),
        lambda client: client.put(key, b"7", {"If-Match": "*", **after}),
        lambda client: atomically(client, add(key), add(key + "/newer"), headers=after),
        lambda client: client.request("DELETE", f"/store?prefix={key}"),
    )
    with ThreadPoolExecutor(len(requests)) as pool:
        edit, conditional, atomic, prefix_delete = pool.map(on_own_connection, requests)
    assert edit["problem"]["type"].endswith(":not-yet-visible")
    assert_problem(conditional, 503, "not-yet-visible")
    assert_problem(atomic, 503, "not-yet-visible")
    assert_problem(prefix_delete, 503, "store-unavailable")
    assert values(front, key, key + "/newer") == [5, 1]
    cluster.back(cluster.parts("worker"))


def test_an_edit_waits_for_the_version_that_it_names(front, key):
    for number in range(30):
        after = {"Armazem-Min-Version": version_of(front.put_json(key, 100 * number, LATER))}
        assert alone(front, add(key), after)["value"] == 100 * number + 1


def test_a_prefix_delete_comes_after_them(front, key):
    for number in range(30):
        name = f"{key}/{number}"
        accepted = front.put(name, b"v", LATER)
        assert front.request("DELETE", f"/store?prefix={key}/", PATIENT).json() == {"deleted": 1}
        wait_until_applied(front, accepted, name)
        assert values(front, name) == [None]
