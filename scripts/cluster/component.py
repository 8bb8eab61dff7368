"""The common part of all components: one daemon, one directory, one health check."""
import contextlib
import os
import pwd
import re
import shutil
import signal

from cluster import configuration, ports, processes
from cluster.daemon import Daemon
from cluster.password_change import PasswordChange
from cluster.settings import SYSTEM_DATA, owner_of, write_private
from cluster.waiting import TimedOut, until_well


class ComponentFailed(Exception):
    """A component did not start. The text has the reason, and log_tail the end of its log."""

    def __init__(self, component, reason):
        super().__init__(f"{component.name}: {reason}")
        self.component = component.name
        self.log = component.daemon.log
        self.log_tail = component.daemon.log_tail()


class Component:
    # If root starts it, the component runs as the user of its distribution package.
    user = None
    start_seconds = 60
    stop_seconds = 30
    stop_signal = signal.SIGTERM
    # How often it is started again if it ends while a start waits for it.
    relaunches = 0
    poll_seconds = 0.1
    # This regular expression matches the parts of its files and arguments that depend on the moment of its start.
    incidental = ""
    # Some servers replace their command line, which then cannot be compared.
    keeps_arguments = True

    def __init__(self, settings, name):
        self.settings = settings
        self.name = name
        self.number = int(name.rpartition("-")[2]) if "-" in name and name[-1].isdigit() else 0
        self.home = settings.data / name
        self.daemon = Daemon(name, settings.data / "pids" / f"{name}.pid", settings.data / "logs" / f"{name}.log")
        # It exists while the process may not have read the files that are on disk.
        self.unloaded = self.daemon.pid_file.with_suffix(".unloaded")

    # Each kind of component defines these.

    def listens(self):
        """{port: purpose}, checked before the start."""
        raise NotImplementedError

    def require_ports(self):
        ports.require_free(self.listens())

    def files(self):
        """Returns {path: text} of its configuration, and writes nothing."""
        return {}

    def prepare(self):
        """Writes the configuration before each start. Must keep the data."""
        for path, text in self.files().items():
            write_private(path, text)

    def command(self):
        raise NotImplementedError

    def environment(self):
        return {}

    def answers(self):
        """None if the process answers, otherwise the problem. This is enough for the next step of the setup."""
        return self.problem()

    def problem(self):
        """None if the component works in the cluster, otherwise the problem in one sentence. Takes a few seconds at
        most."""
        raise NotImplementedError

    def note(self):
        """What `--status` says about a healthy component."""
        return "ok"

    def use_passwords(self, change: PasswordChange) -> None:
        """Gives a running server the logins of this step, without a restart."""

    # The same for all components.

    def rewrite(self, name: str) -> None:
        """Writes one file of a running process."""
        write_private(self.home / name, self.files()[self.home / name], owner_of(self.home))

    def running(self):
        return self.daemon.running() is not None

    def launch(self):
        """Starts the process; does not wait for it."""
        if self.running():
            return
        self.clear()
        self.require_ports()
        self.home.mkdir(mode=0o700, exist_ok=True)
        self.give(self.home)
        self.prepare()
        self.give(self.home)
        self.daemon.start(self.as_user(self.command()), {**base_environment(), **self.environment()}, self.home)
        self.unloaded.unlink(missing_ok=True)

    @contextlib.contextmanager
    def reloading(self):
        """Writes the configuration of a running process. The block must make the process read it."""
        self.unloaded.touch()
        self.prepare()
        yield
        self.unloaded.unlink(missing_ok=True)

    def differences(self):
        """Names what a start would give the process, and the running one does not have."""
        def essence(*words):
            return [configuration.with_real_paths(re.sub(self.incidental, "", word)) for word in words]
        pid = self.daemon.running()
        if not pid:
            return []
        with configuration.cores_of(pid):
            found = configuration.differing(self.files(), self.incidental)
            if self.keeps_arguments and essence(*processes.command_of(pid)[1:]) != essence(*self.command()[1:]):
                found.append("command line")
            if present := processes.environment_of(pid):
                found += [name for name, value in self.environment().items()
                          if name != "PATH" and essence(present.get(name, "")) != essence(value)]
        return found + ["unfinished reload"] * self.unloaded.exists()

    def clear(self):
        """Stops remains of a crash: workers whose master is gone, which still hold its port."""
        if not self.running():
            self.daemon.kill()

    def drops_root(self):
        return self.user is not None and os.geteuid() == 0

    def give(self, path):
        """Gives the path, with everything below it, to the component's user."""
        if not self.drops_root():
            return
        for parent in self.settings.data.parents:
            if not parent.stat().st_mode & 0o001:
                raise PermissionError(f"{self.name} runs as user {self.user} when root starts it, who may not pass "
                                      f"{parent}. Choose another --data, such as {SYSTEM_DATA}, or do not start it as root.")
        owner = pwd.getpwnam(self.user)
        for directory, _, names in os.walk(path):
            for each in (directory, *(os.path.join(directory, name) for name in names)):
                os.chown(each, owner.pw_uid, owner.pw_gid, follow_symlinks=False)

    def as_user(self, command):
        if not self.drops_root():
            return command
        # setpriv uses exec, so the daemon keeps the pid. su and sudo would stay in between.
        return ["setpriv", "--reuid", self.user, "--regid", self.user, "--clear-groups", "--", *command]

    def wait(self, question, seconds=None):
        """Waits until the check (answers, problem) finds no problem. If the process ends, it is started again as
        often as its kind allows; then this fails immediately."""
        left = self.relaunches

        def complaint():
            nonlocal left
            if self.running():
                return question()
            if left == 0:
                raise ComponentFailed(self, "the process ended")
            left -= 1
            self.launch()
            return "it ended and was launched again"
        try:
            until_well(complaint, seconds or self.start_seconds, self.poll_seconds)
        except TimedOut as late:
            raise ComponentFailed(self, str(late)) from None

    def stop(self, say=print):
        return self.daemon.stop(self.stop_signal, self.stop_seconds, say)

    def health(self):
        """('running' | 'paused' | 'stopped', None or the problem)."""
        if not self.running():
            return "stopped", "not running"
        if self.daemon.paused():
            return "paused", "paused (SIGSTOP)"
        return "running", self.problem()


class Tier:
    """Components that start together and form one service."""

    name = ""

    def __init__(self, settings, components):
        self.settings = settings
        self.components = components

    def check(self, stopped):
        """Raises an error with the steps if these components cannot start on their data. Changes nothing."""

    def before(self, stopped):
        """Called before the first launch, with the components that will be launched."""

    def batches(self, stopped):
        """The order of the launches. Each batch must answer before the next starts."""
        return [stopped]

    def form(self):
        """Sets up the cluster, users and databases, which need the running processes. Must be idempotent."""

    def differences(self):
        """Returns {name: what is outdated} of all that a rolling restart renews."""
        return {part.name: what for part in self.components if (what := part.differences())}

    def surplus(self):
        """Returns the components that were started and no longer belong to the tier."""
        return []

    def left_to_operator(self):
        """Returns a Risk for what is outdated, and needs another remedy."""
        return []

    def update(self):
        """Brings up to date what needs no restart of a component."""

    def restart_order(self):
        return self.components

    def start(self, wanted, notify=lambda name, state, detail="": None):
        """Starts the wanted components of the tier that are not running, and waits until all wanted ones are
        healthy. notify(name, 'starting' | 'answers' | 'ready' | 'running') reports the progress."""
        stopped = [component for component in wanted if not component.running()]
        for component in wanted:
            notify(component.name, "starting" if component in stopped else "running")
        self.before(stopped)
        for batch in self.batches(stopped):
            for component in batch:
                component.launch()
            for component in batch:
                component.wait(component.answers)
                notify(component.name, "answers")
        self.form()
        for component in wanted:
            if not component.daemon.paused():
                component.wait(component.problem)
            if component in stopped:
                notify(component.name, "ready")


def base_environment():
    """Only the path from the caller's environment, so a daemon behaves the same for every user who starts it."""
    path = os.environ.get("PATH", "/usr/bin:/bin")
    return {"PATH": f"{path}:/usr/local/sbin:/usr/sbin:/sbin", "LANG": "C.UTF-8", "LC_ALL": "C.UTF-8"}


def program(*candidates, package):
    """The first program that exists, by path or name."""
    for candidate in candidates:
        found = shutil.which(candidate, path=base_environment()["PATH"])
        if found:
            return found
    raise FileNotFoundError(f"{candidates[0]} is not installed (Debian package {package})")
