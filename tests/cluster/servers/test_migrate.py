"""`armazem migrate` works with the permissions that the documents name, and does not wait after a refusal."""

import contextlib
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import Cluster
from support import commands
from support.client import Client
from support.own_servers import Database, await_health
from support.server import ROOT, Server, run_to_exit


def documented_permissions(user: str) -> dict[str, str]:
    """A row of the table in docs/cluster/own-servers.md, as RabbitMQ's patterns."""
    page = (ROOT / "docs/cluster/own-servers.md").read_text()
    [row] = [line for line in page.splitlines() if line.startswith(f"| {user} |")]
    cells = row.split("|")[2:5]
    patterns = ["^(" + "|".join(re.findall("`(.+?)`", cell)) + ")$" for cell in cells]
    return dict(zip(("configure", "write", "read"), patterns, strict=True))


def test_the_documented_permissions_are_enough(
    scratch: Path, database: Database, start_server: Callable[..., Server]
) -> None:
    cluster = Cluster.make(scratch / "data", free_ports=True, sql="single")
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.stop)
        cluster.start("epmd", "rabbitmq-1")
        broker = cluster.components["rabbitmq-1"]

        def tiers_of(name: str, row: str) -> list[str]:
            broker.api("PUT", f"/users/{name}", {"password": "secret", "tags": ""}, seconds=30)
            broker.api("PUT", f"/permissions/armazem/{name}", documented_permissions(row), seconds=30)
            return ["--store", database.url, "--queue", f"amqp://{name}:secret@127.0.0.1:{broker.port}/armazem"]

        for_migrate = tiers_of("migrator", "`armazem migrate`")
        for _ in range(2):
            code, printed = run_to_exit("migrate", *for_migrate)
            assert code == 0, printed

        tiers = tiers_of("application", "servers and workers")
        server = start_server(*tiers)
        stack.callback(server.stop)
        await_health(server, "store", "ok")
        await_health(server, "queue", "ok")
        client = stack.enter_context(contextlib.closing(Client(server.address)))
        accepted = client.put("key", b"value", {"Prefer": "respond-async"})
        assert accepted.status == 202
        worker = stack.enter_context(commands.start("worker", "--port", 0, *tiers))
        stack.callback(worker.kill)
        assert client.put("other", b"value", {"Prefer": "wait=30"}).status == 201
        assert client.get_raw("key").body == b"value"
        assert "armazem migrate" not in server.log()


@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        ("UPDATE armazem_meta SET number = 99 WHERE name LIKE 'schema%'", "run a newer armazem"),
        ("ALTER TABLE armazem_records DROP CONSTRAINT armazem_records_pkey", "the schema is not whole"),
        ("DROP TABLE armazem_meta; REVOKE CREATE ON SCHEMA public FROM armazem", "permission denied"),
    ],
)
def test_a_refusal_ends_it_without_the_wait_of_a_minute(database: Database, damage: str, reason: str) -> None:
    assert run_to_exit("migrate", "--store", database.url)[0] == 0
    database.sql(damage)
    code, printed = run_to_exit("migrate", "--store", database.url, seconds=15)
    assert code == 1 and reason in printed
