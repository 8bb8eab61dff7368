"""One of three machines is a fresh Debian with the real package, apt, sudo, systemd and keepalived."""

import contextlib
import platform
import re
import shutil
import time

import pytest

from machines.floating_address import ADDRESS, give_address_to, holders
from machines.network import PATH, Host, Network, why_not_here
from machines.operator_at_work import block, operator_at_work
from machines.traffic import CACHE_TTL_SECONDS, traffic
from support.fresh_system import FreshSystem
from support.wait import until


@pytest.fixture(scope="module")
def release():
    """All machines need the same one, and the two others have this computer's."""
    if reason := why_not_here() or (not shutil.which("keepalived") and "keepalived is not installed"):
        pytest.skip(f"not run: {reason}")
    return platform.freedesktop_os_release()["VERSION_CODENAME"]


class SystemdHost(Host):
    """Its network comes up only after the boot, as with a slow DHCP server."""

    def __init__(self, network: Network, name: str, address: str, system: FreshSystem) -> None:
        super().__init__(network, name, address)
        self.system, self.data = system, system.root / "var/lib/armazem-machine"
        self.home.rmdir()
        self.home.symlink_to(system.root / "root")

    def boot(self) -> None:
        self.process = contextlib.ExitStack()
        _, _, first, _ = self.process.enter_context(self.system.booted())
        self.pid = int(first)
        self.plug_in()

    def kill(self) -> None:
        if self.process:
            self.unplug()
            self.process.close()
            self.process = None

    def command(self, script: str) -> tuple[list[str], dict[str, str]]:
        return self.system.command("bash", "-ec", f"cd\n{script}"), {"PATH": PATH, "HOME": "/root", "LANG": "C.UTF-8"}


@pytest.fixture(scope="module")
def operator(system, package, tmp_path_factory):
    shutil.copy(package, system.root / "root")
    (system.root / "etc/apt/apt.conf.d/yes").write_text('APT::Get::Assume-Yes "true";\n')
    system.environment["DEBIAN_FRONTEND"] = "noninteractive"
    system.run("apt-get", "install", "--no-install-recommends", "systemd", "systemd-sysv", "sudo", "procps")
    install = block("sh", "systemctl disable").splitlines()[0]
    system.run("sh", "-c", f"cd && {install.removeprefix('sudo')} --download-only")  # Later it reaches no mirror.
    with operator_at_work() as working:
        try:
            settings = block("toml", "[settings]") + block("toml", "floating-address")
            working.add_to_file(f'{settings}cache-ttl = "{CACHE_TTL_SECONDS}s"\n')
            first, *others = re.findall(r'(\w+) = "(.*)"', block("toml", "[machines]"))
            alfa = SystemdHost(working.network, *first, system)
            working.network.hosts.append(alfa)
            alfa.boot()
            working.type_in(alfa, "systemctl disable")
            working.hosts = [alfa, *(working.new_machine(*pair) for pair in others)]
            working.make_bundles()
            working.start_together()
            yield working
        finally:
            working.keep_logs(tmp_path_factory.mktemp("logs"))


def at_the_address(operator, words):
    login = "ARMAZEM_CA_FILE=bundles/ca.pem ARMAZEM_API_KEY_FILE=bundles/api-key"
    return operator.desk.run(f"ARMAZEM_URL=https://{ADDRESS}:8000 {login} armazem {words}")


def servers_on(host):
    names = set(host.succeeds("ps -eo comm=").split())
    return names & {"armazem", "postgres", "patroni", "etcd", "beam.smp", "redis-server", "haproxy", "keepalived"}


def shut_down(host):
    """All units stop as before a reboot, but systemd stays, so that the test sees what is left."""
    host.succeeds("systemctl isolate rescue.target")
    until(lambda: host.run("systemctl is-active armazem-cluster")[1].strip() == "inactive", 120, "its end", every=0.5)
    assert not servers_on(host)
    host.kill()


@pytest.mark.parametrize("end", [SystemdHost.kill, shut_down])
def test_it_returns_by_itself_after_a_reboot(operator, tmp_path, end):
    alfa = operator.hosts[0]
    operator.wait_until_healthy()
    give_address_to(operator, alfa)
    assert at_the_address(operator, f"put greeting {end.__name__}")[0] == 0
    with traffic(operator, tmp_path) as load:
        begun = time.monotonic()
        end(alfa)
        until(lambda: end.__name__ in at_the_address(operator, "get greeting")[1], 60, "the address", every=0.5)
        alfa.boot()
        load.wait_until_served(load.numbers)
        print(load.pauses([1, 2], begun))
        operator.wait_until_healthy()
    assert len(holders(operator)) == 1


def test_the_commands_of_the_guide(operator):
    alfa = operator.hosts[0]
    operator.type_in(alfa, "armazem-cluster restart")
    assert "Wrote and checked" in operator.type_in(alfa, "backup monday.dump")
    give_address_to(operator, alfa)
    alfa.succeeds("sudo armazem-cluster stop")
    assert not servers_on(alfa) and alfa not in holders(operator)
    operator.type_in(alfa, "armazem-cluster start")
    operator.wait_until_healthy()
    assert alfa.succeeds("systemctl show --value -p NRestarts armazem-cluster").strip() == "0"
