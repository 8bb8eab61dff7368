"""PostgreSQL with synchronous replication: an acknowledged write is on the standby, too, whatever cut its commit short."""
import json
import threading
import time

import pytest

from cluster import Cluster
from support.checks import assert_problem
from support.client import Client
from support.wait import until

WAITS = "FROM pg_stat_activity WHERE usename = 'armazem' AND wait_event = 'SyncRep'"


@pytest.fixture(scope="module")
def postgres(module_scratch):
    made = Cluster.make(module_scratch / "data", free_ports=True, sql="single")
    try:
        made.start("postgres")
        yield made.tiers["sql"]
    finally:
        made.stop(say=lambda text: None)


@pytest.fixture
def sql(postgres):
    """Runs statements as the operator; there is no standby that must have every commit at the end."""

    def run(*statements):
        return [postgres.components[0].sql(statement).strip() for statement in statements][-1]

    yield run
    wait_for_standbys(run, "")
    run("ALTER ROLE armazem RESET client_min_messages")


def wait_for_standbys(sql, names):
    sql(f"ALTER SYSTEM SET synchronous_standby_names = '{names}'", "SELECT pg_reload_conf()")
    until(lambda: sql("SHOW synchronous_standby_names") == names, 10, "the setting to be in force")


@pytest.mark.parametrize("messages", ["notice", "error"])
@pytest.mark.parametrize("cut", ["pg_terminate_backend", "pg_cancel_backend"])
def test_a_commit_that_no_standby_has_is_not_acknowledged(postgres, sql, start_server, cut, messages):
    """PostgreSQL keeps such a transaction. The attempt after it finds the write in its place and must not trust that."""
    sql(f"ALTER ROLE armazem SET client_min_messages = {messages}")
    key = f"{cut}-{messages}"
    server = start_server("--store", postgres.url(), "--store-timeout", "4s")
    client = Client(server.address)
    until(lambda: client.put("warm", b"up").status in (200, 201), 20, "a first write")
    wait_for_standbys(sql, "none")
    answers = []
    write = threading.Thread(target=lambda: answers.append(client.put(key, b"x", {"Idempotency-Key": key})))
    write.start()
    until(lambda: sql(f"SELECT count(*) {WAITS}") != "0", 10, "the commit to wait for the standby")
    sql(f"SELECT {cut}(pid) {WAITS}")
    write.join()
    assert_problem(answers[0], 504, "outcome-unknown")
    wait_for_standbys(sql, "")
    assert client.put(key, b"x", {"Idempotency-Key": key}).status == 201
    client.close()


def test_a_write_that_came_too_late_rests_on_a_commit_that_a_standby_has(postgres, sql, start_server):
    """Its message is acknowledged because a newer write has replaced it. So that one must be safe."""
    server = start_server("--store", postgres.url(), "--store-timeout", "4s")
    client = Client(server.address)
    until(lambda: client.put("warm", b"up").status in (200, 201), 20, "a first write")
    old = client.put("other", b"x").header("Armazem-Version")  # older than the next write of 'late', and never applied there
    wait_for_standbys(sql, "none")
    write = threading.Thread(target=lambda: client_of_its_own(server, "late", b"new"))
    write.start()
    until(lambda: sql(f"SELECT count(*) {WAITS}") != "0", 10, "the commit to wait for the standby")
    calm_since = time.monotonic()

    def has_given_up():
        """The store repeats the write for a while, and each attempt locks the row."""
        nonlocal calm_since
        if sql(f"SELECT count(pg_cancel_backend(pid)) {WAITS}") != "0":
            calm_since = time.monotonic()
        return time.monotonic() > calm_since + 1
    until(has_given_up, 60, "the end of the attempts")
    write.join()

    # The store decides a restore as it decides a message that a worker brings.
    operation = {"op": "restore", "key": "late", "version": old, "value": "old", "form": "text", "content_type": "text/plain"}
    body = json.dumps({"operations": [operation]}).encode()
    result, = client.request("POST", "/batch", {"Content-Type": "application/json"}, body).json()["results"]
    assert result["status"] == 504, f"superseded by a write that no standby has: {result}"
    wait_for_standbys(sql, "")
    client.close()


def client_of_its_own(server, key, body):
    client = Client(server.address)
    client.put(key, body)
    client.close()
