"""--socket: the same server through a Unix socket, for a proxy on the same machine."""
import fcntl
import socket
import stat

import pytest

from support.client import Client
from support.server import TLS, run_to_exit

pytestmark = pytest.mark.skipif(bool(TLS), reason="the test client speaks no TLS through a Unix socket")


@pytest.fixture
def path(tmp_path):
    return tmp_path / "s"


def test_all_threads_serve_it_and_the_port(start_server, make_client, path):
    server = start_server("--socket", path, "--threads", "3")
    assert stat.S_IMODE(path.stat().st_mode) == 0o666, "a proxy runs as another user"
    for number in range(6):  # more than threads
        through_socket = Client(str(path))
        assert through_socket.put(f"k{number}", b"v").status == 201
        assert make_client(server).get_raw(f"k{number}").body == b"v"
        through_socket.close()


def test_a_trusted_proxy_names_its_clients(start_server, path):
    start_server("--socket", path, "--trusted-proxies", "127.0.0.1", "--rate-per-address", "1:1")
    proxy = Client(str(path))
    statuses = {proxy.get("k", {"X-Forwarded-For": "192.0.2.1"}).status for _ in range(20)}
    assert statuses == {404, 429}
    assert proxy.get("k", {"X-Forwarded-For": "192.0.2.2"}).status == 404, "another client has its own limit"
    proxy.close()


@pytest.mark.slow
def test_a_file_that_a_process_has_left_is_replaced(start_server, path):
    server = start_server("--socket", path)
    code, printed = run_to_exit("serve", "--store", "memory", "--port", "0", "--socket", path)
    assert code != 0 and f"cannot listen on {path}: another process uses it" in printed
    assert list(path.parent.glob("*.lock")) == [], "a server of another user could not open it"
    for end in (server.kill, server.stop):
        end()
        server.restart()
        client = Client(str(path))
        assert client.get("k").status == 404
        client.close()


def test_the_file_of_a_server_that_is_starting_stays(path):
    """Until that server listens, its file looks like one that a process has left."""
    with open(f"{path}.lock", "w") as lock, socket.socket(socket.AF_UNIX) as starting:
        fcntl.flock(lock, fcntl.LOCK_EX)
        starting.bind(str(path))
        code, printed = run_to_exit("serve", "--store", "memory", "--port", "0", "--socket", path)
        assert code != 0 and "another process uses it" in printed, printed


def test_a_link_is_not_followed(path, tmp_path):
    (tmp_path / "private").write_text("mine")
    (tmp_path / "private").chmod(0o600)
    path.symlink_to(tmp_path / "private")
    code, printed = run_to_exit("serve", "--store", "memory", "--port", "0", "--socket", path)
    assert code != 0 and "another kind of file" in printed, printed
    assert stat.S_IMODE((tmp_path / "private").stat().st_mode) == 0o600


@pytest.mark.parametrize("make", [lambda path: path.write_text("mine"), lambda path: path.mkdir()], ids=["file", "directory"])
def test_other_files_are_left_alone(path, make):
    make(path)
    code, printed = run_to_exit("serve", "--store", "memory", "--port", "0", "--socket", path)
    assert code != 0 and "another kind of file" in printed, printed
    assert path.is_dir() or path.read_text() == "mine"


def test_a_path_that_is_too_long_is_named(tmp_path):
    code, printed = run_to_exit("serve", "--store", "memory", "--port", "0", "--socket", tmp_path / ("s" * 108))
    assert code != 0 and "at most 107 bytes" in printed, printed


def test_a_client_that_says_nothing_does_not_block_others(start_server, path):
    start_server("--socket", path)
    with socket.socket(socket.AF_UNIX) as silent:
        silent.connect(str(path))
        other = Client(str(path))
        assert other.put("k", b"v").status == 201
        other.close()
