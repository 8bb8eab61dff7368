"""The usual user can use what was created in PostgreSQL while clients logged in as its twin."""

import subprocess
from dataclasses import replace

import pytest

from cluster import Cluster, backup, dumps, passwords
from cluster.native import Processes
from cluster.password_change import ACCEPTING, AS_TWINS, OF_PROCESSES, OF_SERVERS, RENEWED, PasswordChange
from support.server import binary

pytestmark = pytest.mark.slow


def migrate(cluster):
    subprocess.run([binary(), "migrate"], env={"ARMAZEM_STORE": cluster.store_url()}, check=True, timeout=120)


def take_step(cluster, step):
    present = cluster.settings.password_change()
    following = replace(present, step=step, completed=step)
    passwords.change_roles(Processes(cluster), present, following)
    cluster.settings.record(following)


@pytest.fixture
def cluster(scratch):
    """Only PostgreSQL runs, and its clients log in as the twins."""
    made = Cluster.make(scratch / "data", free_ports=True, sql="single")
    try:
        made.start("sql")
        old = {name: made.settings.secret(name) for name in (*OF_PROCESSES, *OF_SERVERS)}
        made.settings.record(PasswordChange(old, dict.fromkeys(old, "new"), ACCEPTING, ACCEPTING))
        take_step(made, AS_TWINS)
        yield made
    finally:
        made.stop()


def owners(cluster, database):
    query = "SELECT DISTINCT tableowner FROM pg_tables WHERE schemaname = 'public'"
    return backup.primary(cluster).sql(query, database).split()


def test_clients_move_back_after_a_migration(cluster):
    migrate(cluster)
    take_step(cluster, RENEWED)
    migrate(cluster)
    assert owners(cluster, "armazem") == ["armazem"]


def test_a_restore_serves_machines_that_have_moved_back_already(cluster, tmp_path):
    migrate(cluster)
    server = backup.primary(cluster)
    dumps.write(server, tmp_path / "one.dump")
    backup.fill_staging(server, backup.migration_of(cluster, server), tmp_path / "one.dump")
    assert owners(cluster, backup.STAGING) == ["armazem"]
