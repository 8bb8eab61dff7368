"""The check of a first start, against a real server, and against the same server behind a proxy that spoils answers."""

import contextlib
import http.client
import http.server
import itertools
import json
import socket
import threading
import types

import pytest

from first_start.check import PREFIX, CheckFailed, check
from first_start.report import check_once
from first_start.state import FirstStart


class Relay(http.server.BaseHTTPRequestHandler):
    """Lets `fault(request)` change the request, or give (status, body) to answer in place of the server."""

    def relay(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.drops_events = False
        if answer := self.server.fault(self):
            self.begin(answer[0], {"Armazem-Version": "queued"})
            self.wfile.write(json.dumps(answer[1]).encode())
            return
        with contextlib.closing(http.client.HTTPConnection(*self.server.upstream, timeout=60)) as upstream:
            upstream.request(self.command, self.path, self.body or None, dict(self.headers))
            response = upstream.getresponse()
            self.begin(response.status, {"Armazem-Version": response.getheader("Armazem-Version", "")})
            with contextlib.suppress(OSError, http.client.HTTPException):
                for line in response:
                    dropped = self.drops_events and line.startswith(b"data:")
                    self.wfile.write(b": heartbeat\n" * 100 if dropped else line)

    do_GET = do_PUT = do_DELETE = relay

    def begin(self, status, headers):
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture
def spoiled(own_server):
    """spoiled(fault) is the port of the proxy."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay) as proxy:
        proxy.upstream = own_server.address
        threading.Thread(target=proxy.serve_forever, args=(0.01,)).start()

        def port_with(fault):
            proxy.fault = fault
            return proxy.server_port

        yield port_with
        proxy.shutdown()


def answers(method, path, status, body=None):
    return lambda request: (status, body) if request.command == method and request.path.startswith(path) else None


def ignores_conditions(request):
    del request.headers["If-Match"]


def refuses_conditions(request):
    return (412, {}) if "If-Match" in request.headers else None


def loses_events(request):
    request.drops_events = True


def never_applies(request):
    return answers("PUT", "/", 202)(request) or answers("GET", "/operations/", 200, {"status": "pending"})(request)


def has_no_store(request):
    health = {"checks": [{"name": "store", "status": "failed"}, {"name": "queue", "status": "ok"}]}
    return answers("PUT", "/", 503)(request) or answers("GET", "/health/ready", 200, health)(request)


def keys_of_checks(client):
    return client.request("GET", f"/store?prefix={PREFIX}").json()["entries"]


def test_a_good_server_passes_and_keeps_only_what_it_had(own_server, client):
    client.put("armazem-check", b"mine")
    check(own_server.address[1])
    assert [entry["key"] for entry in client.request("GET", "/store").json()["entries"]] == ["armazem-check"]


@pytest.mark.parametrize(
    ("fault", "said", "tiers"),
    [
        (answers("PUT", "/", 500, "no such column"), 'the write failed: expected 201, got 500 "no such', ["api"]),
        (answers("GET", "/store/", 200, {"value": "other"}), "the read failed", ["api"]),
        (answers("GET", "/store/", 200, []), "the read got an answer that cannot be read", ["api"]),
        (ignores_conditions, "the conditional write failed: expected 412", ["api"]),
        (refuses_conditions, "the conditional write failed: expected 200", ["api"]),
        (answers("GET", "/store?", 200, {"entries": []}), "the list failed", ["api"]),
        (answers("GET", "/watch", 500), "the watch failed: expected 200", ["api"]),
        (answers("GET", "/watch", 200), "the watch failed: expected events", ["api"]),
    ],
)
def test_a_wrong_answer_is_named_and_the_key_is_deleted(spoiled, client, fault, said, tiers):
    with pytest.raises(CheckFailed, match=said) as raised:
        check(spoiled(fault))
    assert raised.value.tiers == tiers
    assert keys_of_checks(client) == []


@pytest.mark.parametrize(
    ("fault", "said", "tiers"),
    [
        (loses_events, "the watch failed: expected events", ["api"]),
        (never_applies, "the write failed: it was queued, but no worker applied it", ["worker"]),
        (has_no_store, "the write failed: expected 201, got 503", ["store", "api"]),
    ],
)
def test_waiting_ends(spoiled, monkeypatch, fault, said, tiers):
    """With a clock that advances by a second whenever the check reads it."""
    clock = types.SimpleNamespace(monotonic=itertools.count().__next__, sleep=lambda seconds: None)
    monkeypatch.setattr("first_start.check.time", clock)
    check(spoiled(lambda request: None))
    with pytest.raises(CheckFailed, match=said) as raised:
        check(spoiled(fault))
    assert raised.value.tiers == tiers


def test_a_key_that_cannot_be_deleted_fails_the_check_and_expires(spoiled, client):
    with pytest.raises(CheckFailed, match="the delete failed: expected an empty list"):
        check(spoiled(answers("DELETE", "/", 204)))
    [entry] = keys_of_checks(client)
    client.request("DELETE", f"/store/{entry['key']}")
    assert entry["expires_at"]


def test_a_system_that_is_not_ready_at_once_passes(spoiled):
    refused = set()

    def refuses_the_first_of_each(request):
        if (request.command, request.path) in refused:
            return None
        refused.add((request.command, request.path))
        return 503, {}

    check(spoiled(refuses_the_first_of_each))
    assert len(refused) == 5


def test_a_closed_port_is_the_fault_of_nginx():
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with pytest.raises(CheckFailed, match="got no answer") as raised:
            check(closed.getsockname()[1])
    assert raised.value.tiers[0] == "nginx"


def test_the_redis_port_must_lead_to_the_same_data(start_server, make_client):
    one, other = start_server("--redis-port", 0), start_server("--redis-port", 0)
    check(one.address[1], redis_port=one.redis_address[1])
    with pytest.raises(CheckFailed, match="the use of the Redis port failed: expected the value 'second'"):
        check(one.address[1], redis_port=other.redis_address[1])
    assert keys_of_checks(make_client(one)) == []


def test_a_closed_redis_port_is_the_fault_of_haproxy(own_server, monkeypatch):
    clock = types.SimpleNamespace(monotonic=itertools.count().__next__, sleep=lambda seconds: None)
    monkeypatch.setattr("first_start.check.time", clock)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with pytest.raises(CheckFailed, match="Redis port failed: no answer") as raised:
            check(own_server.address[1], redis_port=closed.getsockname()[1])
    assert raised.value.tiers[0] == "haproxy"


def test_the_check_is_repeated_until_it_has_passed(spoiled, tmp_path, capsys):
    FirstStart(tmp_path).begin()
    for _ in range(2):
        with pytest.raises(CheckFailed):
            check_once(FirstStart(tmp_path), spoiled(answers("PUT", "/", 500)))
    check_once(FirstStart(tmp_path), spoiled(lambda request: None))
    assert "check passed" in capsys.readouterr().out
    check_once(FirstStart(tmp_path), spoiled(answers("PUT", "/", 500)))
    assert capsys.readouterr().out == ""


def test_a_store_that_takes_writes_is_kept_if_a_later_step_fails(spoiled, tmp_path):
    first = FirstStart(tmp_path)
    first.begin()
    first.attempt()
    with pytest.raises(CheckFailed, match="conditional write"):
        check_once(first, spoiled(refuses_conditions))
    assert first.needs_check() and not first.has_failed()
