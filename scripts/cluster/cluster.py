"""The whole cluster as one object: its components, and start, stop, kill, pause and resume by name."""
import contextlib
import fcntl
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from cluster import log_rotation, own_files, page_risks, redundancy_checks, server_path, sessions, spare_standby
from cluster.archive import options as archive_options
from cluster.archive import state as archive_state
from cluster.armazem import ArmazemTier, Migrate, Process, binary
from cluster.cockroach import CockroachTier
from cluster.component import ComponentFailed, base_environment
from cluster.daemon import Daemon
from cluster.haproxy import HAProxyTier
from cluster.nginx import NginxTier
from cluster.patroni import PatroniTier
from cluster.ports import PortTaken
from cluster.postgres import PostgresTier
from cluster.rabbitmq import RabbitMQTier
from cluster.redis import RedisTier
from cluster.settings import Settings, changed
from cluster.waiting import TimedOut, until_well

SQL_STORES = {"patroni": PatroniTier, "cockroach": CockroachTier, "single": PostgresTier}

# Tiers on one line start in parallel, after the line above is ready. `armazem migrate` runs before the processes.
SERVERS = [["rabbitmq", "redis", "sql"], ["haproxy"]]
PROCESSES = [["api", "worker"], ["nginx"]]
# A restarted server has this long to become a spare one again.
REDUNDANCY_SECONDS = 120


class StartFailed(Exception):
    """Some tiers did not start. `failures` has an exception for each. The others keep running."""

    def __init__(self, failures):
        super().__init__("; ".join(str(failure) for failure in failures))
        self.failures = failures


class Cluster:
    waves_of_processes = PROCESSES

    def __init__(self, settings):
        self.settings = settings
        self.tiers = {
            "rabbitmq": RabbitMQTier(settings),
            "redis": RedisTier(settings),
            "sql": SQL_STORES[settings.choices.sql](settings),
        }
        sql = self.tiers["sql"]
        self.tiers |= {
            "haproxy": HAProxyTier(settings, sql),
            "api": ArmazemTier(settings, "api", settings.choices.apis, sql),
            "worker": ArmazemTier(settings, "worker", settings.choices.workers, sql),
            "nginx": NginxTier(settings),
        }
        self.migrate = Migrate(settings, sql)
        self._lock_holder = None
        self.components = {part.name: part for tier in self.tiers.values() for part in tier.components}

    @classmethod
    def make(cls, data, **options):
        """The cluster in this directory, saved or new. The options are those of Settings.make."""
        return cls(Settings.make(data, **options))

    @classmethod
    def load(cls, data):
        """The cluster in this directory, or None if it was never started."""
        settings = Settings.load(data)
        return cls(settings) if settings else None

    def select(self, names):
        """Components by name or tier ('redis-3', 'redis', 'postgres'). Without names, all."""
        if not names:
            return list(self.components.values())
        chosen = []
        for name in names:
            if name in self.components:
                chosen.append(self.components[name])
            elif TIER_NAMES.get(name, name) in self.tiers:
                chosen += self.tiers[TIER_NAMES.get(name, name)].components
            else:
                raise KeyError(f"no component or tier '{name}'; there are: "
                               f"{', '.join(dict.fromkeys([*self.tiers, *self.components]))}")
        return chosen

    def surplus(self):
        return [part for tier in self.tiers.values() for part in tier.surplus()]

    def runs(self) -> bool:
        return any(part.running() for part in self.components.values())

    def store_sessions(self) -> sessions.Sessions:
        threads = {part.name: part.threads() for part in self.select(["api", "worker"])}
        return sessions.of_processes(self.settings.choices.values, threads, len(os.sched_getaffinity(0)), has_stand_in=True)

    def ask_primary(self, sql: str) -> str:
        if primary := self.tiers["sql"].primary():
            return primary.sql(sql)
        raise RuntimeError("PostgreSQL has no primary.")

    def store_url(self):
        return self.tiers["sql"].url()

    def healthy_nodes(self, is_healthy):
        sql = self.tiers["sql"]
        # A machine without servers does not have the operator's password.
        nodes = sql.servers if isinstance(sql, PatroniTier) and sql.components else []
        return {node.name: node for node in nodes if is_healthy(node.name)}

    def patroni_primary(self):
        return self.tiers["sql"].primary() if self.healthy_nodes(lambda name: True) else None

    def all_risks(self, is_healthy):
        """These are for the status. Those of the archive keep no node from being restarted."""
        choices = self.settings.choices
        of_archive = archive_state.risks(self.healthy_nodes(is_healthy), choices.values)
        return self.risks(is_healthy) + of_archive

    def risks(self, is_healthy=lambda name: True):
        """Returns why the loss of one more node may not be survived."""
        healthy = self.healthy_nodes(is_healthy)
        of_nodes = spare_standby.risks(healthy) + page_risks.risks(healthy)
        return redundancy_checks.ask_doctor(binary, self.settings, self.store_url()) + of_nodes

    def differences(self, tiers=()):
        """Returns {name: what differs from the configuration of this release} for the running components."""
        return {name: what for tier in tiers or self.tiers for name, what in self.tiers[tier].differences().items()}

    def start(self, *names, notify=lambda name, state, detail="": None):
        """Starts the named components or tiers that are not running (without names, all), and waits until each is
        healthy."""
        wanted = self.select(names)
        nginx = self.components["nginx"]
        with self.locked():
            self.refuse_changes_that_need_a_stop()
            api_returns = nginx.running() and any(not part.running() for part in self.tiers["api"].components if part in wanted)
            stopped = [part for part in wanted if not part.running()]
            for tier in self.tiers.values():
                if of_tier := [part for part in stopped if part in tier.components]:
                    tier.check(of_tier)
            self._require_ports(stopped)
            self.settings.save()
            if set(stopped) & set(self.tiers["sql"].components):
                server_path.remember(self.settings.data)
            for wave in SERVERS:
                self._start_wave(wave, wanted, notify)
            if any(part.name.startswith(("api-", "worker-")) and not part.running() for part in wanted):
                self._run_migrate(notify)
            for wave in self.waves_of_processes:
                self._start_wave(wave, wanted, notify)
            # A reload also forgets failures. Otherwise a restarted API gets no requests for 20 s.
            if api_returns or nginx.leaves_some_out():
                nginx.send_nothing_to()
            self._await_redis_port([part for part in self.tiers["api"].components if part in wanted])

    def _await_redis_port(self, apis):
        """HAProxy starts before the APIs, and finds each with its next check."""
        haproxy = self.components["haproxy"]
        apis = [api for api in apis if not api.daemon.paused()]
        if not (apis and haproxy.redis_port and haproxy.running()) or haproxy.daemon.paused():
            return
        try:
            haproxy.wait(lambda: haproxy.unused(apis))
        except ComponentFailed as error:
            raise StartFailed([error]) from error

    @staticmethod
    def _require_ports(stopped):
        """Checks all ports before anything starts, to avoid half a cluster next to another server."""
        for part in stopped:
            part.clear()
        require_ports(stopped)

    def _run_migrate(self, notify):
        notify("migrate", "starting")
        try:
            self.migrate.run()
        except Exception as error:
            notify("migrate", "failed", str(error))
            raise StartFailed([error]) from error
        notify("migrate", "ready")

    def _start_wave(self, wave, wanted, notify):
        failures = []

        def start(tier, parts):
            try:
                tier.start(parts, notify)
            except Exception as error:  # raised below, with those of the other tiers
                # A step of the whole tier, such as creating users, runs on its first component.
                failures.append(error if isinstance(error, ComponentFailed) else ComponentFailed(parts[0], error))
                name = error.component if isinstance(error, ComponentFailed) else tier.name
                notify(name, "failed", str(error))

        work = [(self.tiers[name], [part for part in self.tiers[name].components if part in wanted]) for name in wave]
        threads = [threading.Thread(target=start, args=each) for each in work if each[1]]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()  # each thread has its own deadline
        self._rotate_logs()
        if failures:
            raise StartFailed(failures)

    @property
    def rotation(self):
        data = self.settings.data
        return Daemon("the rotation of logs", data / "pids/rotation.pid", data / "logs/rotation.log")

    def _rotate_logs(self):
        """That daemon runs for as long as a component does."""
        rotation = self.rotation
        if not self.runs():
            rotation.stop()
        elif not rotation.running():
            arguments = rotation.log.parent, log_rotation.LOG_BYTES_MAX, rotation.pid_file
            rotation.start([sys.executable, "-I", log_rotation.__file__, *map(str, arguments)], base_environment(), "/")

    def refuse_changes_that_need_a_stop(self):
        before = Settings.load(self.settings.data)
        options = before and changed(before.fixed_while_running(), self.settings.fixed_while_running())
        if options and Cluster(before).runs():
            raise ValueError(f"{options[0]} cannot change while the cluster runs; stop it first: {before.stop_command()}")

    def stop(self, *names, notify=lambda name, state, detail="": None, say=print):
        """Stops each component with a signal, and kills it after a deadline. Clients stop before their servers."""
        wanted = self.select(names) + [part for part in self.surplus() if not names or {part.name, part.kind} & set(names)]
        if not self.settings.data.exists():
            return
        with self.locked():
            for wave in stop_order(wanted):
                self._archive_last_writes(wave, say)
                with ThreadPoolExecutor(max_workers=len(wave)) as pool:
                    list(pool.map(lambda part: self._stop_one(part, notify, say), wave))  # raises what one raised
            self._rotate_logs()

    def _archive_last_writes(self, stopping, say):
        nodes = [part for part in stopping if part.name.startswith("postgres-") and part.running()]
        if nodes and archive_options.is_set(self.settings.choices.values):
            if not archive_state.catch_up(self.patroni_primary()):
                say(archive_state.UNSENT)

    def restart_rolling(self, notify=lambda name, state, detail="": None, say=print):
        """Gives all processes the new program, and the proxies and the servers the configuration of this release."""
        with self.locked():
            self.apply_settings(notify, say, restart_all=True)
            # They come last, because the new APIs may cope better with a failover.
            self.restart_outdated_servers(notify, say)

    def apply_settings(self, notify, say=print, restart_all=False):
        """Reloads the proxies, and restarts the workers and then the APIs that differ from their settings, one at a time.
        If one does not become ready, it ends there: that one gets no requests until `start` has repaired it."""
        haproxy, nginx, everyone = self.components["haproxy"], self.components["nginx"], self.select(["worker", "api"])
        with self.locked():
            outdated = [part for part in everyone if part.differences()]
            new_program = restart_all or (outdated and any(part.has_other_program() for part in everyone))
            # A replaced HAProxy checks no servers, so the connections of all processes must leave it.
            if new_program or haproxy.differences():
                outdated = everyone
            if not (outdated or nginx.differences() or self.surplus()):
                return
            if unwell := self.unhealthy():
                raise RuntimeError(f"all components must be healthy before a rolling restart; {unwell}")
            if outdated:
                self._run_migrate(notify)
            try:
                for tier in self.tiers.values():
                    tier.update()
                if haproxy.differences():
                    haproxy.reload()
                for part in outdated:
                    (self._restart_behind_nginx if part.kind == "api" else self._restart)(part, notify, say)
                self._stop_surplus(notify, say)
                if nginx.differences():
                    nginx.send_nothing_to()
                haproxy.end_predecessors()
            except ComponentFailed as error:
                raise StartFailed([error]) from error
            if new_program:  # The cache begins anew, so that no entry of the previous program is trusted.
                self._run_migrate(notify)

    def unhealthy(self) -> str | None:
        return "; ".join(f"{name}: {problem}" for name, part in self.components.items() if (problem := part.health()[1])) or None

    def _restart_behind_nginx(self, api, notify, say):
        """It gets no requests from before its stop until it is ready again. A single API first gets a stand-in."""
        nginx = self.components["nginx"]
        usual = nginx.upstreams
        try:
            if len(usual) == 1:
                stand_in = Process(self.settings, "api", 2, self.tiers["sql"])
                if stand_in.problem():
                    self._restart(stand_in, notify, say)
                self._await_redis_port([stand_in])
                nginx.upstreams = [*usual, stand_in.port]
            nginx.send_nothing_to(api.port)
            self._restart(api, notify, say)
        finally:
            nginx.upstreams = usual
        nginx.send_nothing_to()
        self._await_redis_port([api])

    def _stop_surplus(self, notify, say):
        if apis := self.tiers["api"].surplus():
            self.components["nginx"].send_nothing_to(*(api.port for api in apis))
        for part in self.surplus():
            self._stop_one(part, notify, say)

    def outdated_servers(self):
        return [part for name in SERVERS[0] for part in self.tiers[name].restart_order() if part.differences()]

    def require_current_servers(self, remedy: str) -> None:
        """A change of the passwords rewrites the servers' files, which would hide what else is outdated in them."""
        if not self.settings.password_change() and (outdated := self.outdated_servers()):
            raise RuntimeError(f"the configuration of {outdated[0].name} is outdated; first run {remedy}")

    def restart_outdated_servers(self, notify, say=print):
        """Restarts one at a time, and only while the cluster can spare a node."""
        outdated = self.outdated_servers()
        for part in outdated:
            self.await_redundancy(f"{part.name} keeps its old configuration, because no node is spare")
            next(tier for tier in self.tiers.values() if part in tier.components).check([part])
            notify(part.name, "stopping")
            part.stop(say)
            self.start(part.name, notify=notify)
        if outdated:
            self.await_redundancy(f"no node is spare after the restart of {outdated[-1].name}")

    def await_redundancy(self, otherwise):
        def problem():
            return " ".join(str(risk) for risk in self.risks() if not risk.is_by_design or risk.cause == spare_standby.BUSY) or None
        try:
            until_well(problem, REDUNDANCY_SECONDS, every=1)
        except TimedOut as late:
            raise RuntimeError(f"{otherwise}: {late}. Then repeat the command.") from None

    @staticmethod
    def _restart(part, notify, say):
        notify(part.name, "stopping")
        part.stop(say)
        notify(part.name, "starting")
        try:
            part.launch()
            part.wait(part.problem)
        except Exception as error:
            notify(part.name, "failed", str(error))
            raise StartFailed([error]) from error
        notify(part.name, "ready")

    @staticmethod
    def _stop_one(part, notify, say):
        running = part.running()
        if running:
            notify(part.name, "stopping")
        part.stop(say)
        if running:
            notify(part.name, "stopped")

    def kill(self, name):
        """kill -9 of the process and all its children. Returns when they have ended."""
        self.components[name].daemon.kill()

    def pause(self, name):
        self.components[name].daemon.pause()

    def resume(self, name):
        self.components[name].daemon.resume()

    def is_running(self, name):
        return self.components[name].running()

    def problem(self, name):
        """None if it is healthy, otherwise a description of the problem."""
        return self.components[name].health()[1]

    def wipe(self):
        """Removes all data and passwords. Returns what it has done. Fails while a component is running."""
        running = [part.name for part in self.components.values() if part.running()]
        if running:
            raise RuntimeError(f"still running: {', '.join(running)}")
        return own_files.remove(self.settings.data)

    @contextlib.contextmanager
    def locked(self):
        """Allows only one start or stop per directory at a time. The thread that has the lock may take it again."""
        if self._lock_holder == threading.get_ident():
            yield
            return
        self.settings.make_directories()
        with open(self.settings.data / "lock", "w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise RuntimeError(f"another start or stop of {self.settings.data} is under way") from None
            self._lock_holder = threading.get_ident()
            try:
                yield
            finally:
                self._lock_holder = None


# Other names of tiers.
TIER_NAMES = {"postgres": "sql", "cockroach": "sql"}


def require_ports(parts):
    """The error names all ports that are taken."""
    taken = []
    for part in parts:
        try:
            part.require_ports()
        except PortTaken as error:
            taken.append(str(error))
    if taken:
        raise PortTaken("\n  ".join(taken))


def stop_order(parts):
    """Groups of components that may stop in parallel, clients before servers. epmd and etcd are last, because the
    nodes of RabbitMQ and Patroni need them to leave their clusters. The link to other machines is the very last."""
    ranks = ["nginx", "api", "worker", "haproxy"]

    def rank(part):
        kind = part.name.rpartition("-")[0] or part.name
        return ranks.index(kind) if kind in ranks else len(ranks) + {"epmd": 1, "etcd": 1, "link": 2}.get(kind, 0)

    by_rank = {}
    for part in parts:
        by_rank.setdefault(rank(part), []).append(part)
    return [by_rank[at] for at in sorted(by_rank)]
