"""NGINX: the address for clients, in front of all API processes."""
import http.client
import os
import resource
import signal
import socket
from dataclasses import replace

from cluster import armazem, processes, templates
from cluster.component import Component, ComponentFailed, Tier, program
from cluster.front import bracketed
from cluster.ports import LOOPBACK, require_free
from cluster.waiting import TimedOut, until

# Shorter than the API's --idle-timeout (75 s): a connection must not be closed under a write that has just been sent.
API_KEEPALIVE = "    keepalive_timeout 60s;"


# After a reload, running requests have this many seconds. Only streams of /watch, whose clients reconnect, and a long
# line of large writes need more.
SHUTDOWN_SECONDS = 45
# Time until workers with the new configuration exist.
RELOAD_SECONDS = 15
# Extra time for the old workers to end.
RELOAD_SPARE_SECONDS = 15


def listens_at(path):
    """Older versions have no socket, and a process that was killed leaves one behind."""
    with socket.socket(socket.AF_UNIX) as probe:
        probe.settimeout(1)
        return probe.connect_ex(str(path)) == 0


class Nginx(Component):
    # SIGQUIT lets running requests finish. Endless streams are closed after the deadline.
    stop_signal = signal.SIGQUIT
    stop_seconds = 10
    incidental = r"\S+(?= max_fails=)"  # See _address.
    keeps_arguments = False

    def __init__(self, settings, upstreams=None):
        super().__init__(settings, "nginx")
        self.port = settings.ports.of("nginx")
        apis = range(1, settings.choices.apis + 1)
        self.upstreams = upstreams or [settings.ports.of("api", number) for number in apis]
        self.down = set()  # ports of upstreams that get no requests
        self.backups = set()  # ports of those that get requests only when the others fail
        self.shutdown_seconds = SHUTDOWN_SECONDS
        self.uses_sockets = True

    def listens(self):
        return {self.port: self.name}

    def require_ports(self):
        require_free(self.listens(), self.settings.front.listen)

    def prepare(self):
        # If root starts NGINX, its workers run as another user, who needs access to the temporary files.
        if os.geteuid() == 0:
            self.home.chmod(0o711)
        super().prepare()

    def files(self):
        # NGINX only checks an API by a request, so each check of a dead API costs a write its answer (502). A longer
        # time would leave a restarted API idle.
        servers = [f"    server {self._address(port)} max_fails=1 fail_timeout=20s"
                   f"{' backup' * (port in self.backups)}{' down' * (port in self.down)};" for port in self.upstreams]
        every_api = [f"    server {self._address(port)} max_fails=0{' down' * (port in self.down)};" for port in self.upstreams]
        front, pem = self.settings.front, self.home / "front.pem"
        # A running NGINX has the limit of the shell that started it.
        pid = self.daemon.running()
        _, files_max = resource.prlimit(pid, resource.RLIMIT_NOFILE) if pid else resource.getrlimit(resource.RLIMIT_NOFILE)
        main = templates.text(
            "nginx/nginx.conf.in", LISTEN=bracketed(front.listen), PORT=self.port, DIRECTORY=self.home,
            HOSTS=self.settings.choices.hosts.replace(",", " "), WORKERS="auto", ALSO_IPV4=" ipv6only=off" * (front.listen == "::"),
            PRIVILEGES="user www-data www-data;" if os.geteuid() == 0 else "",
            SHUTDOWN_SECONDS=self.shutdown_seconds, **front.nginx_values(pem, min(65536, files_max)),
            ACCESS_LOG=self.settings.data / "logs" / "nginx-access.log", API_SERVERS="\n".join(servers), API_KEEPALIVE=API_KEEPALIVE,
            EVERY_API="\n".join(every_api),
            # With keys, the API asks for the permission.
            METRICS_ALLOWED="      allow all;" if front.has_keys else "      allow 127.0.0.1;\n      allow ::1;",
        )
        files = {self.home / "nginx.conf": main, self.home / "problems.conf": templates.text("nginx/problems.conf.in")}
        return files | front.files_of_proxy(pem)

    def _address(self, port):
        """The API's Unix socket, which needs less CPU time, if the API has one."""
        path = armazem.socket_of(self.settings, port) if self.uses_sockets else None
        return f"unix:{path}" if path and listens_at(path) else f"{LOOPBACK}:{port}"

    def command(self):
        return [program("nginx", package="nginx-light"), "-p", str(self.home), "-e", "stderr",
                "-c", str(self.home / "nginx.conf")]

    def send_nothing_to(self, *ports):
        """Returns when these upstreams get no requests any more, not even from workers with the old configuration.
        If this takes too long, all upstreams get requests again. Without ports, they do so immediately."""
        before = self._reload(ports)
        if not ports:
            return

        seconds = self.shutdown_seconds + RELOAD_SPARE_SECONDS
        try:
            until(lambda: not self.workers() & before, seconds, "the end of requests that began before the reload")
        except TimedOut as late:
            self._reload(())
            raise ComponentFailed(self, f"reload: {late}") from None

    def _reload(self, down):
        """Returns the old workers once new ones exist."""
        self.down = set(down)
        with self.reloading():
            before = self.workers()
            self.daemon.identity().signal(signal.SIGHUP)
            try:
                until(lambda: self.workers() - before, RELOAD_SECONDS, "workers with the new configuration")
            except TimedOut as late:
                raise ComponentFailed(self, f"reload: {late}") from None
        return before

    def leaves_some_out(self):
        """Left behind by an interrupted rolling restart."""
        configuration = self.home / "nginx.conf"
        return self.running() and " down;" in configuration.read_text()

    def workers(self):
        """Processes that answer requests: those with the current configuration, and old ones that are finishing."""
        master = self.daemon.running()
        return {stat.pid for stat in processes.all_stats() if stat.parent == master and not processes.is_dead(stat)}

    def problem(self):
        """Checks an API through NGINX: /health/ready answers 200 if that API can serve."""
        access = self.settings.front.access()
        problem = self._problem_through(access)
        # Until its reload, it may not have the setting of TLS yet.
        if problem and self.differences() and not self._problem_through(replace(access, tls=not access.tls)):
            return None
        return problem

    def _problem_through(self, access):
        connection = access.http(self.port, 5)
        try:
            connection.request("GET", "/health/ready")
            status = connection.getresponse().status
            return None if status == 200 else f"GET /health/ready through port {self.port}: {status}"
        except (OSError, http.client.HTTPException) as error:
            return f"port {self.port}: {error}"
        finally:
            connection.close()


class NginxTier(Tier):
    name = "nginx"

    def __init__(self, settings):
        super().__init__(settings, [Nginx(settings)])
