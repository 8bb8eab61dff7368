"""The archive of three machines, by docs/cluster/machines.md. Each test continues the one before."""

import re
import shlex
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.machines.store import TURN
from machines.operator_at_work import block, operator_at_work
from support.wait import until


@pytest.fixture(scope="module")
def operator(namespaces, tmp_path_factory):
    with operator_at_work() as working:
        try:
            working.add_to_file(block("toml", "[settings]") + "redis-allow-flush = true\n")
            working.prepare()
            working.start_together()
            yield working
        finally:
            working.keep_logs(tmp_path_factory.mktemp("logs"))


def redis(operator, words, host=None):
    client = "REDISCLI_AUTH=$(cat bundles/api-key) redis-cli --tls --cacert bundles/ca.pem -p 6379"
    return operator.desk.succeeds(f"{client} -h {(host or operator.hosts[0]).address} {words}").split()


def restore(operator, at):
    assert "Restored the state of" in operator.hosts[1].succeeds(f"AT={at}\n{block('sh', 'restore --at')}")


def set_up_slowly(operator):
    """The service of a machine that could not start does this again and again, but only for a moment."""
    statements = f"{TURN} BEGIN; REVOKE CONNECT ON DATABASE armazem FROM PUBLIC; SELECT pg_sleep(3); COMMIT;"
    address = "host=127.0.0.1,127.0.0.1,127.0.0.1 port=26432,26433,26434 target_session_attrs=primary"
    login = f"PGPASSWORD={operator.secret('postgres-operator')} psql '{address} user=operator dbname=postgres'"
    operator.hosts[0].succeeds(f"{login} -c {shlex.quote(statements)}")


def test_a_running_cluster_gets_an_archive_without_a_restart(operator):
    alfa = operator.hosts[0]
    pids = {file: file.read_text() for host in operator.hosts for file in host.data.glob("pids/*.pid")}
    operator.add_to_file(block("toml", "archive ="))
    operator.make_bundles()
    operator.type_in(operator.desk, "scp")
    assert "is no directory" in alfa.fails("armazem-cluster start alfa.bundle")
    alfa.succeeds("mkdir -p /mnt/backup/shop")
    operator.hand_out(operator.hosts)
    assert "archive: it restores the times" in operator.type_in(alfa, "status")
    assert "Wrote and checked" in operator.type_in(alfa, "drill.dump")
    assert {file: file.read_text() for file in pids} == pids


def test_a_directory_that_is_not_shared_is_reported(operator):
    standby = operator.hosts[int(re.search(r"postgres-(\d) .*ok, standby", operator.status())[1]) - 1]
    standby.succeeds("mount -t tmpfs tmpfs /mnt/backup/shop")
    until(lambda: f"postgres-{standby.number} does not reach it" in operator.status(), 120, "the report", every=2)
    standby.succeeds("umount /mnt/backup/shop")


def test_a_flush_is_undone_after_the_primary_was_cut_off(operator):
    """The old primary still reaches the archive."""
    number = int(re.search(r"postgres-(\d) .*ok, primary", operator.status())[1])
    old, other = operator.hosts[number - 1], operator.hosts[number % 3]
    redis(operator, "RPUSH jobs before")
    old.cut_off()
    assert redis(operator, "RPUSH jobs after", other) == ["2"]
    old.reconnect()
    at = time.time()
    assert redis(operator, "FLUSHALL", other) == ["OK"]
    assert "gap" not in operator.wait_until_healthy()
    for host in operator.hosts:
        operator.type_in(host, "stop api worker")
    restore(operator, at)
    operator.start_together()
    assert redis(operator, "LRANGE jobs 0 -1") == ["before", "after"]


def test_three_empty_machines_continue(operator):
    for host in operator.hosts:
        host.kill()
    operator.hosts = [operator.new_machine(lost.name, lost.address) for lost in operator.hosts]

    def start(host):
        operator.type_in(operator.desk, "scp", about=host)
        assert "restore --at now" in (said := host.fails(f"armazem-cluster start {host.name}.bundle")), said
        assert not re.search(":(8000|6379) ", host.succeeds("ss -Hlnt"))

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(start, operator.hosts))
    with ThreadPoolExecutor() as pool:
        restoring = pool.submit(restore, operator, "now")
        while not restoring.done():
            set_up_slowly(operator)
        restoring.result()
    operator.start_together()
    assert redis(operator, "LRANGE jobs 0 -1") == ["before", "after"]
    assert "archive: it restores the times" in operator.type_in(operator.hosts[0], "status")
