"""A freshly installed Debian in a directory, made by debootstrap, with this machine's own mirror and settings for apt."""
import contextlib
import os
import platform
import shutil
import signal
import subprocess
import time
from pathlib import Path

from support.scratch import scratch_directory
from support.server import ROOT
from support.wait import until

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "armazem/distributions"
CACHE_SECONDS = 7 * 24 * 3600
COMPILED = "var/cache/ccache"  # This machine's ccache is mounted there, so the same Debian compiles nothing twice.
# Processes get their own view of mounts and processes. Both end with them, so nothing stays mounted or running, even if
# the tests are killed. debootstrap mounts /proc, too.
APART = ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount-proc", "--pid", "--fork", "--kill-child"]
ENTER = [*APART, "sh", "-c",
         f'mount -t proc proc "$0/proc" && mount --bind "$1" "$0/{COMPILED}" && root=$0 && shift && exec chroot "$root" "$@"']

# Devices are those of this machine, one by one. Its settings in /proc/sys and /sys cannot be changed.
BOOT = """set -e
mount --bind "$0" "$0"; cd "$0"
mount -t proc proc proc; mount --bind proc/sys proc/sys; mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sysfs sys; mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do touch dev/$device; mount --bind /dev/$device dev/$device; done
ln -s pts/ptmx dev/ptmx
pivot_root . mnt; umount -l mnt
exec env -i container=other PATH="$PATH" /lib/systemd/systemd"""


class NotHere(Exception):
    """A fresh system cannot be made here. The text says why."""


def _mirror():
    """Where apt gets the packages of this machine's own release."""
    system = platform.freedesktop_os_release()
    wanted = [system.get("VERSION_CODENAME"), "main"]
    if system["ID"] == "debian":
        listed = subprocess.run(["apt-get", "indextargets", "--format", "$(RELEASE) $(COMPONENT) $(REPO_URI)", "Created-By: Packages"],
                                capture_output=True, text=True, check=True, timeout=60).stdout
        for line in listed.splitlines():
            *source, address = line.split()
            if source == wanted:
                return address
    raise NotHere("apt has no source for Debian on this machine")


def _installed(release, mirror):
    """The archive of a system with nothing but apt and certificates. Made once a week."""
    archive = CACHE / f"{release}.tar"
    if archive.exists() and time.time() - archive.stat().st_mtime < CACHE_SECONDS:
        return archive
    CACHE.mkdir(parents=True, exist_ok=True)
    with scratch_directory() as work:
        done = subprocess.run([*APART, "debootstrap", "--variant=minbase", "--include=ca-certificates", release, work / "root", mirror],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=1200)
        if "Failed getting release file" in done.stdout + done.stderr:
            raise NotHere(f"this machine's mirror does not serve {release}")
        if "No such script" in done.stdout + done.stderr:
            raise NotHere(f"this machine's debootstrap does not know {release}")
        assert done.returncode == 0, f"debootstrap failed:\n{(done.stdout + done.stderr)[-3000:]}"
        unfinished = CACHE / f"{release}.{os.getpid()}"
        try:
            subprocess.run(["tar", "-C", work / "root", "--numeric-owner", "-cf", unfinished, "."], check=True, timeout=600)
            unfinished.replace(archive)
        finally:
            unfinished.unlink(missing_ok=True)
    return archive


class FreshSystem:
    def __init__(self, root):
        self.root = root
        self.compiled = Path(subprocess.check_output(["ccache", "--get-config", "cache_dir"], text=True, timeout=60).strip())
        for directory in (self.compiled, self.root / COMPILED):
            directory.mkdir(parents=True, exist_ok=True)
        self.environment = {name: value for name, value in os.environ.items() if name.lower().endswith("_proxy")}
        self.environment |= {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8",
                             "CCACHE_DIR": f"/{COMPILED}", "NODE_EXTRA_CA_CERTS": "/etc/ssl/certs/ca-certificates.crt"}

    def configure(self, release, mirror):
        """Lets the system reach the network as this machine does."""
        (self.root / "etc/apt/sources.list").write_text(f"deb {mirror} {release} main\n")
        for file in Path("/etc/apt/apt.conf.d").iterdir():
            if "Acquire::" in file.read_text():
                shutil.copy(file, self.root / "etc/apt/apt.conf.d")
        (self.root / "etc/dpkg/dpkg.cfg.d/armazem").write_text("force-unsafe-io\n")  # nobody needs this system after a crash
        for file in ("resolv.conf", "hosts"):
            shutil.copy(Path("/etc") / file, self.root / "etc" / file)
        for file in Path("/usr/local/share/ca-certificates").glob("*.crt"):
            shutil.copy(file, self.root / "usr/local/share/ca-certificates")
        self.run("update-ca-certificates")

    def copy_sources(self):
        """What is in this working tree, without what was built in it, into /armazem."""
        names = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT, capture_output=True,
                               text=True, check=True, timeout=60).stdout.split("\0")
        for name in names:
            if (ROOT / name).is_file():
                target = self.root / "armazem" / name
                target.parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(ROOT / name, target)

    def install_toolchain(self):
        """As the README says. It needs the sources."""
        shutil.copy(shutil.which("micromamba"), self.root / "usr/bin")
        self.run("/armazem/scripts/toolchain.sh", "/opt")
        self.environment["PATH"] = f"/opt/bin:{self.environment['PATH']}"

    def command(self, *arguments):
        return [*ENTER, self.root, self.compiled, *arguments]

    @contextlib.contextmanager
    def booted(self):
        """Systemd runs in it, with a network of its own. Commands run beside it. Yields a command that enters only that network."""
        mounts = map(str.split, Path("/proc/mounts").read_text().splitlines())
        group = Path(next(where for _, where, kind, *_ in mounts if kind == "cgroup2"), f"armazem-test-{os.getpid()}")
        group.mkdir()
        process = subprocess.Popen(["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', group, "setpriv", "--pdeathsig", "KILL",
                                    "unshare", "--mount", "--pid", "--fork", "--kill-child", "--cgroup", "--uts", "--ipc", "--net",
                                    "sh", "-c", BOOT, self.root], env=self.environment, stdin=subprocess.DEVNULL)
        try:
            first = until(lambda: _children(process), 30, "systemd")[0]
            self.command = lambda *arguments: ["nsenter", "-t", first, "-m", "-p", "-n", "-C", "-r", "-w", *arguments]
            until(lambda: subprocess.run(self.command("systemctl", "is-system-running"), capture_output=True, text=True).stdout.strip()
                  in ("running", "degraded"), 120, "the end of the boot")
            yield ["nsenter", "-t", first, "-n"]
        finally:
            vars(self).pop("command", None)
            process.kill()
            process.wait()
            until(lambda: "populated 0" in (group / "cgroup.events").read_text(), 30, "the end of systemd")
            for directory, _, _ in os.walk(group, topdown=False):
                os.rmdir(directory)

    def run(self, *arguments, seconds=900):
        """The output of a command that must succeed."""
        done = subprocess.run(self.command(*arguments), env=self.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=seconds)
        assert done.returncode == 0, f"{arguments} failed:\n{done.stdout[-3000:]}"
        return done.stdout


def _children(process):
    return Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()


def terminate(process, how=signal.SIGTERM):
    """Sends a signal to what a FreshSystem.command runs, and returns its exit code."""
    os.kill(int(_children(process)[0]), how)
    return process.wait(timeout=60)


@contextlib.contextmanager
def fresh_system(release):
    if os.geteuid() != 0 or shutil.which("debootstrap") is None:
        raise NotHere("a fresh system needs root and debootstrap")
    mirror = _mirror()
    archive = _installed(release, mirror)
    with scratch_directory() as directory:
        root = directory / "root"
        root.mkdir()
        subprocess.run(["tar", "-C", root, "--numeric-owner", "-xpf", archive], check=True, timeout=600)
        system = FreshSystem(root)
        system.configure(release, mirror)
        yield system
