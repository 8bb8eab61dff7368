"""Three machines change their passwords while our library writes to them."""

import contextlib
import ctypes
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.machines.hosts import PORTS
from cluster.password_change import AS_TWINS
from cluster.rabbitmq import program_folders
from machines.network import CLONE_NEWNET
from machines.operator_at_work import operator_at_work
from support.live_changes import steady_writers
from support.old_passwords import Servers, passwords_in, reached_step
from support.wait import until

CURL = "curl -s -m 60 --cacert bundles/ca.pem -o /dev/null -w '%{http_code}'"


@pytest.fixture(scope="module")
def operator(namespaces, tmp_path_factory):
    with operator_at_work() as working:
        try:
            working.prepare()
            working.start_together()
            yield working
        finally:
            working.keep_logs(tmp_path_factory.mktemp("logs"))


def assert_changed(host, old, new):
    """The link gives this machine the ports of all servers."""

    def addresses(port, count):
        return [f"127.0.0.1:{PORTS.of(port, number + 1)}" for number in range(count)]

    def takes_cookie(cookie):
        control = f"ERL_EPMD_PORT={PORTS.of('epmd')} {program_folders()[0]}/rabbitmqctl -n armazem1@localhost"
        return host.run(f"{control} --erlang-cookie {cookie} eval ok.")[0] == 0

    def on_the_machine():
        with open(f"/proc/{host.pid}/ns/net") as network:
            assert ctypes.CDLL(None).setns(network.fileno(), CLONE_NEWNET) == 0
        found = {kind: addresses(kind, 3) for kind in ("postgres", "etcd", "patroni")}
        found |= {"redis": addresses("redis", 6), "rabbitmq": addresses("rabbitmq-management", 3)}
        Servers(found, takes_cookie).assert_changed(old, new)

    with ThreadPoolExecutor(1) as own_thread:
        own_thread.submit(on_the_machine).result()


@pytest.mark.slow
def test_no_write_fails_and_a_power_cut_only_delays_the_change(operator, monkeypatch):
    alfa, bravo, charlie = operator.hosts
    old, old_key = passwords_in(operator.bundles / "secrets"), operator.secret("own-api-key").strip()
    monkeypatch.setenv("SSL_CERT_FILE", str(operator.bundles / "ca.pem"))
    with operator.network.entered(), steady_writers(f"https://{alfa.address}:8000", operator.api_key()):
        operator.desk.succeeds("armazem-cluster bundle cluster.toml --new-passwords")
        assert "Start the same bundles on bravo and charlie" in operator.start(alfa)
        operator.start(bravo)
        operator.start(charlie)
        until(lambda: reached_step(bravo.data / "secrets") == AS_TWINS, 600, "bravo to use the interim users")
        bravo.kill()
        bravo.boot()
        bravo.succeeds("sudo armazem-cluster start")
        with contextlib.suppress(AssertionError):
            until(lambda: not any((host.data / "secrets/change.json").exists() for host in operator.hosts), 900, "")
        alfa.succeeds("sudo armazem-cluster status")
    new = passwords_in(operator.bundles / "secrets")
    assert [passwords_in(host.data / "secrets") for host in operator.hosts] == [new] * 3
    assert_changed(alfa, old, new)
    for key, status in (old_key, "401"), (operator.secret("own-api-key").strip(), "200"):
        ask = f"{CURL} -H 'Authorization: Bearer {key}' https://{charlie.address}:8000/cluster"
        assert operator.desk.succeeds(ask) == status
