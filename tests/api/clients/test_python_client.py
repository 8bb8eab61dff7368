"""The Python library: what it adds to the API. Most tests also run against a cluster (ARMAZEM_URL)."""
import contextlib
import io
import itertools
import json
import multiprocessing
import re
import shutil
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from pathlib import Path

import pytest

import armazem
from armazem import Change, Store
from support import api_keys
from support.commands import url_of
from support.cutting_proxy import CuttingProxy
from support.server import ROOT
from support.wait import SCALE, take

CLIENTS = 16
UPDATES = 10
TIMEOUT = 30 * SCALE


@pytest.fixture
def make_store():
    with contextlib.ExitStack() as stack:
        yield lambda server, **options: stack.enter_context(Store(url_of(server), **{"timeout": TIMEOUT, **options}))


@pytest.fixture
def store(server, make_store):
    return make_store(server)


@pytest.fixture
def proxy(server):
    with contextlib.closing(CuttingProxy(server.address)) as running:
        yield running


@pytest.mark.parametrize("value", ["", "Olá\n", "1", b"", b"text", b"\xff\0", 0, 1.5, False, {"a": [None]}], ids=repr)
def test_a_value_comes_back_as_it_was_stored(store, key, value):
    version = store.put(key, value)
    entry = store.get(key)
    assert (entry.value, type(entry.value), entry.version, entry.expires_at) == (value, type(value), version, None)


@pytest.mark.parametrize("content_type, body, value", [
    ("text/html; charset=utf-8", "é".encode(), "é"), ("text/plain", b"\xff", b"\xff"), ("image/png", b"PNG", b"PNG"),
    ("application/ld+json", b"[1]", [1]), ("application/json", b"null", None), ("application/json", b"{", b"{"),
], ids=repr)
def test_values_of_other_clients(store, client, key, content_type, body, value):
    client.put(key, body, {"Content-Type": content_type})
    entry = store.get(key)
    assert (entry.value, entry.content_type) == (value, content_type)


@pytest.mark.parametrize("value, error", [(None, TypeError), ({1}, TypeError), (float("nan"), ValueError)], ids=repr)
def test_what_is_no_value_is_not_sent(store, key, value, error):
    with pytest.raises(error):
        store.put(key, value)
    assert store.get(key) is None


def test_expiry(store, key):
    store.put(key, "x", ttl=3600)
    assert abs(store.get(key).expires_at - datetime.now(timezone.utc) - timedelta(hours=1)) < timedelta(minutes=1)


def test_conditions(store, key):
    first = store.put(key, 1, if_absent=True)
    with pytest.raises(armazem.Conflict):
        store.put(key, 2, if_absent=True)
    second = store.put(key, 2, if_version=first)
    for write in (lambda: store.put(key, 3, if_version=first), lambda: store.delete(key, if_version=first)):
        with pytest.raises(armazem.Conflict):
            write()
    assert store.get(key).value == 2
    assert store.delete(key, if_version=second)
    assert not store.delete(key)
    assert store.get(key) is None


def test_keys_of_several_pages(store, client, key):
    wanted = [f"{key}/{number:04} é&?" for number in range(1500)]
    for part in (wanted[:1000], wanted[1000:]):
        operations = [{"op": "put", "key": name, "value": ""} for name in part]
        body = json.dumps({"operations": operations}).encode()
        assert client.request("POST", "/batch", {"Content-Type": "application/json"}, body).status == 200
    assert list(store.keys(f"{key}/")) == wanted


def test_own_writes_are_read_even_if_another_client_has_filled_the_cache(server, store, make_store, key):
    other = make_store(server)
    for number in range(50):
        store.put(key, number)
        assert store.get(key).value == number
        other.get(key)
    store.delete(key)
    assert store.get(key) is None


def test_a_clock_that_was_set_back(start_server, make_store, tmp_path, key):
    """The versions of that time are refused as Armazem-Min-Version."""
    ahead = start_server("--test-clock-offset", "1h", data=tmp_path)
    make_store(ahead).put(key, 1)
    ahead.stop()
    store = make_store(start_server(data=tmp_path))
    for _ in range(2):
        store.update(key, lambda old: old + 1)
    assert store.get(key).value == 3
    assert store.delete(key)
    assert store.get(key) is None


@pytest.mark.parametrize("shared", [False, True], ids=["a-client-each", "one-client"])
def test_updates_at_the_same_time_lose_nothing(server, store, make_store, key, shared):
    stores = [store if shared else make_store(server) for _ in range(CLIENTS)]

    def count(mine):
        return [mine.update(key, lambda old: (old or 0) + 1) for _ in range(UPDATES)]

    with ThreadPoolExecutor(CLIENTS) as pool:
        seen = list(itertools.chain(*pool.map(count, stores)))
    assert sorted(seen) == list(range(1, CLIENTS * UPDATES + 1))
    assert store.get(key).value == CLIENTS * UPDATES


def test_an_update_that_returns_nothing_changes_nothing(store, key):
    store.put(key, {"a": 1})
    with pytest.raises(TypeError):
        store.update(key, lambda old: old.update(b=2))
    assert store.get(key).value == {"a": 1}


class TestBrokenConnections:
    def test_a_write_is_applied_once(self, store, make_store, proxy, client, key):
        distant = make_store(proxy)
        changes = store.watch(key)
        assert next(changes) == Change("reset")
        proxy.lost_answers = 2
        version = distant.put(key, "once", if_absent=True)
        proxy.lost_answers = 1
        assert distant.delete(key)
        proxy.lost_answers = 1
        assert distant.update(key, lambda old: [old]) == [None]
        assert proxy.lost_answers == 0
        assert [(change.type, change.value) for change in take(changes, 3)] == [
            ("put", "once"), ("delete", None), ("put", [None])]
        assert version < store.get(key).version

    def test_a_watch_continues(self, store, make_store, proxy, key):
        changes = make_store(proxy).watch(key)
        assert next(changes) == Change("reset")
        for number in range(3):
            store.put(f"{key}/{number}", number)
            assert take(changes, 1)[0].value == number
            proxy.cut()

    def test_connections_are_reused(self, make_store, proxy, key):
        distant = make_store(proxy)
        for number in range(10):
            distant.put(key, number)
            distant.get(key)
        assert len(proxy.connections) == 1

    def test_processes_do_not_share_connections(self, make_store, proxy, key):
        distant = make_store(proxy)
        distant.put(key, "x")
        child = multiprocessing.get_context("fork").Process(target=distant.get, args=[key])
        child.start()
        child.join(TIMEOUT)
        assert child.exitcode == 0
        assert distant.get(key).value == "x"
        assert len(proxy.connections) == 2


def test_a_watch_that_breaks_after_its_begin_loses_nothing(make_store, fake_server):
    """Without an id to continue from, the changes after the `reset` would be lost."""
    bodies = iter([b"", b"id: 1\n\n", b'id: 2\nevent: delete\ndata: {"key":"k","version":"%s"}\n\n' % VERSION.encode()])

    def answer(_):
        body = next(bodies)
        return b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)

    server = fake_server(answer)
    assert take(make_store(server).watch(), 2) == [Change("reset"), Change("delete", "k", VERSION)]
    assert field("Last-Event-ID", server.requests[2]) == "1"


def test_a_watch_tells_all_kinds_of_changes(store, key):
    changes = store.watch(f"{key}/")
    assert next(changes) == Change("reset")
    versions = [store.put(f"{key}/{value!r:.9}", value) for value in ("é\n", b"text", b"\xff", {"a": 1}, 5000 * "x")]
    store.delete(f"{key}/{{'a': 1}}")
    seen = take(changes, 6)
    assert [change.value for change in seen] == ["é\n", b"text", b"\xff", {"a": 1}, 5000 * "x", None]
    assert [change.version for change in seen[:5]] == versions
    assert (seen[5].type, seen[5].key) == ("delete", f"{key}/{{'a': 1}}")


def test_a_watch_continues_after_a_restart(start_server, make_store, key):
    server = start_server()
    port = server.address[1]
    store = make_store(server)
    changes = store.watch()
    assert next(changes) == Change("reset")
    for stop in (server.stop, server.kill):
        store.put(key, stop.__name__)
        assert take(changes, 1)[0].value == stop.__name__
        store.put(key, "unread")
        stop()
        with ThreadPoolExecutor(1) as pool:
            write = pool.submit(store.put, key, "while it restarts")
            server.start(port)
            write.result()
        assert [change.value for change in take(changes, 2)] == ["unread", "while it restarts"]


class TestErrors:
    def test_an_address_that_ends_in_store(self):
        with pytest.raises(ValueError, match="leave out /store"):
            Store("http://127.0.0.1:8000/store")

    def test_unreachable(self):
        with socket.socket() as silent:
            silent.bind(("127.0.0.1", 0))  # but nobody listens
            with pytest.raises(armazem.Unreachable, match="refused"):
                Store("http://127.0.0.1:{}".format(silent.getsockname()[1]), timeout=0.3).get("k")

    def test_a_server_that_never_answers(self, make_store, fake_server):
        silent = make_store(fake_server(b""), timeout=0.5)
        for call in (lambda: silent.get("k"), lambda: silent.put("k", 1), lambda: next(silent.watch())):
            begun = time.monotonic()
            with pytest.raises(armazem.Unreachable, match="timed out"):
                call()
            assert 0.4 < time.monotonic() - begun < 5 * SCALE

    @pytest.mark.parametrize("answer", [
        b"HTTP/1.1 404 Not Found\r\nContent-Length: 9\r\n\r\nnot found",
        b"HTTP/1.1 301 Moved\r\nLocation: https://localhost/\r\nContent-Length: 0\r\n\r\n",
        b'HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 13\r\n\r\n{"value":"x"}',
    ], ids=["404", "301", "200"])
    def test_too_old(self, make_store, fake_server, answer):
        old = make_store(fake_server(answer))
        for call in (lambda: old.get("k"), lambda: old.put("k", 1), lambda: next(old.keys()), lambda: next(old.watch())):
            with pytest.raises(armazem.TooOld):
                call()

    def test_rights(self, start_server, make_store, tmp_path):
        keys = tmp_path / "keys.jsonl"
        reader = api_keys.create(keys, "--allow", "read")
        server = start_server("--keys", keys)
        for wrong in (None, reader + "0"):
            with pytest.raises(armazem.KeyRequired):
                make_store(server, api_key=wrong).get("k")
        store = make_store(server, api_key=reader)
        assert store.get("k") is None
        with pytest.raises(armazem.Forbidden, match="'write'"):
            store.put("k", 1)
        with pytest.raises(armazem.Forbidden, match="'delete'"):
            store.delete("k")

    def test_refused(self, store, key):
        with pytest.raises(armazem.Refused) as refused:
            store.put(key, "x", ttl=0)
        assert refused.value.type == "urn:armazem:problem:ttl-invalid"
        assert refused.value.title and "Armazem-TTL" in refused.value.detail

    def test_a_value_that_is_too_large(self, start_server, make_store):
        """The server answers before it has read the value."""
        with pytest.raises(armazem.Refused) as refused:
            make_store(start_server("--value-max", "1KiB")).put("k", bytes(32 << 20))
        assert refused.value.type == "urn:armazem:problem:value-too-large"


VERSION = "01a20aa1-2b37-7000-b98c-a39308cd9663"


def written(status):
    return f"HTTP/1.1 {status}\r\nArmazem-Version: {VERSION}\r\nContent-Length: 0\r\n\r\n".encode()


def busy(seconds):
    problem = json.dumps({"type": "urn:armazem:problem:overloaded", "title": "Busy", "detail": "too many writes"})
    return f"HTTP/1.1 503 Busy\r\nRetry-After: {seconds}\r\nContent-Length: {len(problem)}\r\n\r\n{problem}".encode()


def field(name, request):
    return re.search(rf"\r\n{name}: ([^\r]+)", request.decode())[1]


class TestRetries:
    def test_after_the_time_that_the_server_asks_for(self, make_store, fake_server):
        answers = iter([busy(1), written("201 Created")])
        server = fake_server(lambda request: next(answers))
        begun = time.monotonic()
        assert make_store(server).put("k", "x") == VERSION
        assert time.monotonic() - begun >= 1
        first, second = [field("Idempotency-Key", request) for request in server.requests]
        assert first == second

    def test_not_if_that_is_after_the_deadline(self, make_store, fake_server):
        begun = time.monotonic()
        with pytest.raises(armazem.Refused, match="too many writes") as refused:
            make_store(fake_server(busy(3600))).put("k", "x")
        assert refused.value.retry_after == 3600
        assert time.monotonic() - begun < TIMEOUT / 2


@pytest.mark.parametrize("document", ["clients/python/README.md", "docs/use/clients.md"])
def test_examples_print_what_their_comments_say(start_server, document):
    url = url_of(start_server())
    found = re.findall(r"^```python\n(.*?)^```$", (ROOT / document).read_text("utf-8"), re.MULTILINE | re.DOTALL)
    assert found
    names = {}
    for example in found:
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            exec(example.replace("http://127.0.0.1:8000", url), names)
        assert printed.getvalue().splitlines() == re.findall(r"print\(.*\)  # (.+)", example)


@pytest.mark.slow
def test_it_installs_from_a_git_url(start_server, tmp_path):
    clone = tmp_path / "clone"
    shutil.copytree(ROOT / "clients/python", clone / "clients/python")
    commit = "git init -q; git add .; git -c user.name=a -c user.email=a@example.org commit -qm all"
    subprocess.run(["sh", "-ec", commit], cwd=clone, check=True)
    subprocess.run(["python3.15", "-m", "venv", tmp_path / "venv"], check=True)
    [source] = re.findall(r"^pip install '(git.*)'", (ROOT / "clients/python/README.md").read_text("utf-8"), re.MULTILINE)
    subprocess.run([tmp_path / "venv/bin/pip", "-q", "install", source.replace("/path/to/armazem", str(clone))], check=True)
    url = url_of(start_server())
    program = f"import armazem; print(armazem.Store({url!r}).update('k', lambda old: armazem.__file__))"
    done = subprocess.run([tmp_path / "venv/bin/python", "-I", "-c", program], check=True, capture_output=True, text=True)
    installed = Path(done.stdout.strip())
    assert installed.is_relative_to(tmp_path / "venv") and installed.with_name("py.typed").exists()
    [licence] = installed.parent.parent.glob("armazem-*.dist-info/licenses/LICENSE")
    assert licence.read_bytes() == (ROOT / "LICENSE").read_bytes()
