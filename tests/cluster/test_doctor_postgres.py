"""`armazem doctor` finds what is planted in a real PostgreSQL."""

import contextlib
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from cluster import Cluster
from cluster.ports import pick_base
from support.doctor import doctor
from support.own_servers import Database, pgbouncer
from support.server import run_to_exit
from support.wait import until

Configure = Callable[[str, str], None]
TABLES = "SELECT count(*) FROM pg_class WHERE relname LIKE 'armazem%'"


@pytest.fixture(scope="module")
def cluster(module_scratch: Path) -> Iterator[Cluster]:
    made = Cluster.make(module_scratch / "data", free_ports=True, sql="single")
    try:
        made.start("sql")
        yield made
    finally:
        made.stop()


@pytest.fixture(scope="module")
def module_database(cluster: Cluster) -> Database:
    return Database(cluster)


@pytest.fixture
def migrated(database: Database) -> Database:
    code, printed = run_to_exit("migrate", "--store", database.url)
    assert code == 0, printed
    return database


@pytest.fixture
def configure(migrated: Database) -> Iterator[Configure]:
    """Changes a setting of the server until the end of the test."""
    before: dict[str, str] = {}

    def change(name: str, value: str) -> None:
        before.setdefault(name, migrated.sql(f"SHOW {name}"))
        migrated.sql(f"ALTER SYSTEM SET {name} = '{value}'; SELECT pg_reload_conf()")
        until(lambda: migrated.sql(f"SHOW {name}") == value, 30, f"{name} to be {value}")

    yield change
    for name, value in before.items():
        change(name, value)


@contextlib.contextmanager
def standby(cluster: Cluster, database: Database) -> Iterator[int]:
    """Yields the port of a standby with the name "Spare One"."""
    primary, port = cluster.components["postgres"], pick_base()
    with (primary.database / "pg_hba.conf").open("a") as rules:
        rules.write("host replication operator 127.0.0.1/32 scram-sha-256\n")
    database.sql("SELECT pg_reload_conf()")
    password = cluster.settings.secret("postgres-operator")
    source = f"host=127.0.0.1 port={primary.port} user=operator password={password} application_name='Spare One'"
    folder = str(primary.home / f"standby-{port}")
    copy = [primary.program("pg_basebackup"), "-d", source, "-D", folder, "-R", "--checkpoint=fast", "--no-sync"]
    subprocess.run(primary.as_user(copy), cwd=primary.home, check=True, timeout=120)
    command = primary.as_user([primary.program("postgres"), "-D", folder, "-p", str(port)])
    with subprocess.Popen(command, cwd=primary.home, stdin=subprocess.DEVNULL) as process:
        try:
            streaming = "SELECT state FROM pg_stat_replication WHERE application_name = 'Spare One'"
            until(lambda: database.sql(streaming) == "streaming", 60, "the standby to stream")
            yield port
        finally:
            process.send_signal(signal.SIGINT)
    until(lambda: not database.sql(streaming), 60, "the standby to leave")


def at_ports(database: Database, *ports: int | None) -> str:
    hosts = ",".join(f"127.0.0.1:{port}" for port in ports)
    return database.url.replace(f"127.0.0.1:{urlsplit(database.url).port}", hosts)


def test_a_healthy_database(migrated: Database) -> None:
    report = doctor("--store", migrated.url)
    assert report.wrong == set()
    for check in ("connection", "version", "fsync", "primary", "clock", "permissions", "pooler"):
        assert report.text(f"ok store {check}"), report.printed
    assert "that of this program" in report.text("ok store schema")
    assert "no standby" in report.text("note store replication")


def test_missing_tables_are_not_created(database: Database) -> None:
    doctor("--store", database.url).assert_only("warning store schema", "armazem migrate")
    assert database.sql(TABLES) == "0"
    database.sql("REVOKE CREATE ON SCHEMA public FROM armazem")
    doctor("--store", database.url).assert_only("problem store permissions", "may not create")


def test_a_wrong_password(database: Database) -> None:
    url = database.url.replace("@", "-wrong@")
    doctor("--store", url).assert_only("problem store connection", "password authentication failed")


@pytest.mark.parametrize(
    ("name", "value", "finding", "words"),
    [
        ("fsync", "off", "problem store fsync", "Set fsync = on"),
        ("full_page_writes", "off", "warning store fsync", "Set full_page_writes = on"),
        ("synchronous_standby_names", "absent", "problem store replication", "commits hang"),
        ("default_transaction_read_only", "on", "problem store primary", "read-only"),
    ],
)
def test_a_setting(migrated: Database, configure: Configure, name: str, value: str, finding: str, words: str) -> None:
    configure(name, value)
    doctor("--store", migrated.url).assert_only(finding, words)


@pytest.mark.parametrize(
    ("damage", "finding", "words"),
    [
        ("UPDATE armazem_meta SET number = 99 WHERE name LIKE 'schema%'", "problem store schema", "a newer armazem"),
        ("UPDATE armazem_meta SET number = 1 WHERE name LIKE 'schema%'", "warning store schema", "armazem migrate"),
        ("ALTER TABLE armazem_records DROP CONSTRAINT armazem_records_pkey", "problem store schema", "Restore"),
        ("DROP INDEX armazem_records_purge", "problem store schema", "Restore"),
        ("DROP TABLE armazem_changes", "problem store schema", "Restore"),
        ("ALTER TABLE armazem_records SET UNLOGGED", "problem store fsync", "armazem_records"),
    ],
)
def test_a_damaged_schema(migrated: Database, damage: str, finding: str, words: str) -> None:
    migrated.sql(damage)
    doctor("--store", migrated.url).assert_only(finding, words)


def test_the_grants_that_it_prints_restore_the_privileges(migrated: Database) -> None:
    migrated.sql("REVOKE UPDATE, DELETE ON armazem_records FROM armazem; REVOKE ALL ON armazem_positions FROM armazem")
    report = doctor("--store", migrated.url)
    report.assert_only("problem store permissions", "UPDATE, DELETE ON armazem_records", "USAGE ON armazem_positions")
    advice = report.text("problem store permissions")
    migrated.sql(advice[advice.index("GRANT") :])
    assert doctor("--store", migrated.url).wrong == set()


def test_a_locked_table_leaves_no_session_waiting(migrated: Database) -> None:
    with subprocess.Popen(["psql", "-Xq", migrated.url], stdin=subprocess.PIPE, text=True) as holder:
        assert holder.stdin
        print("BEGIN; LOCK armazem_meta;", file=holder.stdin, flush=True)
        held = "SELECT 1 FROM pg_locks WHERE mode = 'AccessExclusiveLock' AND relation = 'armazem_meta'::regclass"
        until(lambda: migrated.sql(held), 30, "the lock")
        doctor("--store", migrated.url, "--timeout", "6s").assert_only("problem store schema", "lock")
        assert migrated.sql("SELECT count(*) FROM pg_locks WHERE NOT granted") == "0"


@pytest.mark.parametrize(("offset", "words"), [("1m", "ahead of"), ("-1m", "behind")])
def test_a_wrong_clock(migrated: Database, offset: str, words: str) -> None:
    doctor("--store", migrated.url, f"--test-clock-offset={offset}").assert_only("problem store clock", words)


@pytest.mark.parametrize("mode", ["session", "transaction", "statement"])
def test_a_pooler(migrated: Database, mode: str) -> None:
    with pgbouncer(migrated, mode, 2) as url:
        report = doctor("--store", url)
        both = doctor("--store", at_ports(migrated, urlsplit(migrated.url).port, urlsplit(url).port))
    assert both.wrong == set(), "two addresses of one primary"
    if mode == "statement":
        report.assert_only("problem store pooler", "pool_mode")
    else:
        assert report.wrong == set() and "transaction mode" in report.text("ok store pooler")


def test_replication(cluster: Cluster, migrated: Database, configure: Configure) -> None:
    with standby(cluster, migrated) as port:
        url = at_ports(migrated, port, urlsplit(migrated.url).port)
        doctor("--store", url).assert_only("warning store replication", "Spare One", "loses acknowledged writes")
        for names in ("*", '"spare one"', 'other, "Spare One"', 'FIRST 1 ("a""(b", "Spare One")', "ANY 1(*)"):
            configure("synchronous_standby_names", names)
            report = doctor("--store", url)
            assert report.wrong == set() and "Spare One" in report.text("ok store replication"), names
        for names in ("spare", '2 ("Spare One", other)', "ANY 2 (*)"):
            configure("synchronous_standby_names", names)
            doctor("--store", url).assert_only("problem store replication", "commits hang")
        configure("synchronous_standby_names", "*")
        configure("synchronous_commit", "off")
        assert doctor("--store", url).wrong == set(), "the store raises it to on"
        configure("synchronous_commit", "local")
        doctor("--store", url).assert_only("problem store replication", "synchronous_commit = on")
        configure("synchronous_commit", "remote_write")
        doctor("--store", url).assert_only("warning store replication", "synchronous_commit = on")


def test_standbys_and_second_primaries(cluster: Cluster, migrated: Database) -> None:
    with standby(cluster, migrated) as port:
        url = at_ports(migrated, urlsplit(migrated.url).port, port)
        doctor("--store", at_ports(migrated, port)).assert_only("problem store primary", "only standbys")
        assert "warning store primary" in doctor("--store", url + "?target_session_attrs=any").wrong
        primary = cluster.components["postgres"]
        promote = [primary.program("pg_ctl"), "promote", "-D", str(primary.home / f"standby-{port}")]
        subprocess.run(primary.as_user(promote), cwd=primary.home, check=True, timeout=120)
        doctor("--store", url).assert_only("problem store primary", "different primaries")
    doctor("--store", url).assert_only("warning store connection", f"127.0.0.1:{port}")
