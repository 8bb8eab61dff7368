"""Three machines that 0.2.0 has set up with its own scripts are backed up, upgraded and restored, by the guide."""

import time
from pathlib import Path

import pytest

from machines.operator_at_work import operator_at_work
from machines.test_life_of_a_cluster import client, rounded
from machines.traffic import CACHE_TTL_SECONDS, traffic


@pytest.mark.repeats
@pytest.mark.usefixtures("namespaces")
def test_from_0_2_0(program_0_2_0: Path, tmp_path: Path) -> None:
    with operator_at_work() as operator:
        try:
            released = operator.make_package(program_0_2_0, scripts_of="a593ab0")
            operator.install(operator.desk, released)
            operator.add_to_file(f'[settings]\ncache-ttl = "{CACHE_TTL_SECONDS}s"\n')
            operator.prepare(released)
            operator.start_together()
            alfa, bravo, _ = operator.hosts
            client(operator, alfa, "armazem put hello world")

            operator.install(alfa)
            said = alfa.fails("sudo armazem-cluster status")
            assert "degraded: configuration of alfa" in said and "Run on alfa: armazem-cluster restart" in said, said
            operator.type_in(alfa, "backup")
            with traffic(operator, tmp_path, redis=False) as load:
                begun = time.monotonic()
                for host in operator.hosts:
                    operator.download(host)
                    said = operator.type_in(host, "armazem-cluster restart")
                    assert ("The upgrade is finished" in said) == (host == operator.hosts[-1]), said
                print(f"upgrade of the servers: longest pauses {rounded(load.pauses(load.numbers, begun))}")
            for host in operator.hosts:
                said = operator.type_in(host, "status")
                assert "degraded" not in said and f"configuration of {host.name}" not in said, said
                assert host.succeeds("pgrep -ax etcd").count("--auto-compaction-mode") == 1
            assert "maximum_lag_on_failover" in alfa.succeeds(
                "patronictl -c /var/lib/*/postgres-1/patroni.yml show-config"
            )

            client(operator, alfa, "armazem put hello later")
            for host in operator.hosts:
                operator.type_in(host, "stop api worker")
            operator.type_in(alfa, "restore monday.dump")
            for host in operator.hosts:
                operator.type_in(host, "armazem-cluster start")
            assert client(operator, bravo, "armazem get hello") == "world"
        finally:
            operator.keep_logs(tmp_path / "logs")
