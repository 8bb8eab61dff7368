"""The first connection raises both numbers of an older SQL schema."""

from support.own_servers import Database
from support.resp import RespConnection
from support.server import run_to_exit


def numbers(database: Database) -> list[str]:
    return database.sql("SELECT number FROM armazem_meta WHERE name LIKE 'schema%' ORDER BY name").split()


def migrate(database: Database) -> tuple[int, str]:
    return run_to_exit("migrate", "--store", database.url, seconds=60)


def make_schema_2(database: Database) -> list[str]:
    """Returns the numbers of a new database."""
    assert migrate(database) == (0, "store: the tables exist\n")
    current = numbers(database)
    database.sql("UPDATE armazem_meta SET number = 2 WHERE name LIKE 'schema%'")
    return current


def test_migrate_raises_both_numbers_and_the_doctor_changes_none(database):
    current = make_schema_2(database)
    code, printed = run_to_exit("doctor", "--store", database.url)
    assert code in (0, 3) and "the tables have schema 2" in printed and "armazem migrate" in printed
    assert numbers(database) == ["2", "2"]
    for _ in range(2):
        assert migrate(database) == (0, "store: the tables exist\n")
        assert numbers(database) == current


def test_a_server_on_schema_2_takes_lists(database, start_server):
    current = make_schema_2(database)
    server = start_server("--store", database.url, "--redis-port", "0")
    with RespConnection(server.redis_address) as redis:
        assert redis("RPUSH", "jobs", "first") == 1
    assert numbers(database) == current
