"""Writes that depend on what is stored: add, touch, and a put that keeps its expiry."""

import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.checks import version_of
from support.commands import finish, start
from support.transactions import add, alone, once, put, results_of, send, touch, values
from support.wait import SLOW, until


def test_the_ttl_of_an_add_counts_when_it_creates_the_key(client, key):
    first = alone(client, add(key, ttl=100))
    assert alone(client, add(key, ttl=5000))["expires_at"] == first["expires_at"]
    assert client.get(key).header("Armazem-Expires") == first["expires_at"]
    client.put(key, b"5")
    assert "expires_at" not in alone(client, add(key, ttl=100))


@pytest.mark.slow
def test_a_rate_limiter_begins_each_window_anew(client, key):
    results = []

    def third_window():
        results.append(alone(client, add(key, ttl=1, max=3)))
        return sum(result["status"] == 201 for result in results) == 3

    until(third_window, 30, "three windows", every=0.001)
    for before, result in zip(results, results[1:], strict=False):
        expected = {201: 1, 200: before["value"] + 1, 409: 3}
        assert result["value"] == expected[result["status"]] <= 3 and "expires_at" in result, (before, result)


@pytest.mark.parametrize(
    ("amount", "bound", "status", "value"),
    [(-5, {"min": 0}, 200, 0), (-6, {"min": 0}, 409, 5), (2, {"max": 7}, 200, 7), (3, {"max": 7}, 409, 5)],
)
def test_bounds(client, key, amount, bound, status, value):
    client.put_json(key, 5)
    result = alone(client, add(key, amount, **bound))
    assert (result["status"], result["value"], values(client, key)) == (status, value, [value])
    assert status == 200 or result["problem"]["type"].endswith(":out-of-range")


def test_an_add_with_a_condition(client, key):
    version = version_of(client.put_json(key, 5))
    assert [alone(client, add(key, if_match=version))["status"] for _ in range(2)] == [200, 412]


def test_a_put_can_keep_the_expiry(client, key):
    expiry = alone(client, put(key, "first", ttl=100, keep_ttl=True))["expires_at"]
    assert alone(client, put(key, "second", ttl=5000, keep_ttl=True))["expires_at"] == expiry
    read = client.get(key)
    assert (read.json()["value"], read.header("Armazem-Expires")) == ("second", expiry)
    alone(client, put(key, "third", keep_ttl=False), {"Prefer": "wait=30"})
    assert client.get(key).header("Armazem-Expires") is None


def test_a_repeated_batch_of_a_thousand_adds_counts_once(client, key):
    headers = once()
    first = results_of(send(client, [add(key)] * 1000, headers))
    assert [result["value"] for result in first] == list(range(1, 1001))
    assert results_of(send(client, [add(key)] * 1000, headers)) == first
    assert values(client, key) == [1000]


def test_the_same_add_from_many_clients_at_once_counts_once(server, make_client, key):
    clients = [make_client(server) for _ in range(8)]
    with ThreadPoolExecutor(len(clients)) as pool:
        for count in range(1, 11):
            results = pool.map(alone, clients, [add(key)] * len(clients), [once()] * len(clients))
            assert {result["value"] for result in results} == {count}


def test_a_receipt_survives_a_crash(start_server, make_client, key):
    server, headers = start_server(), once()
    first = alone(make_client(server), add(key), headers)
    results_of(send(make_client(server), [add(key)] * 20))
    server.kill()
    assert alone(make_client(server.restart()), add(key), headers) == first


@pytest.mark.slow
@pytest.mark.skipif(SLOW, reason="ARMAZEM_SLOW=1: sanitizers need memory of their own")
def test_touches_of_large_values_stay_within_the_memory_limit(start_server, make_client):
    settings = {"ARMAZEM_BLOCK_CACHE": "64MiB", "ARMAZEM_MAX_CONNECTIONS": "1024"}
    limit = int(finish(start("settings", "--memory", env=settings)).out.splitlines()[-1].split()[0])
    server = start_server("--store-timeout", "4s", env=settings)
    clients = [make_client(server) for _ in range(100)]
    keys = [f"large/{number}" for number in range(16)]
    for key in keys:
        assert clients[0].put(key, b"x" * (1 << 20)).status == 201
    with ThreadPoolExecutor(len(clients)) as pool:
        answers = list(pool.map(lambda client: send(client, [touch(key, ttl=3600) for key in keys]), clients))
    # They may have to write 1.6 GB, and not every disk does that in time.
    assert {result["status"] for answer in answers for result in results_of(answer)} - {503, 504} == {200}
    peak = int(re.search(r"VmHWM:\s+(\d+) kB", Path(f"/proc/{server.pid}/status").read_text())[1]) * 1024
    print(f"peak {peak >> 20} MiB of {limit >> 20} MiB")
    assert peak < limit
