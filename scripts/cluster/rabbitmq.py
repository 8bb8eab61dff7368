"""RabbitMQ: three nodes for quorum queues, and their Erlang port mapper (epmd)."""
import base64
import contextlib
import hashlib
import json
import os
import socket
import subprocess
import time
from pathlib import Path
from typing import Any

from cluster import data_versions, queue_paths, server_path, templates
from cluster.broker_disks import BrokerDisks, Disk
from cluster.component import Component, Tier, base_environment, program
from cluster.guard import calls
from cluster.password_change import AS_TWINS, Logins, PasswordChange
from cluster.ports import LOOPBACK
from cluster.settings import owner_of, write_private
from cluster.waiting import TimedOut, until

NODES = 3
VHOST = "armazem"
# Longer than nodes need to find each other after a start or a short pause (measured: 6 s).
HEAL_SECONDS = 20
# A boot can hang for ever in Erlang's global:sync. RabbitMQ 3.10 notices that, but Erlang 25 only logs its remedy.
HUNG_BOOT = "handle_info({nodeup,"
# Erlang's idle threads spin by default. On a busy machine, that makes rabbitmqctl take three times as long.
WITHOUT_SPINNING = {"RABBITMQ_CTL_ERL_ARGS": "+sbwt none +sbwtdcpu none +sbwtdio none"}
STOPPED_QUEUES = ("[Name || Queue <- rabbit_amqqueue:list_local_quorum_queues(), {Name, _} <- [amqqueue:get_pid(Queue)], "
                  "whereis(Name) =:= undefined].")


def schedulers():
    """All nodes run on one machine, and each would start a scheduler thread per core. On two cores, six threads woke
    each other for every message, which cost a quarter of the applied writes."""
    return max(1, len(os.sched_getaffinity(0)) // NODES)


def program_folders():
    """Debian's wrappers in /usr/sbin switch to the system's rabbitmq user and home. The programs that they call do
    not."""
    places = [*map(Path, server_path.folders()),
              Path("/usr/lib/rabbitmq/bin"), *sorted(Path("/usr/lib/rabbitmq/lib").glob("rabbitmq_server-*/sbin")),
              *sorted(Path("/opt").glob("rabbitmq*/sbin"))]
    found = [place for place in places if (place / "rabbitmq-server").exists()]
    if not found:
        raise FileNotFoundError("rabbitmq-server is not installed (Debian package rabbitmq-server)")
    return found


def erlang_path(programs):
    """Each RabbitMQ needs the Erlang that it came with. On a newer one, Debian 12's starts and looks healthy, but drops
    every connection that opens a channel."""
    has_other = server_path.candidates("rabbitmq-server") and str(programs) not in server_path.folders()
    path = base_environment()["PATH"] if has_other else server_path.search_path()
    return f"/usr/bin:{path}" if programs.is_relative_to("/usr/lib/rabbitmq") else path


def erlang_arguments(programs):
    arguments = f"-kernel inet_dist_use_interface {{127,0,0,1}} -start_epmd false +S {schedulers()}:{schedulers()}"
    # Every minute, RabbitMQ 3.10 boots a second Erlang VM, only to make sure that epmd runs. That keeps a core busy,
    # and writes wait. With +V, this VM starts epmd if necessary, prints its version and ends.
    # RabbitMQ 4 needs the VMs that it starts, so only 3.10 gets this flag.
    if "rabbitmq_server-3.10." in str((programs / "rabbitmq-server").resolve()):
        arguments += " -env ERL_FLAGS +V"
    return arguments


def password_hash(password):
    """A password hash for definitions files: base64(salt + SHA-256(salt + password)). The salt is derived, so the
    file does not change between starts. This is safe, because the passwords are random."""
    salt = hashlib.sha256(b"salt" + password.encode()).digest()[:4]
    return base64.b64encode(salt + hashlib.sha256(salt + password.encode()).digest()).decode()


def definitions(logins: Logins) -> str:
    """Each start of a node imports them. They name only the users that clients log in as, and leave all others alone."""
    hashes = {f"{user}_HASH": password_hash(logins.secret(f"rabbitmq-{user.lower()}")) for user in ("OPERATOR", "ADMIN", "ARMAZEM")}
    return templates.text("rabbitmq/definitions.json.in", TWIN=logins.account(""), **hashes)


def ask_management(port: int, logins: Logins, method: str, path: str, body: object, seconds: float) -> Any:
    """Calls the management API as the operator. Returns the parsed answer, or None if it is empty."""
    login = base64.b64encode(f"{logins.account('operator')}:{logins.secret('rabbitmq-operator')}".encode()).decode()
    status, text = calls.request(f"{LOOPBACK}:{port}", method, f"/api{path}", body, f"Basic {login}", seconds)
    if status >= 300:
        raise OSError(f"management API: {status} {text[:200].decode('utf-8', 'replace')}")
    return json.loads(text or "null")


def erlang_home(settings, name="rabbitmq"):
    """The path of the cookie that all nodes share. It allows its owner to run any code in them. In a change of the
    passwords, running nodes replace it themselves, perhaps before this machine's step. One that was down gets it here."""
    home, change = settings.directory(name), settings.password_change()
    cookie, wanted = home / ".erlang.cookie", settings.secret("erlang-cookie")
    if not cookie.exists() or (change and change.step >= AS_TWINS and cookie.read_text() != wanted):
        write_private(cookie, wanted, owner_of(home))
        cookie.chmod(0o400)
    return home


def erlang_environment(settings):
    return {"HOME": str(erlang_home(settings)), "ERL_EPMD_PORT": str(settings.ports.of("epmd")),
            "ERL_EPMD_ADDRESS": LOOPBACK, "PATH": server_path.search_path()}


class Epmd(Component):
    """Tells Erlang nodes each other's ports. The cluster has its own, so that it does not depend on other programs."""

    user = "rabbitmq"
    stop_seconds = 5

    def __init__(self, settings):
        super().__init__(settings, "epmd")
        self.port = settings.ports.of("epmd")

    def listens(self):
        return {self.port: self.name}

    def command(self):
        return [program(*server_path.candidates("epmd"), "epmd", package="erlang-base"), "-port", str(self.port)]

    def environment(self):
        return erlang_environment(self.settings)

    def prepare(self):
        self.give(erlang_home(self.settings))

    def problem(self):
        try:
            socket.create_connection((LOOPBACK, self.port), timeout=2).close()
        except OSError as error:
            return f"port {self.port}: {error}"
        return None


class RabbitMQ(Component):
    user = "rabbitmq"
    # A node may wait for its peers' tables, and the Erlang VM loads slowly on a busy machine.
    start_seconds = 180
    stop_seconds = 60
    # If all nodes are killed and started together, a node may give up on its peers' tables before they are ready (seen
    # once in 30 starts).
    relaunches = 2
    incidental = r"cluster_formation\.classic_config\.nodes.*"
    keeps_arguments = False

    def __init__(self, settings, number, tier):
        super().__init__(settings, f"rabbitmq-{number}")
        self.tier = tier
        self.port = settings.ports.of("rabbitmq", number)
        self.management = settings.ports.of("rabbitmq-management", number)
        self.distribution = settings.ports.of("rabbitmq-distribution", number)
        self.node = f"armazem{number}@localhost"
        self.database = self.home / "db"
        self.disk = Disk(self.name, self.node, self.database)

    def listens(self):
        return {self.port: f"{self.name} (AMQP)", self.management: f"{self.name} (management)",
                self.distribution: f"{self.name} (Erlang distribution)"}

    def prepare(self):
        self.give(erlang_home(self.settings))
        for name in ("db", "log", "generated"):
            (self.home / name).mkdir(mode=0o700, exist_ok=True)
        queue_paths.point_at_own_files(self.database)
        self.tier.disks.write_start_script(self.disk, self.home)
        super().prepare()

    def files(self):
        values = {
            "rabbitmq.conf": dict(LISTEN=LOOPBACK, PORT=self.port, MANAGEMENT_PORT=self.management, MEMORY_LIMIT="1GB",
                                  DEFINITIONS=self.home / "definitions.json", PEERS=self.tier.disks.peer_settings(self.disk)),
            "advanced.config": {},
            "enabled_plugins": {},
        }
        filled = {self.home / name: templates.text(f"rabbitmq/{name}.in", **each) for name, each in values.items()}
        return filled | {self.home / "definitions.json": definitions(self.settings),
                         self.home / "fail_stop.erl": templates.text("rabbitmq/fail_stop.erl")}

    def use_passwords(self, change: PasswordChange) -> None:
        self.rewrite("definitions.json")

    def command(self):
        path = f"PATH={self.tier.programs()}:{self.environment()['PATH']}"
        return ["env", path, "sh", str(self.home / "start-node.sh")]

    def environment(self):
        """Configures everything by environment variables, nothing from /etc/rabbitmq. rabbitmqctl and similar tools
        use the same."""
        programs = self.tier.programs()
        return {
            **erlang_environment(self.settings),
            "PATH": erlang_path(programs),
            "RUNNING_UNDER_SYSTEMD": "1",  # the start script execs the Erlang VM, so that its pid is the daemon's
            "FAIL_STOP": str(self.home / "fail_stop.erl"),  # A process without it counts as outdated.
            "RABBITMQ_CONF_ENV_FILE": "/dev/null",
            "RABBITMQ_NODENAME": self.node,
            "RABBITMQ_CONFIG_FILE": str(self.home / "rabbitmq.conf"),
            "RABBITMQ_ADVANCED_CONFIG_FILE": str(self.home / "advanced.config"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(self.home / "enabled_plugins"),
            "RABBITMQ_MNESIA_BASE": str(self.database),
            "RABBITMQ_LOG_BASE": str(self.home / "log"),
            "RABBITMQ_GENERATED_CONFIG_DIR": str(self.home / "generated"),
            "RABBITMQ_PID_FILE": str(self.home / "server.pid"),
            "RABBITMQ_DIST_PORT": str(self.distribution),
            "ERL_CRASH_DUMP": str(self.home / "erl_crash.dump"),
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": erlang_arguments(programs),
        }

    def wait(self, question, seconds=None):
        """It ends a boot that hangs, so that the node is launched again."""
        def problem():
            complaint = question()
            if complaint and self.boot_hangs():
                self.daemon.kill()
            return complaint
        super().wait(problem, seconds)

    def boot_hangs(self):
        if HUNG_BOOT not in "".join(self.daemon.log_tail(3)):
            return False
        launched, logged = (file.stat().st_mtime for file in (self.daemon.pid_file, self.daemon.log))
        return launched < logged < time.time() - HEAL_SECONDS and self.answers() is not None

    def control(self, *words, given=""):
        """Runs rabbitmqctl for this node, with `given` as its input, and returns its output."""
        done = subprocess.run(self.as_user([str(self.tier.programs() / "rabbitmqctl"), "-n", self.node, *words]), cwd=self.home,
                              env={**base_environment(), **self.environment(), **WITHOUT_SPINNING}, timeout=60, text=True,
                              input=given, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if done.returncode:
            raise RuntimeError(f"rabbitmqctl: {done.stdout.strip()}")
        return done.stdout

    def api(self, method, path, body=None, seconds=5):
        return ask_management(self.management, self.settings, method, path, body, seconds)

    def answers(self):
        """Checks that the broker answers a protocol header with Connection.Start."""
        try:
            with socket.create_connection((LOOPBACK, self.port), timeout=3) as connection:
                connection.sendall(b"AMQP\x00\x00\x09\x01")
                return None if connection.recv(3) == b"\x01\x00\x00" else "no AMQP answer"
        except OSError as error:
            return f"port {self.port}: {error}"

    def problem(self):
        """Healthy if it sees all other running nodes. A node on the wrong side of a partition does not."""
        complaint = self.answers()
        if complaint:
            return complaint
        if self.disk.is_returning():
            return "it has lost its data, and does not have a copy of every queue yet"
        try:
            seen = self.sees()
        except (OSError, ValueError) as error:
            return f"management API on port {self.management}: {error}"
        missing = [peer.name for peer in self.tier.nodes if peer.node not in seen and peer.takes_part()]
        if missing:
            return f"does not see {', '.join(missing)} running"
        # The management API is cheap to ask, but its figures may be old. So rabbitmqctl confirms what they suggest.
        if not self.may_have_lost_its_log():
            return None
        try:
            is_lost = self.control("eval", "whereis(ra_log_wal).").strip() == "undefined"
        except (OSError, RuntimeError, subprocess.TimeoutExpired):
            return "its queues may have stopped, and rabbitmqctl gets no answer from it"
        return "its log of the queues is not running, as after a full disk" if is_lost else None

    def may_have_lost_its_log(self) -> bool:
        try:
            queues = self.api("GET", f"/queues/{VHOST}?columns=name,members,online")
            suspect = any(self.node in queue.get("members", []) and self.node not in queue.get("online", []) for queue in queues)
            if queues and not suspect and (data_versions.series_of_programs(self.tier.programs()) or (4,)) < (4,):
                # A queue's figures stand still if this node was its leader. RabbitMQ 4 counts no open files.
                nodes = self.api("GET", "/nodes?columns=name,ra_open_file_metrics")
                suspect = any(node["name"] == self.node and (node.get("ra_open_file_metrics") or {}).get("ra_log_wal") == 0
                              for node in nodes)
            return suspect
        except (OSError, ValueError, RuntimeError):
            return False  # another node hangs

    def has_stopped_queues(self) -> bool:
        """A start restarts such a node once. It is no `problem`, because a restart does not repair a damaged queue, and the
        other tiers must start all the same. The management API is cheap to ask, but does not say whose member is missing."""
        with contextlib.suppress(OSError, ValueError):
            self.api("GET", "/health/checks/node-is-quorum-critical")
            return False
        with contextlib.suppress(RuntimeError, subprocess.TimeoutExpired):
            return not self.answers() and self.control("eval", STOPPED_QUEUES).strip() != "[]"
        return False

    def count_seen(self):
        """0 if this node cannot tell."""
        try:
            return 0 if self.answers() else len(self.sees())
        except (OSError, ValueError):
            return 0

    def sees(self):
        """Names of the running nodes that this node sees, including itself."""
        return {node["name"] for node in self.api("GET", "/nodes?columns=name,running") if node["running"]}

    def takes_part(self):
        return self.running() and not self.daemon.paused()


class RabbitMQTier(Tier):
    name = "rabbitmq"

    def __init__(self, settings):
        self.nodes = [RabbitMQ(settings, number, self) for number in range(1, NODES + 1)]
        self.epmd = Epmd(settings)
        self.disks = BrokerDisks([node.disk for node in self.nodes], settings.data / "rabbitmq-founded")
        super().__init__(settings, [self.epmd, *self.nodes])

    def programs(self):
        """The folder of a RabbitMQ that can open the data."""
        return data_versions.rabbitmq_folder(program_folders(), self.disks.disks, self.settings.stop_command())

    def check(self, stopped):
        self.programs()
        self.disks.require_majority(self.settings.stop_command())
        away = [node.name for node in self.nodes if node not in stopped and not node.takes_part()]
        for node in self.nodes:
            if away and node in stopped and node.disk in self.disks.lost():
                raise RuntimeError(f"{node.name} has no data and can only join both other nodes; start {' and '.join(away)}, too.")

    def before(self, stopped):
        self.disks.remember()
        if not any(node.running() for node in self.nodes):
            self.disks.do_not_wait_for_the_lost()

    def batches(self, stopped):
        """At the first start, one node, then those that join it. Later all together, because a node that did not
        stop last waits for those that did. A node that has lost its data comes after those that it joins."""
        nodes = [component for component in stopped if component is not self.epmd]
        first_start = self.nodes[0] in nodes and not self.disks.with_data()
        late = nodes[1:] if first_start else [node for node in nodes if node.disk in self.disks.lost()]
        batches = [[node for node in nodes if node not in late], late]
        return [batch for batch in [[self.epmd] if self.epmd in stopped else [], *batches] if batch]

    def form(self):
        """Nodes find each other automatically, with two exceptions. A node that was silent for long (paused, or on a
        sleeping machine) considers the others lost and does not return for minutes. A node can also run on
        without its queues, as one of 0.5.0 does after a full disk. A restart repairs both. The others have the majority, and with
        it every confirmed message."""
        self.disks.remember()
        nodes = [node for node in self.nodes if node.takes_part()]
        for node in nodes:
            if node.disk.is_returning():
                node.wait(node.problem)
        try:
            until(lambda: not any(node.problem() or node.has_stopped_queues() for node in nodes), HEAL_SECONDS, "RabbitMQ to heal")
        except TimedOut:
            seen = {node: node.count_seen() for node in nodes}
            has_majority = sum(count > NODES // 2 for count in seen.values()) > NODES // 2
            outsiders = [node for node in nodes
                         if (seen[node] <= NODES // 2 and (seen[node] or has_majority)) or node.has_stopped_queues()]
            for node in outsiders:
                node.stop(say=lambda text: None)
            for node in outsiders:
                node.launch()
            for node in outsiders:
                node.wait(node.answers)


def url(settings, user="armazem", through=None):
    """The address: HAProxy's port if given, otherwise all three nodes."""
    ports = [through] if through else [settings.ports.of("rabbitmq", number) for number in range(1, NODES + 1)]
    secret = settings.secret("rabbitmq-" + ("admin" if user == "armazem-admin" else user))
    return f"amqp://{settings.account(user)}:{secret}@{','.join(f'{LOOPBACK}:{port}' for port in ports)}/{VHOST}"
