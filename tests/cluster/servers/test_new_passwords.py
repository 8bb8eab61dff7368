"""--new-passwords on a native cluster, while our library writes to it."""

import os
import signal
import subprocess

import pytest

from cluster import Cluster
from cluster.password_change import AS_TWINS
from cluster.ports import pick_base
from support.guide import Shell
from support.live_changes import steady_writers
from support.old_passwords import Servers, passwords_in, reached_step
from support.wait import until


def servers_of(cluster):
    def addresses(port, count):
        return [f"127.0.0.1:{cluster.settings.ports.of(port, number + 1)}" for number in range(count)]

    def takes_cookie(cookie):
        try:
            return bool(cluster.components["rabbitmq-3"].control("--erlang-cookie", cookie, "eval", "ok."))
        except RuntimeError:
            return False

    found = {kind: addresses(kind, 3) for kind in ("postgres", "etcd", "patroni")}
    found |= {"redis": addresses("redis", 6), "rabbitmq": addresses("rabbitmq-management", 3)}
    return Servers(found, takes_cookie)


def kill_in_the_middle(shell, command, secrets):
    with subprocess.Popen(
        command, shell=True, cwd=shell.folder, env=shell.environment(command), start_new_session=True
    ) as process:
        until(lambda: process.poll() is not None or reached_step(secrets) == AS_TWINS, 600, "the interim users")
        os.killpg(process.pid, signal.SIGKILL)


@pytest.mark.slow
def test_no_write_fails_and_a_repetition_finishes_an_interrupted_change(scratch, tmp_path):
    shell, base, data = Shell(tmp_path), pick_base(apis=2), scratch / "data"
    start, secrets = f"./start.sh --cluster --data {data}", data / "secrets"
    try:
        shell.succeeds(f"{start} --port {base} --port-base {base} --apis 2 --workers 1")
        cluster, old = Cluster.load(data), passwords_in(secrets)
        primary = cluster.patroni_primary()
        with steady_writers(f"http://127.0.0.1:{base}", None):
            kill_in_the_middle(shell, f"{start} --new-passwords", secrets)
            assert "degraded: passwords: their change has done 1 of 4 steps" in shell.run(f"{start} --status")[1]
            # Each of them must start again with the logins of this step.
            standby = next(node for node in cluster.tiers["sql"].servers if node is not primary)
            for name in "rabbitmq-2", "redis-4", "etcd-3", standby.name:
                cluster.kill(name)
            assert "All inner passwords are new" in shell.succeeds(f"{start} --new-passwords")
        new = passwords_in(secrets)
        servers_of(cluster).assert_changed(old, new)
        assert cluster.patroni_primary() is primary
        shell.succeeds(f"{start} --status")
        shell.succeeds(f"./stop.sh --data {data}")
        shell.succeeds(start)
        servers_of(cluster).assert_changed(old, new)
    finally:
        shell.succeeds(f"./stop.sh --data {data}")
