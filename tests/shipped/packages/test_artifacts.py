"""./start.sh, the package and the tarball pass the shared test in a freshly installed Debian."""

import contextlib
import json
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from shipped.packages.builds import BUILD_SECONDS, Builds, install, new_system
from support.artifacts import Running, prove
from support.fresh_system import FreshSystem, terminate
from support.server import ROOT
from support.wait import until

FREE_PORTS = ("--port", "0", "--redis-port", "0")


class Foreground:
    """A command that becomes the server."""

    def __init__(self, system: FreshSystem, *command: str, start_seconds: int = 60) -> None:
        self._start_seconds = start_seconds
        self._system, self._command = system, system.command(*command, *FREE_PORTS)
        self._log = system.root / "server.log"
        self._log.write_text("")

    def log(self) -> str:
        return self._log.read_text()

    def start(self) -> Running:
        earlier = len(self.log())
        with self._log.open("a") as log:
            self._process = subprocess.Popen(
                self._command, env=self._system.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

        def has_started() -> bool:
            assert self._process.poll() is None, f"it has ended:\n{self.log()[-5000:]}"
            return bool(re.search(r"listening.*port.*\n", self.log()[earlier:]))

        until(has_started, self._start_seconds, "the server to listen", every=0.2)
        said = {line["msg"]: line for line in map(json.loads, re.findall(r"(?m)^(\{.*)\n", self.log()))}
        assert "listening" in said, f"the log is not JSON:\n{self.log()[-3000:]}"
        return Running(said["listening"]["port"], said["Redis protocol"]["port"])

    def kill_and_restart(self) -> Running:
        terminate(self._process, signal.SIGKILL)
        return self.start()

    def prove(self) -> None:
        try:
            prove(self.start(), self.kill_and_restart, self.log)
            assert terminate(self._process) == 0
        finally:
            self._process.kill()
            self._process.wait()


def test_start_installs_builds_and_serves(builds: Builds, release: str) -> None:
    Foreground(builds.system_with_sources(release), "/armazem/start.sh", start_seconds=BUILD_SECONDS).prove()


def test_the_package_under_systemd(system: FreshSystem, package: Path) -> None:
    """The Redis port is turned on as the file of settings says."""
    install(system, package, "systemd")
    settings = system.root / "etc/armazem/armazem.toml"
    settings.write_text(settings.read_text().replace("#redis-", "redis-"))
    password = "the password of a test"
    (system.root / "var/lib/armazem/redis-password").write_text(f"{password}\n")

    def state() -> str:
        return system.run("systemctl", "show", "--property", "NRestarts,ActiveState", "armazem")

    def kill_and_restart() -> Running:
        system.run("systemctl", "kill", "--signal", "KILL", "armazem")
        until(lambda: state().split() == ["NRestarts=1", "ActiveState=active"], 60, "systemd to start it", every=0.2)
        return running

    def log() -> str:
        system.run("journalctl", "--sync")
        return system.run("journalctl", "--unit", "armazem", "--output", "cat")

    assert "/lib/armazem/gcc/libstdc++.so.6" in system.run("ldd", "/usr/bin/armazem")
    # An exception passes from Debian's toml++ to the program.
    (system.root / "tmp/bad.toml").write_text("port = [\n")
    assert system.run("sh", "-c", "armazem settings --config /tmp/bad.toml; echo $?").endswith("\n2\n")
    with system.booted() as in_its_network:
        running = Running(8000, 6379, password, in_its_network)
        prove(running, kill_and_restart, log)


@pytest.mark.parametrize("target", ["on-bookworm", "on-trixie"])
def test_the_tarball_needs_neither_packages_nor_root(
    builds: Builds, release: str, target: str, stack: contextlib.ExitStack
) -> None:
    if (release, target) == ("trixie", "on-bookworm"):
        pytest.skip("a tarball needs a C library that is at least as new as that of its build")
    bare = new_system(stack, target.removeprefix("on-"))
    shutil.copy(next(builds.files(release).glob("*-linux-*.tar.gz")), bare.root / "tmp/archive.tar.gz")
    # A change of the user would clear the signal that ends the server if this test fails.
    nobody = "setpriv", "--pdeathsig", "keep", "--reuid", "nobody", "--regid", "nogroup", "--clear-groups"
    bare.run(*nobody, "sh", "-ec", "cd /tmp; tar xf archive.tar.gz; mv armazem-* 'any folder'")
    assert all(
        list((bare.root / "tmp/any folder/licences").glob(name)) for name in ("librocksdb*", "liblua*", "libstdc++")
    )
    program = (*nobody, "/tmp/any folder/bin/armazem")
    Foreground(bare, *program, "serve", "--data", "/tmp/data").prove()
    assert "--rate" in bare.run(*program, "bench", "--help")


def test_the_runtime_packages_are_enough(builds: Builds, release: str, stack: contextlib.ExitStack) -> None:
    """For deploy/Dockerfile, which installs the program's libraries by name."""
    other = new_system(stack, release)
    subprocess.run(["dpkg-deb", "-x", next(builds.files(release).glob("*.deb")), other.root / "opt"], check=True)
    shutil.copy(ROOT / "scripts/packages.sh", other.root / "tmp")
    packages = "DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $runtime_packages"
    other.run("bash", "-c", f". /tmp/packages.sh && apt-get update && {packages}")
    assert "armazem" in other.run("/opt/usr/bin/armazem", "--version")
    assert "armazem bench" in other.run("/opt/usr/bin/armazem", "bench", "--help")


def test_the_sbom_names_what_is_linked_and_what_is_inside(made: Path) -> None:
    names = {one["name"] for one in json.loads((made / "armazem.cdx.json").read_text())["components"]}
    assert {"libc6", "libstdc++", "libpq5", "swagger-ui-dist", "liblua5.1-0-dev", "libcli11-dev"} <= names
    assert any(name.startswith("librocksdb") for name in names)
