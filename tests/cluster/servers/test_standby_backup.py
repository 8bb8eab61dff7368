"""A backup of three PostgreSQL nodes. ARMAZEM_BACKUP_SECONDS (default 40) is the length of the one beside a queue."""

import contextlib
import itertools
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster import Cluster, backup, spare_standby
from cluster.patroni import PatroniNode
from support.doctor import doctor
from support.own_servers import MANY_TRANSACTIONS, await_health
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Start
from support.server import ROOT, run_to_exit
from support.wait import SCALE, until

# The default is longer than a standby that replays would let a dump run.
BACKUP_SECONDS = int(os.environ.get("ARMAZEM_BACKUP_SECONDS", "40"))
JOBS_A_SECOND = 50
# Each pg_dump can write only when the file "go" exists. It keeps its snapshot until then, as with a large database.
SLOW_BACKUP = """
import pathlib, sys
from cluster import Cluster, backup, postgres
usual = postgres.Postgres.client
def client(self, name, logs_in):
    command, environment = usual(self, name, logs_in)
    slowly = ["bash", "-o", "pipefail", "-c", '"$0" "$@" | { until [ -e go ]; do sleep 0.2; done; cat; }']
    return slowly * (name == "pg_dump") + command, environment
postgres.Postgres.client = client
cluster = Cluster.load(sys.argv[1])
backup.write_backup(dict, lambda: backup.primary(cluster), backup.nodes_of(cluster), pathlib.Path("it.dump"), print)
"""
# They are more than a pipe holds, and are dumped before the tables of Armazém.
FILLER = "CREATE TABLE a_filler AS SELECT md5(n::text) FROM generate_series(1, 50000) AS n"
DUMPS = "SELECT 1 FROM pg_stat_activity WHERE application_name = 'pg_dump' AND query LIKE 'COPY%'"
RECORDS = "SELECT count(*), md5(string_agg(r::text, '' ORDER BY key)) FROM armazem_records AS r WHERE NOT tombstone"
BLOCKS = "SELECT blks_hit + blks_read FROM pg_stat_database WHERE datname = 'armazem'"
OWNER = ("armazem", "armazem", "postgres-armazem")
COUNT = "SELECT count(*) FROM a_filler"
WRITE = "INSERT INTO a_filler VALUES ('written')"


@pytest.fixture(scope="module")
def nodes(module_scratch: Path) -> Iterator[Cluster]:
    made = Cluster.make(module_scratch / "data", free_ports=True, sql="patroni")
    try:
        made.start("sql")
        assert run_to_exit("migrate", "--store", made.tiers["sql"].url())[0] == 0
        backup.primary(made).sql(FILLER, *OWNER)
        yield made
    finally:
        made.stop()


@pytest.fixture
def cluster(nodes: Cluster) -> Cluster:
    nodes.start("sql")
    return nodes


@pytest.fixture
def spare(cluster: Cluster) -> PatroniNode:
    [name] = until(lambda: spare_standby.names(backup.primary(cluster)), 60, "a spare standby", every=0.5)
    return cluster.components[name]


@contextlib.contextmanager
def slow_backup(cluster: Cluster, folder: Path, has_begun: str = DUMPS) -> Iterator[subprocess.Popen[str]]:
    command = [sys.executable, "-c", SLOW_BACKUP, cluster.settings.data]
    environment = os.environ | {"PYTHONPATH": str(ROOT / "scripts")}
    with subprocess.Popen(
        command, cwd=folder, env=environment, stdout=subprocess.PIPE, text=True, start_new_session=True
    ) as process:
        try:
            running = [node for node in cluster.tiers["sql"].servers if node.running()]
            until(lambda: any(node.sql(has_begun) for node in running), 30, "the dump", every=0.3)
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def finish(process: subprocess.Popen[str], folder: Path) -> str:
    (folder / "go").touch()
    said = process.communicate(timeout=180 * SCALE)[0]
    assert process.returncode == 0 and "Wrote and checked" in said, said
    assert [file.name for file in folder.glob("it.dump*")] == ["it.dump"]
    return said


def in_backup(cluster: Cluster, folder: Path, question: str) -> str:
    primary = backup.primary(cluster)
    backup.fill_staging(primary, backup.migration_of(cluster, primary), folder / "it.dump")
    return str(primary.sql(question, backup.STAGING))


def is_held(node: PatroniNode) -> bool:
    return bool(node.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'RecoveryConflictSnapshot'"))


def hold_replay(cluster: Cluster, node: PatroniNode) -> None:
    """The primary removes a row that the snapshots on the standby can see."""
    backup.primary(cluster).sql("UPDATE armazem_meta SET number = number; VACUUM (TRUNCATE off) armazem_meta", *OWNER)
    until(lambda: is_held(node), 15, "the replay to wait", every=0.2)


def await_replay(node: PatroniNode, seconds: float = 15) -> None:
    received = node.sql("SELECT pg_last_wal_receive_lsn()").strip()
    until(lambda: spare_standby.holds(node, f"pg_last_wal_replay_lsn() >= '{received}'"), seconds, "the replay", 0.3)


def long_query(node: PatroniNode, seconds: int) -> spare_standby.Session:
    session = spare_standby.Session(node, f"SELECT pg_sleep({seconds});", "armazem")
    until(lambda: node.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"), 30, "the query")
    return session


def test_a_queue_costs_no_more_beside_a_backup(
    cluster: Cluster, spare: PatroniNode, start_server: Start, tmp_path: Path
) -> None:
    server, primary = start_server(*REDIS_PORT, "--store", cluster.tiers["sql"].url()), backup.primary(cluster)
    await_health(server, "store", "ok")

    def blocks_per_job(seconds: float) -> float:
        begun, before = time.monotonic(), int(primary.sql(BLOCKS))
        for done in itertools.count(1):
            job = redis("INCR", "id")
            redis("LPUSH", "waiting", job)
            assert redis("ZADD", "done", job, redis("RPOP", "waiting")) == 1
            due = begun + done / JOBS_A_SECOND
            until(lambda due=due: time.monotonic() >= due, 1, "the next job", every=0.005)
            if time.monotonic() > begun + seconds:
                break
        print(f"{done / seconds:.0f} jobs a second")
        return (int(primary.sql(BLOCKS)) - before) / done

    with RespConnection(server.redis_address) as redis:
        redis("RPUSH", "waiting", "first")
        redis("ZADD", "done", *(word for number in range(1, 2000) for word in (-number, -number)))
        blocks_per_job(3)
        usual = blocks_per_job(10)
        acknowledged = primary.sql(RECORDS, "armazem")
        with slow_backup(cluster, tmp_path) as process:
            blocks_per_job(BACKUP_SECONDS - 10)
            beside = blocks_per_job(10)
            said = finish(process, tmp_path)
    print(f"blocks for a job: {usual:.0f} before, {beside:.0f} at the end of a backup of {BACKUP_SECONDS} s")
    assert beside <= 2 * usual
    assert "Dumping the primary" not in said
    assert in_backup(cluster, tmp_path, RECORDS) == acknowledged
    await_replay(spare)


@contextlib.contextmanager
def setting(node: PatroniNode, name: str, value: str) -> Iterator[None]:
    node.sql(f"ALTER SYSTEM SET {name} = '{value}'; SELECT pg_reload_conf()")
    try:
        until(lambda: node.sql(f"SHOW {name}").strip() == value, 30, name)
        yield
    finally:
        node.sql(f"ALTER SYSTEM RESET {name}; SELECT pg_reload_conf()")


def test_a_standby_that_lags_catches_up_first(cluster: Cluster, spare: PatroniNode, tmp_path: Path) -> None:
    reader = long_query(spare, 8)
    hold_replay(cluster, spare)
    acknowledged = backup.primary(cluster).sql(f"{WRITE}; {COUNT}", *OWNER)
    with slow_backup(cluster, tmp_path) as process:
        assert "Dumping the primary" not in finish(process, tmp_path)
    assert reader.end()
    assert in_backup(cluster, tmp_path, COUNT) == acknowledged


def test_a_dump_and_the_replay_do_not_deadlock(cluster: Cluster, spare: PatroniNode, tmp_path: Path) -> None:
    primary, waits = backup.primary(cluster), "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
    # An older writer would keep the primary from removing the row, so the change comes first, unseen by the dump.
    writer = spare_standby.Session(primary, "BEGIN; UPDATE armazem_meta SET number = number;", "armazem")
    until(lambda: primary.sql("SELECT 1 FROM pg_stat_activity WHERE backend_xid IS NOT NULL"), 30, "the change")
    locker = spare_standby.Session(primary, "BEGIN; LOCK a_filler; SELECT pg_switch_wal();", "armazem")
    until(lambda: spare.sql("SELECT 1 FROM pg_locks WHERE mode = 'AccessExclusiveLock'"), 30, "the lock")
    with slow_backup(cluster, tmp_path, has_begun=waits) as process:
        writer.psql.communicate("COMMIT; VACUUM (TRUNCATE off) armazem_meta;\n")
        assert locker.end()
        assert "Dumping the primary" in finish(process, tmp_path)
    assert "wait for each other" in spare.daemon.log.read_text()


@pytest.mark.parametrize(("kill", "seconds"), [(os.killpg, 10), (os.kill, 40)], ids=["all", "not-pg_dump"])
def test_a_killed_backup_holds_up_no_standby(
    cluster: Cluster, spare: PatroniNode, tmp_path: Path, kill: Callable[[int, int], None], seconds: int
) -> None:
    with slow_backup(cluster, tmp_path) as process:
        hold_replay(cluster, spare)
        kill(process.pid, signal.SIGKILL)
        await_replay(spare, seconds)
        assert spare_standby.risks(backup.nodes_of(cluster)) == []
    assert not (tmp_path / "it.dump").exists()


def test_the_log_that_waits_has_a_limit(cluster: Cluster, spare: PatroniNode, tmp_path: Path) -> None:
    with setting(spare, "max_slot_wal_keep_size", "4MB"), slow_backup(cluster, tmp_path) as process:
        hold_replay(cluster, spare)
        backup.primary(cluster).sql("SELECT pg_logical_emit_message(true, 'filler', repeat('x', 5000000))")
        await_replay(spare)
        assert "Dumping the primary" in finish(process, tmp_path)


def test_a_standby_without_its_guard_is_not_dumped(cluster: Cluster, spare: PatroniNode, tmp_path: Path) -> None:
    spare.guard.stop(signal.SIGKILL)
    with slow_backup(cluster, tmp_path) as process:
        assert "Dumping the primary" in finish(process, tmp_path)


def test_the_doctor_names_the_feedback_of_a_standby(cluster: Cluster, spare: PatroniNode, tmp_path: Path) -> None:
    primary = backup.primary(cluster)
    with setting(spare, "hot_standby_feedback", "on"), slow_backup(cluster, tmp_path):
        until(lambda: primary.sql("SELECT 1 FROM pg_replication_slots WHERE xmin IS NOT NULL"), 30, "the feedback")
        primary.sql(MANY_TRANSACTIONS)
        report = doctor("--store", cluster.tiers["sql"].url())
        report.assert_only("warning store snapshots", f"hot_standby_feedback of the slot postgres_{spare.number}")
    await_replay(spare)


def test_the_dumped_standby_replaces_the_synchronous_one(cluster: Cluster, spare: PatroniNode, tmp_path: Path) -> None:
    with slow_backup(cluster, tmp_path) as process:
        hold_replay(cluster, spare)
        [risk] = spare_standby.risks(backup.nodes_of(cluster))
        assert (risk.subject, risk.is_by_design) == (spare.name, True)
        cluster.kill(cluster.tiers["sql"].synchronous_standby().name)
        backup.primary(cluster).sql(WRITE, *OWNER)
        assert "Dumping the primary" not in finish(process, tmp_path)


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_a_failover_waits_for_no_reader(cluster: Cluster, spare: PatroniNode, tmp_path: Path, fault: str) -> None:
    old, successor = backup.primary(cluster), cluster.tiers["sql"].synchronous_standby()
    with slow_backup(cluster, tmp_path) as process:
        reader = long_query(successor, 600)
        hold_replay(cluster, spare)
        acknowledged = int(old.sql(f"{WRITE}; {COUNT}", *OWNER))
        getattr(cluster, fault)(old.name)
        try:
            new = backup.primary(cluster)
            await_replay(spare)
            new.sql(WRITE, *OWNER)
            assert not reader.end() and "because it has lost its primary" in successor.daemon.log.read_text()
            assert "Dumping the primary" in finish(process, tmp_path)
        finally:
            cluster.kill(old.name)
    assert int(in_backup(cluster, tmp_path, COUNT)) == acknowledged + 1
