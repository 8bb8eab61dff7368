"""A server without keys answers to its own names only, so that no web site can lead its name there (DNS rebinding)."""
import pytest

from support.checks import assert_problem
from support.client import Client
from support.http_raw import request_bytes
from support.server import TLS

OTHERS = ["evil.example", "evil.example:8000", "127.0.0.1.evil.example", "notlocalhost", ""]


@pytest.mark.edge
@pytest.mark.parametrize("host", OTHERS)
def test_a_name_of_others_reads_and_writes_nothing(own_server, connect, key, host):
    client = Client(own_server.address)
    assert client.put(key, b"mine").status == 201
    for method, path, body in (("GET", f"/store/{key}", None), ("GET", "/store", None), ("PUT", f"/store/{key}", b"theirs"),
                               ("DELETE", f"/store/{key}", None), ("GET", "/metrics", None), ("GET", "/health/live", None)):
        answer = connect(own_server).exchange(request_bytes(method, path, {"Host": host, "Content-Type": "text/plain"}, body))
        problem = assert_problem(answer, 421, "host-not-allowed")
        assert "localhost" in problem["detail"]
    assert client.get_raw(key).body == b"mine"
    client.close()


@pytest.mark.edge
def test_addresses_localhost_and_given_names_are_answered(start_server, connect):
    server = start_server("--hosts", "store.example,armazem", "--admin-listen", "127.0.0.1:0")
    for host in ("127.0.0.1", "[::1]:8000", "localhost:1", "dev.localhost", "store.example", "Armazem:8000"):
        assert connect(server).exchange(request_bytes("GET", "/health/live", host=host)).status == 200, host
    assert_problem(connect(server).exchange(request_bytes("GET", "/health/live", host="evil.example")), 421, "host-not-allowed")


def test_a_listener_with_keys_answers_to_every_name_and_its_admin_listener_does_not(start_server, connect, tmp_path):
    (tmp_path / "keys.jsonl").write_text("")
    (tmp_path / "keys.jsonl").chmod(0o600)
    server = start_server("--keys", tmp_path / "keys.jsonl", "--admin-listen", "127.0.0.1:0")
    other = request_bytes("GET", "/metrics", host="evil.example")
    assert connect(server).exchange(request_bytes("GET", "/health/live", host="evil.example")).status == 200
    admin = type("Admin", (), {"address": server.admin_address})
    assert_problem(connect(admin).exchange(other), 421, "host-not-allowed")


def test_every_answer_tells_browsers_to_keep_it_to_this_origin(own_server, connect, key):
    for path in (f"/store/{key}", "/store", "/health/live", "/metrics", "/", "/nowhere"):
        answer = connect(own_server).exchange(request_bytes("GET", path))
        assert answer.header("X-Content-Type-Options") == "nosniff", path
        assert answer.header("Cross-Origin-Resource-Policy") == "same-origin", path
        assert (answer.header("Strict-Transport-Security") is not None) == TLS, path
