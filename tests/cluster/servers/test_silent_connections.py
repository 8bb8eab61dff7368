"""Connections that never log in do not block other clients, on any port of a proxy. All of them stay on loopback."""

import contextlib
import resource
import select
import socket
import ssl
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster import Cluster, templates
from cluster.component import program
from cluster.haproxy import HAProxy
from cluster.machines import bundles
from cluster.machines.link import Link
from cluster.machines.settings import MachineSettings
from cluster.nginx import Nginx
from cluster.ports import FROM_BASE, LOOPBACK, pick_base
from cluster.settings import Settings
from support.certificate import Certificate
from support.fake_upstream import FakeUpstream
from support.http_raw import RawConnection, request_bytes
from support.resp import encode
from support.server import Server
from support.wait import SCALE, until

Open = Callable[..., list[socket.socket]]
OTHER = "127.0.0.2"
FILES_NEEDED = 16384  # For this process, and for HAProxy.
SECONDS = 30 * SCALE


@pytest.fixture
def connect() -> Iterator[Open]:
    """Opens connections from an address, sends nothing, and closes them after the test."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < FILES_NEEDED:
        pytest.skip(f"a process may open only {hard} files, and this needs {FILES_NEEDED}")
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, FILES_NEEDED), hard))
    with contextlib.ExitStack() as stack:
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))

        def open_some(port: int, count: int = 1, source: str = LOOPBACK) -> list[socket.socket]:
            made = [stack.enter_context(socket.socket()) for _ in range(count)]
            for one in made:
                one.settimeout(SECONDS)
                one.bind((source, 0))
                with contextlib.suppress(ConnectionResetError):  # The proxy may refuse it this early.
                    one.connect((LOOPBACK, port))
            return made

        yield open_some


def still_open(connections: list[socket.socket]) -> int:
    """Of connections that get no data."""
    poll = select.poll()
    for one in connections:
        poll.register(one, select.POLLIN)
    return len(connections) - len(poll.poll(0))


def ping(connection: socket.socket) -> bytes:
    connection.sendall(encode("PING"))
    return connection.recv(100)


@pytest.fixture(scope="module")
def api() -> Iterator[Server]:
    with contextlib.closing(Server("--store", "memory", "--redis-port", "0", "--trusted-proxies", LOOPBACK)) as server:
        yield server.start()


@contextlib.contextmanager
def haproxy_before(api: Server, scratch: Path, options: dict[str, str]) -> Iterator[HAProxy]:
    """The API also stands in for the broker and the store."""
    server = f"{LOOPBACK}:{api.redis_address[1]}"
    cluster = Cluster.make(scratch / "data", free_ports=True, sql="single", redis_port=FROM_BASE, options=options)
    cluster.settings.save()
    haproxy = cluster.components["haproxy"]
    haproxy.api_servers = lambda: [f"  server api-1 {server} check port {api.address[1]}"]
    haproxy.broker_server = lambda number: f"  server rabbitmq-{number} {server}"
    haproxy.sql.haproxy_servers = lambda: [f"  server postgres {server}"]
    try:
        haproxy.launch()
        until(lambda: is_listening(haproxy.stats_port), 30, "HAProxy listens")
        yield haproxy
    finally:
        haproxy.stop(say=lambda _: None)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((LOOPBACK, port)) == 0


def test_the_redis_port_with_tls(api: Server, scratch: Path, connect: Open) -> None:
    certificate = Certificate(scratch).make()
    context = ssl.create_default_context(cafile=certificate.file)
    options = {"tls-certificate": str(certificate.file), "tls-key": str(certificate.key_file)}
    with haproxy_before(api, scratch, options) as haproxy:
        port = haproxy.redis_port
        with context.wrap_socket(connect(port)[0], server_hostname=LOOPBACK) as idle:
            silent = connect(port, 4100, OTHER)
            with context.wrap_socket(connect(port)[0], server_hostname=LOOPBACK) as late:
                assert ping(late) == b"+PONG\r\n"
            assert still_open(silent) <= 2000
            until(lambda: still_open(silent) == 0, 30, "the end of connections without a handshake", every=0.2)
            assert ping(idle) == b"+PONG\r\n", "an older connection that is idle after its handshake stays"


def test_one_address_still_gets_two_thousand_and_two_addresses_not_all(
    api: Server, scratch: Path, connect: Open
) -> None:
    with haproxy_before(api, scratch, {}) as haproxy:
        first = connect(haproxy.redis_port, 2000, OTHER)
        assert ping(first[-1]) == b"+PONG\r\n"
        second = connect(haproxy.redis_port, 2000, "127.0.0.3")
        assert ping(connect(haproxy.redis_port)[0]) == b"+PONG\r\n"
        until(lambda: (still_open(first), still_open(second)) == (2000, 1000), 30, "the last 1,000 are free", every=0.2)


def test_the_operator_chooses_the_limit_of_an_address(api: Server, scratch: Path, connect: Open) -> None:
    (scratch / "more.toml").write_text("connections-per-address = 3\n")
    with haproxy_before(api, scratch, {"config": str(scratch / "more.toml")}) as haproxy:
        connections = connect(haproxy.redis_port, 5, OTHER)
        until(lambda: still_open(connections) == 3, 30, "two are closed")
        assert ping(connections[2]) == ping(connect(haproxy.redis_port)[0]) == b"+PONG\r\n"
        assert haproxy.settings.front.nginx_values("", 16384)["PER_ADDRESS"] == "3"


def test_the_ports_of_broker_store_and_statistics(api: Server, scratch: Path, connect: Open) -> None:
    with haproxy_before(api, scratch, {}) as haproxy:
        [idle] = connect(haproxy.sql_port)
        assert ping(idle) == b"+PONG\r\n"
        limits = {haproxy.amqp_port: 1000, haproxy.sql_port: 2000, haproxy.stats_port: 200}
        silent = {port: connect(port, total + 10, OTHER) for port, total in limits.items()}
        for port in haproxy.amqp_port, haproxy.sql_port, haproxy.redis_port:
            assert ping(connect(port)[0]) == b"+PONG\r\n"
        assert "postgres" in haproxy.servers()
        until(lambda: all(still_open(silent[port]) <= limits[port] // 2 for port in limits), 5, "at most half")
        until(lambda: not any(map(still_open, silent.values())), 30, "the end of silent connections", every=0.2)
        assert ping(idle) == b"+PONG\r\n"


def test_the_link_between_machines(api: Server, scratch: Path, connect: Open) -> None:
    certificate, port = Certificate(scratch).make(), pick_base()
    (scratch / "link.pem").write_text(certificate.file.read_text() + certificate.key_file.read_text())
    templates.render(
        "haproxy/link.cfg.in",
        scratch / "link.cfg",
        THREADS=1,
        PRIVILEGES="",
        ENDPOINT=f"{LOOPBACK}:{port}",
        CERTIFICATE=scratch / "link.pem",
        AUTHORITY=certificate.file,
        OTHERS=f"{LOOPBACK} {OTHER}",
        ROUTES="  default_backend own",
        OWN_PORTS=f"backend own\n  server here {LOOPBACK}:{api.redis_address[1]}",
        OTHER_PORTS="",
    )
    context = ssl.create_default_context(cafile=certificate.file)
    context.load_cert_chain(scratch / "link.pem")
    with subprocess.Popen([program("haproxy", package="haproxy"), "-db", "-f", scratch / "link.cfg"]) as link:
        try:
            until(lambda: is_listening(port), 30, "the link listens")
            with context.wrap_socket(connect(port)[0], server_hostname=LOOPBACK) as idle:
                assert ping(idle) == b"+PONG\r\n"
                silent = connect(port, 4100, OTHER)
                with context.wrap_socket(connect(port)[0], server_hostname=LOOPBACK) as late:
                    assert ping(late) == b"+PONG\r\n"
                until(lambda: still_open(silent) == 0, 30, "the end of connections without a handshake", every=0.2)
                assert ping(idle) == b"+PONG\r\n"
        finally:
            link.kill()


def test_haproxy_accepts_the_whole_link_of_a_machine(scratch: Path) -> None:
    (scratch / "cluster.toml").write_text('[machines]\na = "192.0.2.1"\nb = "192.0.2.2"\nc = "192.0.2.3"\n')
    [(_, file), *_] = bundles.make(scratch / "cluster.toml", scratch / "bundles")
    link = Link(MachineSettings(scratch / "data", bundles.Bundle.read(file)))
    link.home.mkdir(parents=True)
    link.prepare()
    subprocess.run([*link.command(), "-c"], check=True, timeout=60)


def test_nginx_with_fewer_files_than_silent_connections(
    scratch: Path, connect: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    settings = Settings.make(scratch / "data", free_ports=True)
    settings.save()
    with contextlib.closing(FakeUpstream()) as upstream:
        nginx = Nginx(settings, [upstream.port])
        try:
            with monkeypatch.context() as patch:
                patch.setattr(resource, "getrlimit", lambda _: (1024, 1024))
                nginx.launch()
            nginx.wait(nginx.problem)
            silent = connect(nginx.port, min(1200 * len(nginx.workers()), 10_000), OTHER)
            with RawConnection((LOOPBACK, nginx.port)) as connection:
                assert connection.exchange(request_bytes("GET", "/store/k")).status == 200
            assert "Too many open files" not in nginx.daemon.log.read_text()
            for one in silent:
                one.close()  # A stop would wait for them.
        finally:
            nginx.stop(say=lambda _: None)
