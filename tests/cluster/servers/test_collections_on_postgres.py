"""The doctor's check of paged collections, and their export and import, on a real PostgreSQL."""

import contextlib
import subprocess
import threading
from collections.abc import Iterator

import pytest

from support.commands import finish, start, url_of
from support.doctor import doctor
from support.large_collections import TYPES, content, fill, page_counts
from support.own_servers import Database
from support.resp import RespConnection
from support.server import Server, run_to_exit

A_LEAF = "SELECT key FROM armazem_records WHERE key > '\\xff70616765' AND key < '\\xff70616766' AND form <> 3 LIMIT 1"


@pytest.fixture
def server(database: Database) -> Iterator[Server]:
    code, printed = run_to_exit("migrate", "--store", database.url)
    assert code == 0, printed
    options = ("--store", database.url, "--redis-port", "0", "--page-size", "64", "--value-max", "64KiB")
    with contextlib.closing(Server(*options)) as own:
        yield own.start()


@pytest.fixture
def redis(server: Server) -> Iterator[RespConnection]:
    with RespConnection(server.redis_address) as connection:
        yield connection


def test_writes_cause_no_finding(database: Database, redis: RespConnection) -> None:
    fill(redis, "stays", "zset", 2000)  # Its pages need several statements.
    stop = threading.Event()

    def write() -> None:
        while not stop.is_set():
            for kind in TYPES:
                fill(redis, "next", kind, 50)
                redis("RENAME", "next", kind)
            redis("LTRIM", "list", 10, 30)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        counts = [page_counts(doctor("--store", database.url)) for _ in range(5)]
    finally:
        stop.set()
        writer.join()
    assert all(pages > 4000 for _, pages, _ in counts)


@pytest.mark.parametrize(
    ("damage", "finding", "words"),
    [
        (f"DELETE FROM armazem_records WHERE key = ({A_LEAF})", "problem", "is missing"),
        (f"UPDATE armazem_records SET value = 'x' WHERE key = ({A_LEAF})", "problem", "is malformed"),
        ("DELETE FROM armazem_records WHERE key = 'queue'", "warning", "no collection owns"),
    ],
)
def test_planted_damage(database: Database, redis: RespConnection, damage: str, finding: str, words: str) -> None:
    fill(redis, "queue", "list", 100)
    # The head lies behind more rows than one statement looks at.
    database.sql(
        "INSERT INTO armazem_records SELECT ('a' || n)::bytea, version, false, 0, '', '', NULL, history, NULL "
        "FROM armazem_records, generate_series(1, 12000) AS n WHERE key = 'queue'"
    )
    assert page_counts(doctor("--store", database.url))[0] == 1
    database.sql(damage)
    named = ["'queue'"] if finding == "problem" else []
    doctor("--store", database.url).assert_only(f"{finding} store collections", words, *named)


def test_export_and_import(database: Database, server: Server, redis: RespConnection) -> None:
    for kind in TYPES:
        fill(redis, kind, kind, 1000)
    exported = finish(start("export", "--url", url_of(server)))
    assert (exported.code, exported.out.count("part_base64") >= len(TYPES)) == (0, True), exported.err
    done = finish(start("import", "--url", url_of(server), "--prefix", "copy/", stdin=subprocess.PIPE), exported.out)
    assert done.code == 0, done
    assert [content(redis, f"copy/{kind}") for kind in TYPES] == [content(redis, kind) for kind in TYPES]
    listed = finish(start("list", "--url", url_of(server), "--long")).out.splitlines()
    assert len({line.split()[0] for line in listed}) == len(TYPES), "the copies have the same versions"
    assert page_counts(doctor("--store", database.url))[0] == 2 * len(TYPES)
