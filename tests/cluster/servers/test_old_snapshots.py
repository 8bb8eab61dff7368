"""The doctor and a metric show what keeps PostgreSQL from removing old versions of rows."""

import subprocess

import pytest

from support.doctor import doctor
from support.metrics import fetch_metrics
from support.own_servers import MANY_TRANSACTIONS, Database, await_health
from support.resp_checks import Start
from support.wait import until


@pytest.mark.parametrize(
    "holds", ["BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1;", "BEGIN; SELECT pg_current_xact_id();"]
)
def test_a_session_of_another_user_is_named(database: Database, start_server: Start, holds: str) -> None:
    server = start_server("--store", database.url)
    await_health(server, "store", "ok")
    database.sql("DROP ROLE IF EXISTS analyst; CREATE ROLE analyst LOGIN SUPERUSER PASSWORD 'secret'")
    url = f"postgres://analyst:secret@{database.url.partition('@')[2]}?application_name=report"

    def age() -> float:
        return float(fetch_metrics(server.address).value("armazem_sql_snapshot_age_transactions"))

    with subprocess.Popen(["psql", "-XqAt", url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        assert psql.stdout
        print(holds, file=psql.stdin, flush=True)
        assert psql.stdout.readline()
        assert doctor("--store", database.url).wrong == set()
        database.sql(MANY_TRANSACTIONS)
        doctor("--store", database.url).assert_only("warning store snapshots", "user analyst, program 'report'")
        until(lambda: age() > 10_000, 30, "the metric to rise", every=0.5)
    until(lambda: age() < 100, 30, "the metric to fall", every=0.5)
    assert doctor("--store", database.url).wrong == set()
