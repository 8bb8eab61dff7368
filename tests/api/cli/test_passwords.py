"""No output shows a part of a password, however it was written and wherever it was given."""

import contextlib
import re
import socket
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from support.client import Client
from support.server import Server, StartFailed, run_to_exit
from support.wait import until

Start = Callable[..., Server]
# A parser may take a part of the password for a host. These parts are then addresses of this machine.
PARTS = ("Xfirst", "Xsecond", "Xthird", "127.0.0.77")
PASSWORDS = [
    "Xfirst@127.0.0.77:{port}/Xsecond",
    "Xfirst@127.0.0.77:{port}?Xsecond=Xthird",
    "Xfirst@Xsecond@127.0.0.77:{port}/Xthird%41",
    "{port}/Xfirst",
    "{port}?Xfirst=Xsecond",
    "Xfirst/Xsecond",
    "Xfirst?Xsecond",
    "Xfirst#Xsecond:Xthird",
    "Xfirst,Xsecond=Xthird",
    "Xfirst%Xsecond",
]


@pytest.fixture
def port() -> Iterator[int]:
    """It refuses connections, and no other process can listen on it for all addresses."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound.getsockname()[1]


def assert_hidden(text: str, *more: str) -> None:
    assert not [part for part in (*PARTS, *more) if part in text], text


def output_of_server(start_server: Start, make_client: Callable[[Server], Client], *arguments: str) -> str:
    """The log and the health of each tier, or why it did not start."""
    try:
        server = start_server("--log-level", "trace", *arguments)
    except StartFailed as failed:
        return str(failed).partition("\n")[2]  # The first line has the command.
    client = make_client(server)
    client.get("key")
    health = client.request("GET", "/health/ready?verbose").body.decode()
    server.kill()
    return f"{health}\n{server.log()}"


@pytest.mark.slow
@pytest.mark.parametrize("password", PASSWORDS)
@pytest.mark.parametrize("tier", ["store", "cache", "queue"])
def test_the_log_and_the_health_of_a_server(
    start_server: Start, make_client: Callable[[Server], Client], port: int, tier: str, password: str
) -> None:
    scheme, path = {"store": ("postgres", "/db"), "cache": ("redis", ""), "queue": ("amqp", "")}[tier]
    url = f"{scheme}://localhost:{password.format(port=port)}@127.0.0.1:{port}{path}"
    store = () if tier == "store" else ("--store", f"postgres://127.0.0.1:{port}/db")
    output = output_of_server(start_server, make_client, *store, f"--{tier}", url)
    assert output
    assert_hidden(output, f"localhost:{port}")


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments",
    [
        "--store postgres://127.0.0.1:{port}/db?password=Xfirst&Xsecond=Xthird",
        "--store postgres://127.0.0.1:{port}/db?sslmode=require?password=Xfirst",
        "--store postgres://127.0.0.1?password=Xfirst@127.0.0.77:{port}",
        "--store postgres://127.0.0.1:{port},password=Xfirst/db",
        "--store postgres://u:Xfirst@Xsecond@127.0.0.1:{port}/db",
        "--store postgres://127.0.0.1:{port}/db --cache redis://127.0.0.1:{port},password=Xfirst",
        "--store postgres://127.0.0.1:{port}/db --cache redis://127.0.0.1:{port}?password=Xfirst&Xsecond",
        "--store postgres://127.0.0.1:{port}/db --queue amqp://127.0.0.1:{port}?password=Xfirst&Xsecond",
    ],
)
def test_a_password_in_another_place(
    start_server: Start, make_client: Callable[[Server], Client], port: int, arguments: str
) -> None:
    words = arguments.format(port=port).split()
    assert_hidden(output_of_server(start_server, make_client, *words))
    assert_hidden(run_to_exit("doctor", "--timeout", "1s", *words)[1])


@pytest.mark.slow
@pytest.mark.parametrize("password", PASSWORDS)
def test_errors_about_arguments(tmp_path: Path, port: int, password: str) -> None:
    login = f"localhost:{password.format(port=port)}@127.0.0.1:{port}"
    for arguments in (
        ("get", "key", "--url", f"http://{login}"),
        ("get", "key", "--url", login),
        ("import", f"postgres://{login}/db", "--url", f"http://127.0.0.1:{port}"),
        ("serve", f"postgres://{login}/db"),
        ("serve", "--port", f"postgres://{login}/db"),
        ("serve", "--config", f"postgres://{login}/db"),
        ("serve", "--test-clock-offset", "never", "--peers", f"api=http://{login}"),
        ("backup", "--data", f"postgres://{login}/db", "--to", tmp_path / "copy"),
    ):
        code, printed = run_to_exit(*arguments)
        assert code != 0 and printed, arguments
        assert_hidden(printed, f"localhost:{port}")


def test_a_connection_string() -> None:
    for arguments in (
        ("--store", "host=127.0.0.1 password='Xfirst Xsecond'"),
        ("--store", "host=127.0.0.1", "password=Xfirst"),
        ("host=127.0.0.1 PASSWORD = Xfirst",),
    ):
        code, printed = run_to_exit("migrate", *arguments)
        assert code == 2, printed
        assert_hidden(printed)


def test_settings_that_hold_a_password(tmp_path: Path) -> None:
    config = tmp_path / "armazem.toml"
    config.write_text('cache = "redis://cache,password=Xfirst"\nstore = "postgres://u:Xsecond/x@store/db"\n')
    code, printed = run_to_exit("settings", "--config", config)
    assert code == 0 and printed.count("(secret)") == 2, printed
    assert_hidden(printed)
    for line in ('peers = "http://u:Xfirst,Xsecond=Xthird@api"', 'data = "postgres://u:Xfirst@store/db"'):
        config.write_text(line)
        code, printed = run_to_exit("settings", "--config", config)
        assert code == 2 and f"--{line.split()[0]}" in printed, printed
        assert_hidden(printed)


def test_the_url_of_the_balancer(start_server: Start, make_client: Callable[[Server], Client], port: int) -> None:
    server = start_server("--balancer-stats", f"http://127.0.0.1:{port}/stats?password=Xfirst")
    client = make_client(server)
    until(lambda: client.request("GET", "/cluster") and "no statistics" in server.log(), 20, "the warning")
    assert_hidden(server.log())


@contextlib.contextmanager
def redis_without_auth() -> Iterator[int]:
    """It answers as Redis does when the command was renamed."""
    listener = socket.create_server(("127.0.0.1", 0))

    def serve() -> None:
        with contextlib.suppress(OSError):
            while True:
                with listener.accept()[0] as connection:
                    words = b" ".join(re.findall(rb"X\w+", connection.recv(1000)))
                    connection.sendall(b"-ERR unknown command 'AUTH', with args beginning with: '%s'\r\n" % words)

    thread = threading.Thread(target=serve, daemon=True)
    thread.start()
    try:
        yield listener.getsockname()[1]
    finally:
        listener.shutdown(socket.SHUT_RDWR)
        listener.close()
        thread.join(30)


def test_a_redis_that_repeats_the_password(
    start_server: Start, make_client: Callable[[Server], Client], port: int
) -> None:
    with redis_without_auth() as redis_port:
        cache = f"redis://:Xfirst@127.0.0.1:{redis_port}"
        server = start_server("--store", f"postgres://127.0.0.1:{port}/db", "--cache", cache)
        client = make_client(server)

        def output() -> str:
            return f"{client.request('GET', '/health/ready?verbose').body.decode()}\n{server.log()}"

        until(lambda: "log-in refused" in output(), 20, "the refusal")
        assert_hidden(output())
        server.kill()


@pytest.mark.slow
def test_urls_with_a_late_at_sign_still_reach_their_servers(start_server: Start) -> None:
    """The name of a database, a user or a virtual host may have one."""
    with contextlib.ExitStack() as stack:
        store, cache, queue = (stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3))
        server = start_server(
            *("--store", f"postgres://u:Xfirst@127.0.0.1:{store.getsockname()[1]}/db?application_name=a@b"),
            *("--cache", f"redis://:Xfirst@Xsecond@127.0.0.1:{cache.getsockname()[1]}?prefix=a@b"),
            *("--queue", f"amqp://u:Xfirst@127.0.0.1:{queue.getsockname()[1]}/team@shop"),
        )
        for listener in (store, cache, queue):
            listener.settimeout(30)
            listener.accept()[0].close()
        server.kill()


@pytest.mark.parametrize(("text", "warns"), [("Xfirst \n", True), ("Xfirst Xsecond\r\n", False)])
def test_a_blank_at_the_end_gets_a_warning(start_server: Start, tmp_path: Path, text: str, warns: bool) -> None:
    (tmp_path / "password").write_text(text)
    server = start_server("--redis-password-file", tmp_path / "password")
    assert ("ends with a blank" in server.log()) == warns
    assert_hidden(server.log())
