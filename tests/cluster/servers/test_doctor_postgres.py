"""`armazem doctor` finds what is planted in a real PostgreSQL."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from cluster import Cluster
from cluster.ports import pick_base
from support.client import Client
from support.doctor import doctor
from support.own_servers import Database, pgbouncer
from support.server import Server, run_to_exit
from support.wait import until

Configure = Callable[[str, str], None]
TABLES = "SELECT count(*) FROM pg_class WHERE relname LIKE 'armazem%'"


@pytest.fixture(scope="module")
def cluster(module_scratch: Path) -> Iterator[Cluster]:
    made = Cluster.make(module_scratch / "data", free_ports=True, sql="single")
    try:
        made.start("sql")
        made.components["postgres"].sql("ALTER SYSTEM SET wal_level = logical")
        made.stop("postgres")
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


def replication_source(cluster: Cluster, database: Database) -> str:
    primary = cluster.components["postgres"]
    with (primary.database / "pg_hba.conf").open("a") as rules:
        rules.write("host replication,armazem operator 127.0.0.1/32 scram-sha-256\n")
    database.sql("SELECT pg_reload_conf()")
    return f"host=127.0.0.1 port={primary.port} user=operator password={cluster.settings.secret('postgres-operator')}"


@contextlib.contextmanager
def log_reader(cluster: Cluster, database: Database, program: str) -> Iterator[None]:
    """pg_receivewal or pg_recvlogical. Both confirm commits like a standby, and cannot take over."""
    primary = cluster.components["postgres"]
    command = [primary.program(program), "-d", f"{replication_source(cluster, database)} dbname=armazem"]
    if program == "pg_recvlogical":
        command += ["--create-slot", "--slot=reader", "--plugin=test_decoding", "--start", "--file=/dev/null"]
    else:
        subprocess.run(primary.as_user(["mkdir", "-p", "archive"]), cwd=primary.home, check=True, timeout=60)
        command += ["--synchronous", "--directory=archive"]
    reading = f"SELECT 1 FROM pg_stat_replication WHERE application_name = '{program}' AND state = 'streaming'"
    with subprocess.Popen(primary.as_user(command), cwd=primary.home, stdin=subprocess.DEVNULL) as process:
        try:
            until(lambda: database.sql(reading), 60, f"{program} to stream")
            yield
        finally:
            process.kill()
    until(lambda: not database.sql(reading), 60, f"{program} to leave")
    database.sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")


@contextlib.contextmanager
def standby(cluster: Cluster, database: Database, host: str = "127.0.0.1") -> Iterator[int]:
    """Yields the port of a standby with the name "Spare One". At another address, it has the primary's port."""
    primary = cluster.components["postgres"]
    port = pick_base() if host == "127.0.0.1" else primary.port
    source = f"{replication_source(cluster, database)} application_name='Spare One'"
    folder = str(primary.home / f"standby-{port}")
    copy = [primary.program("pg_basebackup"), "-d", source, "-D", folder, "-R", "--checkpoint=fast", "--no-sync"]
    subprocess.run(primary.as_user(copy), cwd=primary.home, check=True, timeout=120)
    command = primary.as_user([primary.program("postgres"), "-D", folder, "-h", host, "-p", str(port), "-k", ""])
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
        ("ALTER SEQUENCE armazem_positions CACHE 100", "problem store schema", "CACHE 1"),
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


@pytest.mark.parametrize("program", ["pg_receivewal", "pg_recvlogical"])
def test_a_reader_of_the_log_is_no_standby(
    cluster: Cluster, migrated: Database, configure: Configure, program: str
) -> None:
    with log_reader(cluster, migrated, program):
        assert "no standby" in doctor("--store", migrated.url).text("note store replication")
        with standby(cluster, migrated):
            configure("synchronous_standby_names", "*")
            doctor("--store", migrated.url).assert_only("warning store replication", program, "cannot take over")
            for names in ('"Spare One"', "ANY 2 (*)"):
                configure("synchronous_standby_names", names)
                assert doctor("--store", migrated.url).wrong == set(), names
        configure("synchronous_standby_names", program)
        report = doctor("--store", migrated.url)
        assert report.wrong == set() and program in report.text("note store replication")
        configure("synchronous_standby_names", "")


def test_a_standby_that_no_longer_follows(cluster: Cluster, migrated: Database) -> None:
    with standby(cluster, migrated) as port:
        folder = cluster.components["postgres"].home / f"standby-{port}"
        with (folder / "postgresql.auto.conf").open("a") as settings:
            settings.write("primary_conninfo = ''\n")
        os.kill(int((folder / "postmaster.pid").read_text().split()[0]), signal.SIGHUP)
        receivers = ["psql", "-XAtc", "SELECT pid FROM pg_stat_wal_receiver", at_ports(migrated, port)]
        until(lambda: not subprocess.check_output(receivers, timeout=60).strip(), 60, "the standby to stop following")
        report = doctor("--store", at_ports(migrated, urlsplit(migrated.url).port, port))
    report.assert_only("warning store replication", f"127.0.0.1:{port}", "does not stream")


def test_a_name_with_several_addresses(
    cluster: Cluster, migrated: Database, configure: Configure, tmp_path: Path
) -> None:
    hosts = tmp_path / "hosts"
    hosts.write_text("".join(f"127.0.0.{number} nodes.test\n" for number in (2, 1)) + "::1 nodes.test\n")
    with_hosts = ["unshare", "-rm", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts)]
    if subprocess.run([*with_hosts, "true"], check=False, timeout=60).returncode != 0:
        pytest.skip("a mount namespace for another /etc/hosts is not permitted here")
    url = migrated.url.replace("127.0.0.1", "nodes.test")
    examine = partial(doctor, "--store", url, prefix=with_hosts, env={"RESOLV_MULTI": "on"})
    examine().assert_only("warning store connection", "(127.0.0.2)")
    with standby(cluster, migrated, "127.0.0.2"):
        configure("synchronous_standby_names", "*")
        report = examine()
    assert report.wrong == set(), report.printed
    assert "(127.0.0.1) accepts writes" in report.text("ok store primary")
    assert "(127.0.0.2) has fsync" in report.text("ok store fsync")
    assert "(::1)" in report.text("note store connection")


def test_a_user_who_may_not_look_at_the_receiver_of_a_standby(cluster: Cluster, migrated: Database) -> None:
    migrated.sql("REVOKE SELECT ON pg_stat_wal_receiver FROM PUBLIC")
    try:
        with standby(cluster, migrated) as port:
            report = doctor("--store", at_ports(migrated, urlsplit(migrated.url).port, port))
    finally:
        migrated.sql("GRANT SELECT ON pg_stat_wal_receiver TO PUBLIC")
    report.assert_only("warning store replication", "no commit waits")
    assert "does not stream" not in report.printed


def test_whether_a_standby_is_spare(cluster: Cluster, migrated: Database, configure: Configure) -> None:
    examine = partial(doctor, "--redundancy", "--store", migrated.url)
    assert "only one copy" in examine().text("note store standbys")
    with standby(cluster, migrated):
        examine().assert_only("warning store standbys", "loses acknowledged writes")
        configure("synchronous_standby_names", "*")
        examine().assert_only("warning store standbys", "no standby is spare", "Spare One")
    examine().assert_only("warning store standbys", "commits hang")


def test_a_store_that_does_not_show_its_standbys_is_ready(migrated: Database) -> None:
    migrated.sql("REVOKE SELECT ON pg_stat_replication FROM PUBLIC")
    try:
        report = doctor("--redundancy", "--store", migrated.url)
        assert report.wrong == set() and "may not see" in report.text("note store standbys")
        with contextlib.closing(Server("--store", migrated.url)) as server:
            with contextlib.closing(Client(server.start().address)) as client:
                until(lambda: client.request("GET", "/health/ready").status == 200, 30, "the server is ready")
    finally:
        migrated.sql("GRANT SELECT ON pg_stat_replication TO PUBLIC")


def test_a_store_that_refuses_the_check_is_unknown(database: Database) -> None:
    url = database.url.replace("@", "-wrong@")
    doctor("--redundancy", "--store", url).assert_only("problem store standbys", "armazem doctor")
