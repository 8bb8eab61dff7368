"""The guide's commands for backup and restore of a cluster, with good and with damaged dumps."""

import contextlib
import os
import uuid

import pytest

from cluster.backup import STAGING
from support.client import Client
from support.guide import Shell, guide

STRONG = {"Cache-Control": "no-cache"}
OWNER = ("armazem", "postgres-armazem")


@pytest.fixture
def shell(cluster, tmp_path):
    return Shell(tmp_path, cluster.cluster.settings)


@pytest.fixture
def server(cluster):
    return cluster.cluster.tiers["sql"].primary()


def put(cluster, key, value, headers=None):
    with contextlib.closing(Client(cluster.api(1))) as client:
        return client.put(key, value, headers or {"Prefer": "wait=30"}).status


def get(cluster, key, headers=STRONG):
    with contextlib.closing(Client(cluster.api(1))) as client:
        answer = client.get(key, headers, "?raw")
    assert answer.status in (200, 404), repr(answer)
    return answer.body if answer.status == 200 else None


@pytest.fixture
def key(cluster):
    """Its value does not compress, so most of a small dump is rows."""
    made = uuid.uuid4().hex
    assert put(cluster, made, os.urandom(300_000)) == 201
    return made


def url(cluster, database="armazem"):
    return cluster.cluster.tiers["sql"].url().removesuffix("armazem") + database


def dump_of_changed_copy(cluster, shell, server, change):
    """Replaces monday.dump by the dump of a database that `change` has altered."""
    server.sql("DROP DATABASE IF EXISTS changed; CREATE DATABASE changed OWNER armazem;")
    shell.succeeds('pg_restore --dbname="$URL" monday.dump', URL=url(cluster, "changed"))
    server.sql(change, "changed", *OWNER)
    shell.succeeds('pg_dump --format=custom --file=monday.dump "$URL"', URL=url(cluster, "changed"))
    server.sql("DROP DATABASE changed")


def test_a_restore_empties_the_cache_and_keeps_the_queue_and_the_earlier_data(cluster, shell, server, key):
    saved = get(cluster, key)
    shell.succeeds(guide("./start.sh --cluster --backup monday"))
    assert (shell.folder / "monday.dump").stat().st_mode & 0o777 == 0o600
    assert put(cluster, key, b"later") == 200 and get(cluster, key, {}) == b"later"
    cluster.cluster.stop("worker", say=lambda text: None)
    assert put(cluster, f"{key}-queued", b"queued", {"Prefer": "respond-async"}) == 202

    kept_as = (
        shell.succeeds(guide("./start.sh --cluster --restore monday")).partition("DROP DATABASE ")[2].split(";")[0]
    )
    assert get(cluster, key, {}) == saved
    assert put(cluster, f"{key}-after", b"1") == 201
    cluster.wait_until_drained()
    assert get(cluster, f"{key}-queued") == b"queued"
    assert server.sql(f"SELECT encode(value, 'escape') FROM armazem_records WHERE key = '{key}'", kept_as) == "later\n"
    shell.succeeds(f"./start.sh --cluster --restore {kept_as}")
    assert get(cluster, key, {}) == b"later" and get(cluster, f"{key}-after") is None
    server.sql(f"DROP DATABASE {kept_as}")


def test_a_dump_of_the_first_schema_is_upgraded(cluster, shell, server, key):
    saved = get(cluster, key)
    shell.succeeds(guide("./start.sh --cluster --backup monday"))
    first_schema = r"""
        SELECT format('DROP TABLE %I', tablename) FROM pg_tables
          WHERE schemaname = 'public' AND tablename NOT IN ('armazem_meta', 'armazem_records') \gexec
        SELECT format('ALTER TABLE armazem_records DROP COLUMN %I', column_name) FROM information_schema.columns
          WHERE table_name = 'armazem_records' AND ordinal_position > 9 \gexec
        DROP SEQUENCE armazem_positions;
        DELETE FROM armazem_meta WHERE name NOT IN ('schema', 'purge');
        UPDATE armazem_meta SET number = 1 WHERE name = 'schema';"""
    dump_of_changed_copy(cluster, shell, server, first_schema)
    shell.succeeds(guide("./start.sh --cluster --restore monday"))
    assert get(cluster, key) == saved
    assert put(cluster, key, b"new") == 200
    assert server.sql("SELECT number FROM armazem_meta WHERE name = 'schema_compatible'", "armazem") == "3\n"


def flipped(dump):
    middle = len(dump) // 2
    return dump[:middle] + bytes([dump[middle] ^ 1]) + dump[middle + 1 :]


DAMAGED_FILES = {
    "last tenth cut off": lambda dump: dump[: len(dump) * 9 // 10],
    "last bytes cut off": lambda dump: dump[:-20],
    "one bit changed": flipped,
    "empty": lambda dump: b"",
    "text": lambda dump: b"DROP TABLE armazem_records;\n",
}
PARTIAL_DUMPS = ["--schema-only", "--data-only", "--table=armazem_meta", "--exclude-table-data=armazem_records"]
DAMAGED_DATABASES = {
    "ALTER TABLE armazem_records DROP CONSTRAINT armazem_records_pkey": "no primary key",
    "DELETE FROM armazem_meta": "does not name its schema",
    "UPDATE armazem_meta SET number = 999 WHERE name LIKE 'schema%'": "newer armazem",
}


def test_a_damaged_dump_changes_and_stops_nothing(cluster, shell, server, key):
    shell.succeeds(guide("./start.sh --cluster --backup monday"))
    file = shell.folder / "monday.dump"
    whole = file.read_bytes()
    assert put(cluster, key, b"later") == 200
    pids = {name: part.daemon.running() for name, part in cluster.cluster.components.items()}

    def assert_refused(case, reason=""):
        text = shell.fails(guide("./start.sh --cluster --restore monday"))
        assert "cannot be restored" in text and "No data was changed" in text and reason in text, (case, text)
        assert get(cluster, key) == b"later", case

    for name, damage in DAMAGED_FILES.items():
        file.write_bytes(damage(whole))
        assert_refused(name)
    for option in PARTIAL_DUMPS:
        shell.succeeds(f'pg_dump --format=custom --file=monday.dump {option} "$URL"', URL=url(cluster))
        assert_refused(option)
    for change, reason in DAMAGED_DATABASES.items():
        file.write_bytes(whole)
        dump_of_changed_copy(cluster, shell, server, change)
        assert_refused(change, reason)
    file.unlink()
    assert_refused("missing", "does not exist")
    assert {name: part.daemon.running() for name, part in cluster.cluster.components.items()} == pids
    assert server.sql(f"SELECT 1 FROM pg_database WHERE datname = '{STAGING}'") == ""


def test_a_backup_that_cannot_be_made_leaves_no_file(cluster, shell):
    command, file = guide("./start.sh --cluster --backup monday"), shell.folder / "monday.dump"
    file.write_text("last week")
    assert "never replaces" in shell.fails(command) and file.read_text() == "last week"
    file.unlink()
    assert "does not exist" in shell.fails(command.replace("monday", "nowhere/monday"))
    assert "the value is empty" in shell.fails(command.replace("monday.dump", '""'))
    too_large = shell.fails(f"ulimit -f 1; {shell.line(command)}")
    assert "no backup was written" in too_large and file.name in too_large
    cluster.cluster.stop("sql", say=lambda text: None)
    assert "PostgreSQL is not running" in shell.fails(command)
    assert not list(shell.folder.glob("monday*"))


def test_the_commands_for_your_own_postgresql(cluster, shell, server, key):
    """The restores go to a copy, which the cluster does not use."""
    file, copy = shell.folder / "armazem.dump", url(cluster, "copy")
    assert "does not exist" in shell.fails(guide("pg_dump"), URL=url(cluster, "nothing"))
    shell.succeeds(guide("pg_dump"), URL=url(cluster))
    server.sql("DROP DATABASE IF EXISTS copy; CREATE DATABASE copy OWNER armazem;")
    shell.succeeds(guide("pg_restore"), URL=copy)

    def contents():
        return server.sql("SELECT count(*) FROM armazem_records; SELECT indexdef FROM pg_indexes ORDER BY 1", "copy")

    whole = contents()
    server.sql("DELETE FROM armazem_records", "copy")
    shell.succeeds(guide("pg_restore"), URL=copy)
    assert contents() == whole and int(whole.split()[0]) > 0
    file.write_bytes(DAMAGED_FILES["last tenth cut off"](file.read_bytes()))
    shell.fails(guide("pg_restore"), URL=copy)
    assert contents() == whole
    server.sql("DROP DATABASE copy")
