"""scripts/release.sh on each release of Debian that the README names, and its package in another fresh system of that release."""
import configparser
import hashlib
import json
import re
import shlex
import shutil
import socket
import subprocess

import pytest

from applications.endpoint import Endpoint
from applications.three_queues import ThreeQueues
from shipped.packages.builds import RELEASES, install
from support.fresh_system import terminate
from support.manual import block_of
from support.replace_page import PASSWORD, block
from support.server import ROOT
from support.wait import SCALE

DATA, SETTINGS = "var/lib/armazem", "etc/armazem/armazem.toml"
WITH_KEY = "--api-key-file", f"/{DATA}/api-key"


@pytest.fixture(scope="module", params=[RELEASES[0], *(pytest.param(one, marks=pytest.mark.repeats) for one in RELEASES[1:])])
def release(request):
    """test_artifacts.py starts the service on every release."""
    return request.param


@pytest.fixture(scope="module")
def newer_package(made):
    return next((made.parent / "newer").glob("*.deb"))


class Service:
    """The command of the unit, run as systemd runs it: as its user, and with a socket for notifications."""

    def __init__(self, system):
        unit = configparser.ConfigParser(strict=False, interpolation=None)
        unit.read(system.root / "usr/lib/systemd/system/armazem.service")
        user = unit["Service"]["User"]
        self.system = system
        self.log = system.root / "service.log"
        address = system.root / "run/notify"
        address.unlink(missing_ok=True)
        self.notifications = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.notifications.bind(str(address))
        self.notifications.settimeout(30 * SCALE)
        address.chmod(0o666)
        as_user = "setpriv", "--reuid", user, "--regid", user, "--clear-groups"
        system.run(*as_user, *shlex.split(unit["Service"]["ExecStartPre"].replace("\\\n", " ")))
        command = system.command(*as_user, *shlex.split(unit["Service"]["ExecStart"]), "--port", "0")
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(command, env={**system.environment, "NOTIFY_SOCKET": "/run/notify"},
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def __enter__(self):
        try:
            assert self.notifications.recv(100) == b"READY=1"
        except TimeoutError:
            self.process.kill()
            raise AssertionError(f"the service is not ready:\n{self.log.read_text()}") from None
        lines = map(json.loads, self.log.read_text().splitlines())
        self.url = next(line["url"] for line in lines if "url" in line)
        return self

    def __exit__(self, *_):
        code = terminate(self.process)
        stopping = self.notifications.recv(100)
        self.notifications.close()
        assert (code, stopping) == (0, b"STOPPING=1"), self.log.read_text()

    def client(self, command, *arguments):
        return self.system.run("armazem", command, "--url", self.url, *WITH_KEY, *arguments)


def test_upgrade_and_removal_keep_the_data_and_purge_deletes_it(system, package, newer_package):
    install(system, package)
    with Service(system) as service:
        service.client("put", "greeting", "Olá")
    settings = system.root / SETTINGS
    settings.write_text(settings.read_text() + 'grace = "7s"\n')

    install(system, newer_package)
    with Service(system) as service:
        assert service.client("get", "greeting") == "Olá"
    assert 'grace = "7s"' in settings.read_text()

    system.run("apt-get", "remove", "-y", "armazem")
    assert not (system.root / "usr/bin/armazem").exists()
    install(system, newer_package)
    with Service(system) as service:
        assert service.client("get", "greeting") == "Olá"

    system.run("apt-get", "purge", "-y", "armazem")
    assert not (system.root / DATA).exists() and not settings.parent.exists()


def test_other_users_cannot_read_the_data(system, package):
    install(system, package)
    assert (system.root / DATA).stat().st_mode & 0o777 == 0o700
    with Service(system) as service, pytest.raises(AssertionError, match="401"):
        system.run("armazem", "list", "--url", service.url)


def test_under_systemd(system, package, newer_package):
    """An upgrade restarts the service. If an older program cannot use the data, its installation fails and says why."""
    install(system, package, "systemd", "rocksdb-tools")
    shutil.copy(package, system.root / "root/older.deb")
    shutil.copy(newer_package, system.root / "root/newer.deb")
    with system.booted():
        system.run("armazem", "put", *WITH_KEY, "greeting", "Olá")
        before = system.run("systemctl", "show", "--property", "MainPID", "armazem")
        system.run("dpkg", "--install", "/root/newer.deb")
        assert system.run("systemctl", "show", "--property", "MainPID", "armazem") != before
        assert system.run("armazem", "get", *WITH_KEY, "greeting") == "Olá"

        system.run("systemctl", "stop", "armazem")
        # Our limit on open files is one that ldb cannot open the change log with.
        system.run("setpriv", "--reuid", "armazem", "--regid", "armazem", "--clear-groups", "sh", "-c",
                   f"cd /{DATA}/data && sed -i s/max_open_files=.*/max_open_files=-1/ OPTIONS-* && "
                   "ldb --db=. --try_load_options --column_family=meta put format 99")
        with pytest.raises(AssertionError, match="has format 99.*Use the newer program"):
            system.run("dpkg", "--install", "/root/older.deb")
    system.run("apt-get", "purge", "-y", "armazem")


def test_the_service_continues_from_its_archive(system, package):
    install(system, package, "systemd")
    system.run("install", "-d", "-o", "armazem", "/var/backups/armazem/shop")
    settings = re.sub(r"(?m)^#(archive|restore)", r"\1", (system.root / SETTINGS).read_text())
    (system.root / SETTINGS).write_text(re.sub(r's3://[^"]+', "/var/backups/armazem/shop", settings))
    with system.booted():
        system.run("armazem", "put", *WITH_KEY, "greeting", "Olá")
        system.run("sh", "-c", f"systemctl stop armazem && rm -r /{DATA} && systemctl start armazem")
        assert system.run("armazem", "get", *WITH_KEY, "greeting") == "Olá"
    system.run("apt-get", "purge", "-y", "armazem")


def test_a_flushall_is_undone(system, package):
    install(system, package, "systemd", "sudo", "redis-tools")
    old, new = "/var/backups/armazem/before", "/var/backups/armazem/after"
    system.run("rm", "-rf", f"/{DATA}/data")
    system.run("install", "-d", "-o", "armazem", old, new)
    with (system.root / SETTINGS).open("a") as settings:
        settings.write(f'archive = "{old}"\nrestore-if-empty = true\nredis-port = 6379\nredis-allow-flush = true\n')
    with system.booted():
        flush = f"REDISCLI_AUTH=$(cat /{DATA}/api-key) redis-cli -p 6379 flushall"
        system.run("armazem", "put", *WITH_KEY, "a", "kept")
        system.run("sh", "-ec", f"{flush}; journalctl --sync")
        [point] = re.findall(r'"restore_at":"(.*?)"', system.run("sh", "-ec", block_of("operate/undo.md", "journalctl")))
        system.run("sh", "-ec", f"AT={point} URL={old} NEW_URL={new}\n" + block_of("operate/undo.md", "restore --config"))
        assert system.run("armazem", "get", *WITH_KEY, "a") == "kept" and system.run("ls", new)
    system.run("apt-get", "purge", "-y", "armazem")
    system.run("rm", "-rf", f"/{DATA}")


def purge_with_redis(system):
    """/var/lib/redis goes only with redis-tools. A later server would refuse it, because it names a store that is gone."""
    system.run("apt-get", "purge", "-y", "armazem", "redis-server", "redis-tools")


def test_replace_redis_and_go_back(system, package, tmp_path):
    """The commands are those of the manual. The system has its own network, so the usual ports are free."""
    install(system, package, "systemd", "sudo", "redis-server")
    with (system.root / "etc/redis/redis.conf").open("a") as settings:
        settings.write(f"requirepass {PASSWORD}\nmaxmemory 64mb\n")
    with system.booted() as in_its_network:
        queues, redis = ThreeQueues(tmp_path, in_its_network), Endpoint("127.0.0.1", 6379, PASSWORD)
        queues.add(redis)
        system.run("sh", "-ec", f"REDIS_PASSWORD={PASSWORD}\n" + block("systemctl restart"))
        assert "NOAUTH" in system.run("redis-cli", "-p", "6379", "get", "a")
        queues.prove(redis, lambda: system.run("systemctl", "restart", "armazem"))

        queues.add(redis)
        system.run("sh", "-ec", "echo port 6380 >>/etc/redis/redis.conf; rm /var/lib/redis/*; systemctl start redis-server")
        system.run("sh", "-ec", f"REDIS_PASSWORD={PASSWORD}\n" + block(":6380"))
        queues.finish(Endpoint("127.0.0.1", 6380, PASSWORD))
    purge_with_redis(system)


def test_the_service_in_place_of_redis(system, package):
    """The commands are those of the manual, and redis.conf is Debian's."""
    install(system, package, "systemd", "sudo", "redis-server")
    with (system.root / "etc/redis/redis.conf").open("a") as settings:
        settings.write(f"requirepass {PASSWORD}\nmaxmemory 64mb\n")
    redis = ("env", f"REDISCLI_AUTH={PASSWORD}", "redis-cli", "-p", "6379")
    with system.booted():
        for count, words in enumerate(["enable --now", "unmask", "enable --now"]):
            assert system.run(*redis, "incr", "visits") + system.run(*redis, "save") == f"{count + 1}\nOK\n"
            system.run("sh", "-ec", block_of("use/replace-redis.md", words))
            assert ("armazem_version" in system.run(*redis, "info")) == (words != "unmask")
            assert "NOAUTH" in system.run("redis-cli", "-p", "6379", "get", "visits")
        assert system.run(*redis, "get", "visits") == "3\n"
        system.run("sh", "-ec", block_of("use/replace-redis.md", "unmask"))
    purge_with_redis(system)


def test_a_flushall_is_undone_in_place_of_redis(system, package):
    install(system, package, "systemd", "sudo", "redis-server")
    old, new = "/var/backups/armazem/redis-before", "/var/backups/armazem/redis-after"
    system.run("install", "-d", "-o", "redis", old, new)
    page = "use/replace-redis.md"
    with system.booted():
        system.run("sh", "-ec", block_of(page, "enable --now") + f"NEW_URL={old}\n" + block_of(page, "archive.conf"))
        drill = f"armazem restore --archive {old} --to /tmp/drill"
        system.run("timeout", "120", "sh", "-c", f"until {drill}; do sleep 0.2; done")
        system.run("sh", "-ec", "redis-cli -p 6379 set a kept; redis-cli -p 6379 flushall; journalctl --sync")
        [point] = re.findall(r'"restore_at":"(.*?)"', system.run("journalctl", "-u", "armazem-redis"))
        steps = block_of("operate/undo.md", "stop armazem-redis") + block_of(page, "archive.conf")
        system.run("sh", "-ec", f"AT={point} URL={old} NEW_URL={new}\n{steps}")
        assert system.run("redis-cli", "-p", "6379", "get", "a") == "kept\n" and system.run("ls", new)
        system.run("sh", "-ec", block_of(page, "unmask") + "rm -r /etc/systemd/system/armazem-redis.service.d")
    purge_with_redis(system)


def test_the_settings_for_other_machines_work_as_they_say(system, package):
    install(system, package, "systemd", "sudo", "redis-tools")
    settings = system.root / SETTINGS
    lines = settings.read_text().replace("#redis-port", "redis-port").splitlines(keepends=True)
    [create] = re.findall(r"sudo .*", "".join(lines))
    assert create in (ROOT / "docs/operate/server.md").read_text("utf-8")
    with system.booted():
        [key] = re.findall(r"\w{16}\.\w{64}", system.run("sh", "-c", create))
        settings.write_text("".join([*lines[:-1], lines[-1].removeprefix("#")]))
        system.run("systemctl", "restart", "armazem")
        assert system.run("env", f"REDISCLI_AUTH={key}", "redis-cli", "-h", "127.0.0.2", "-p", "6379", "eval", "return 7", "0") == "7\n"
    system.run("apt-get", "purge", "-y", "armazem")


def test_the_worker_waits_for_its_settings_which_other_users_cannot_read(system, package):
    install(system, package)
    assert system.run("stat", "--format", "%U %G %a", "/etc/armazem/worker.toml").strip() == "root armazem 640"
    assert not list((system.root / "etc/systemd/system").glob("*/armazem-worker.service"))


@pytest.mark.parametrize("unit", ["armazem.service", "armazem-worker.service", "armazem-redis.service"])
def test_systemd_has_no_complaints_about_the_unit(system, package, unit):
    install(system, package, "systemd", "man-db")
    assert system.run("systemd-analyze", "verify", unit) == ""
    # 0 is best, 10 worst. A server needs the network, which costs most of it.
    system.run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)


def test_the_package_makes_bundles_and_has_a_unit_for_them(system, package):
    install(system, package, "python3", "openssl", "systemd", "man-db")
    assert system.run("systemd-analyze", "verify", "armazem-cluster.service") == ""
    assert not list((system.root / "etc/systemd/system").glob("*/armazem-cluster.service"))
    (system.root / "root/cluster.toml").write_text("[machines]\na = 10.0.0.1\nb = 10.0.0.2\nc = 10.0.0.3\n")
    system.run("armazem-cluster", "bundle", "/root/cluster.toml")
    with pytest.raises(AssertionError, match="not for this machine|haproxy is not installed"):
        system.run("armazem-cluster", "start", "/root/bundles/a.bundle")


def test_lintian_has_no_complaints_about_the_package(package):
    if not shutil.which("lintian"):
        pytest.skip("no lintian here")
    done = subprocess.run(["lintian", "--fail-on", "error,warning", package], capture_output=True, text=True, timeout=300 * SCALE)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_other_files_of_a_release(made, package):
    sums = dict(reversed(line.split()) for line in (made / "SHA256SUMS").read_text().splitlines())
    assert sums[package.name] == hashlib.sha256(package.read_bytes()).hexdigest()
    assert sums.keys() == {file.name for file in made.iterdir()} - {"SHA256SUMS"}
    assert (made / "notes.md").read_text().strip()
