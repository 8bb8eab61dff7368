"""`armazem migrate --finish`, and the step of the start scripts that runs it. tests/cluster/released has the real 0.2.0."""

import contextlib
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import upgrade
from support.client import Client
from support.own_servers import Database, await_health, pgbouncer
from support.server import Server, binary, run_to_exit
from support.transactions import add, atomically
from support.wait import until

Start = Callable[..., Server]


def numbers(database: Database) -> list[str]:
    return database.sql("SELECT number FROM armazem_meta WHERE name LIKE 'schema%' ORDER BY name").split()


def migrate(url: str, *options: str) -> tuple[int, str]:
    code, printed = run_to_exit("migrate", "--store", url, *options, seconds=60)
    return code, printed


@pytest.fixture
def unfinished(database: Database) -> Database:
    assert migrate(database.url)[0] == 0
    database.sql("UPDATE armazem_meta SET number = 2 WHERE name LIKE 'schema%'")
    return database


@contextlib.contextmanager
def session(url: str, statements: str = "") -> Iterator[None]:
    """Runs statements that print nothing. Its transaction, if it has one, commits at the end of the block."""
    command = ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", url]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        assert psql.stdin and psql.stdout
        print(f"{statements}; SELECT 'ready';", file=psql.stdin, flush=True)
        assert psql.stdout.readline() == "ready\n"
        yield
        psql.communicate("COMMIT;", timeout=60)
    assert psql.returncode == 0


def test_a_new_database_begins_finished(database: Database) -> None:
    assert migrate(database.url) == (0, "store: the tables exist\n")
    assert numbers(database) == ["3", "3"]


def test_a_database_that_an_older_process_creates_at_the_same_time_stays_usable_by_it(unfinished: Database) -> None:
    unfinished.sql("DELETE FROM armazem_meta")
    rows = "('purge', 0, '', now()), ('schema_compatible', 2, '', now()), ('schema', 2, '', now())"
    with ThreadPoolExecutor(1) as pool:
        with session(unfinished.url, f"BEGIN; INSERT INTO armazem_meta VALUES {rows}"):
            newer = pool.submit(migrate, unfinished.url)
            until(lambda: unfinished.sql("SELECT 1 FROM pg_locks WHERE NOT granted"), 30, "the newer process to wait")
        assert newer.result()[0] == 0
    assert numbers(unfinished) == ["2", "2"]


def test_only_the_option_finishes_and_it_may_be_repeated(unfinished: Database) -> None:
    code, printed = migrate(unfinished.url)
    assert code == 0 and upgrade.REMINDER in printed
    code, printed = run_to_exit("doctor", "--store", unfinished.url)
    assert code in (0, 3) and "the upgrade is not finished" in printed and upgrade.REMINDER in printed
    assert numbers(unfinished) == ["2", "2"]

    for words in "finished the upgrade", "no upgrade is left to finish":
        code, printed = migrate(unfinished.url, "--finish")
        assert code == 0 and words in printed
        assert numbers(unfinished) == ["3", "3"]
    assert "--finish" not in migrate(unfinished.url)[1] + run_to_exit("doctor", "--store", unfinished.url)[1]


def test_it_needs_a_sql_store() -> None:
    code, printed = run_to_exit("migrate", "--finish")
    assert code != 0 and "--finish needs --store" in printed


@pytest.mark.parametrize("way", ["direct", "pooler", "with the older name"])
def test_a_server_of_this_release_is_no_obstacle(unfinished: Database, start_server: Start, way: str) -> None:
    with contextlib.ExitStack() as stack:
        url = stack.enter_context(pgbouncer(unfinished, "transaction", 5)) if way == "pooler" else unfinished.url
        url += "?application_name=armazem" * (way == "with the older name")
        server = start_server("--store", url)
        await_health(server, "store", "ok")
        client = stack.enter_context(contextlib.closing(Client(server.address)))
        with ThreadPoolExecutor(1) as pool:
            finishing = pool.submit(migrate, url, "--finish")

            def writes_until_the_end() -> bool:
                assert atomically(client, add("count")).status == 200
                return finishing.done()

            until(writes_until_the_end, 90, "the end of the command", every=0.05)
        assert finishing.result()[0] == 0, finishing.result()
        server.stop()
    assert numbers(unfinished) == ["3", "3"]


def test_a_recent_transaction_of_an_older_process_is_an_obstacle(unfinished: Database) -> None:
    unfinished.sql("INSERT INTO armazem_meta VALUES ('writer old', 1, '', now() + INTERVAL '1 hour')")
    code, printed = migrate(unfinished.url, "--finish")
    assert code == 1 and "has written in the last five seconds" in printed
    assert numbers(unfinished) == ["2", "2"]
    unfinished.sql("UPDATE armazem_meta SET held_until = now() WHERE name = 'writer old'")
    assert migrate(unfinished.url, "--finish")[0] == 0


def test_it_does_not_wait_for_a_backup(unfinished: Database) -> None:
    with session(unfinished.url, "BEGIN; LOCK TABLE armazem_meta IN ACCESS SHARE MODE"):
        code, printed = migrate(unfinished.url, "--finish")
    assert code == 1 and "If a backup is running" in printed
    assert numbers(unfinished) == ["2", "2"]


def test_a_start_finishes_unless_it_is_postponed_or_refused(
    unfinished: Database, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ARMAZEM_BIN", binary())
    upgrade.finish_store(unfinished.url, "--no-finish was given")
    assert "not finished, because --no-finish was given" in capsys.readouterr().out
    with session(f"{unfinished.url}?application_name=armazem"):
        upgrade.finish_store(unfinished.url, None)
    assert "an older release is connected (sessions: 1; one is from 127.0.0.1)" in capsys.readouterr().err
    assert numbers(unfinished) == ["2", "2"]

    upgrade.finish_store(unfinished.url, None)
    assert "The upgrade is finished" in capsys.readouterr().out
    assert numbers(unfinished) == ["3", "3"]
    upgrade.finish_store(unfinished.url, None)
    assert tuple(capsys.readouterr()) == ("", "")
