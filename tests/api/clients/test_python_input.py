"""The Python library with what people really pass, with values of other programs, and behind NGINX."""

import traceback
import uuid
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import pytest

import armazem
from armazem import Change, Store
from support import api_keys
from support.commands import url_of
from support.front_proxy import nginx_before
from support.wait import SCALE, take

TIMEOUT = 30 * SCALE
VERSION = "01a20aa1-2b37-7000-b98c-a39308cd9663"
SECRET = "3892ec0e5641079cc3446ec65349de35"


@pytest.fixture
def store(server):
    with Store(url_of(server), timeout=TIMEOUT) as made:
        yield made


def test_an_empty_key_writes_no_other(store, key):
    with pytest.raises(armazem.Refused, match="key is empty"):
        store.put("", {"key": key, "value": 1})
    assert store.get(key) is None


def test_an_api_key_as_files_hold_it(start_server, tmp_path):
    key = api_keys.create(tmp_path / "keys.jsonl", "--allow", "read")
    url = url_of(start_server("--keys", tmp_path / "keys.jsonl"))
    marked = f"\ufeff{key}\r\n"
    for text in (f"{key}\n", f" {key} ", marked, marked.encode(), marked.encode().decode("cp1252")):
        with Store(url, api_key=text, timeout=TIMEOUT) as store:
            assert store.get("k") is None


@pytest.mark.parametrize(
    "call",
    [
        lambda url: Store(url, api_key=f"id.{SECRET}\nsecond line").get("k"),
        lambda url: Store(url, api_key=f"“id.{SECRET}”").get("k"),
        lambda url: Store(url, api_key=[SECRET]).get("k"),
        lambda url: Store(f"id.{SECRET}"),
        lambda url: Store(url.replace("//", f"//id:{SECRET}@") + "/elsewhere").get("k"),
        lambda url: Store(url.replace("//", f"//id:{SECRET}/rest@")),
        lambda url: Store(f"{url}/{SECRET}@host").get("k"),
    ],
    ids=["two lines", "quotes", "a list", "as the address", "in the address", "as the port", "in the path"],
)
def test_no_error_shows_a_secret(server, call):
    with pytest.raises((ValueError, TypeError, armazem.TooOld)) as raised:
        call(url_of(server))
    assert SECRET not in "".join(traceback.format_exception(raised.value)) + repr(raised.value)


@pytest.mark.parametrize("ttl", [timedelta(minutes=30), 1800.0, 1799.2, Decimal(1800), "1800"], ids=repr)
def test_forms_of_a_time_to_live(store, key, ttl):
    for write in (lambda: store.put(key, 1, ttl=ttl), lambda: store.update(key, lambda old: 2, ttl=ttl)):
        write()
        assert abs(store.get(key).expires_at - datetime.now(UTC) - timedelta(minutes=30)) < timedelta(minutes=2)


@pytest.mark.parametrize(
    "options",
    [
        {"ttl": ""},
        {"ttl": True},
        {"ttl": float("nan")},
        {"ttl": datetime(2040, 1, 1)},
        {"if_absent": ""},
        {"if_absent": "false"},
        {"if_version": 0},
        {"if_version": armazem.Entry(1, VERSION, "", None)},
    ],
    ids=repr,
)
def test_a_wrong_option_is_named_and_changes_nothing(store, key, options):
    store.put(key, "old")
    with pytest.raises((TypeError, ValueError), match=next(iter(options))):
        store.put(key, "new", **options)
    assert store.get(key).value == "old"


def test_timeouts(server, key):
    assert Store(url_of(server), timeout=timedelta(seconds=TIMEOUT)).get(key) is None
    for wrong in (None, 0, -1, "10", float("nan")):
        with pytest.raises((TypeError, ValueError), match="timeout"):
            Store(url_of(server), timeout=wrong)


@pytest.mark.parametrize("wrong", [42, None, ("a", "b")], ids=repr)
def test_what_is_no_key(store, wrong):
    for call in (store.get, store.delete, lambda key: store.put(key, 1), lambda key: store.update(key, str)):
        with pytest.raises(TypeError, match="key must be a str"):
            call(wrong)
    for call in (store.keys, store.watch):
        with pytest.raises(TypeError, match="prefix must be a str"):
            next(call(wrong))


def test_a_key_as_bytes(store, key):
    store.put(f"{key}é".encode(), 1)
    assert list(store.keys(key.encode())) == [f"{key}é"]


def test_an_empty_version_never_holds(store, key):
    with pytest.raises(armazem.Conflict):
        store.put(key, "mine", if_version="")
    store.put(key, "theirs")
    for write in (lambda: store.put(key, "mine", if_version=""), lambda: store.delete(key, if_version="")):
        with pytest.raises(armazem.Conflict):
            write()
    assert store.get(key).value == "theirs"


def test_none_is_no_version(store, key):
    store.put(key, "theirs", if_version=None, if_absent=True)
    with pytest.raises(TypeError, match="leave if_version out"):
        store.delete(key, if_version=None)
    assert store.get(key).value == "theirs"


@pytest.mark.parametrize("form", [uuid.UUID, '"{}"'.format, 'W/"{}"'.format, "{}\n".format])
def test_forms_of_a_version(store, key, form):
    assert store.delete(key, if_version=form(store.put(key, 1)))


@pytest.mark.parametrize(
    "content_type, body, value",
    [
        ("text/plain;charset=ISO-8859-1", "Olá".encode("latin-1"), "Olá"),
        ("text/plain; charset=ISO-8859-1", "Olá".encode(), "OlÃ¡"),
        ('text/csv; header=present; Charset="windows-1252"', "5 €".encode("cp1252"), "5 €"),
        ("text/plain; charset=utf-16le", "Ola".encode("utf-16le"), "Ola"),
        ("text/plain; charset=UTF-16", "\ufeffOlá".encode("utf-16be"), "Olá"),
        ("text/plain; charset=utf-16le", "\ufeffOlá".encode("utf-16le"), "Olá"),
        ("text/plain; charset=Shift_JIS", "倉庫".encode("shift_jis"), "倉庫"),
        ("application/json; charset=iso-8859-1", '["á"]'.encode("latin-1"), ["á"]),
        ("text/plain; charset=unknown", "Olá".encode(), "Olá"),
        ("text/plain; charset=unicode-escape", rb"\n", r"\n"),
        ("text/plain; charset=utf-16le", b"\xff", b"\xff"),
    ],
    ids=repr,
)
def test_a_declared_charset(store, client, key, content_type, body, value):
    changes = store.watch(key)
    assert next(changes) == Change("reset")
    client.put(key, body, {"Content-Type": content_type})
    assert store.get(key).value == value
    assert take(changes, 1)[0].value == value


@pytest.mark.parametrize(
    "old_type, body, value, new_type",
    [
        ("text/html", b"<p>", "<p>é", "text/html"),
        ("text/html; charset=iso-8859-1", b"\xe9", "é€", "text/html; charset=utf-8"),
        ("application/ld+json", b"{}", {"a": 1}, "application/ld+json"),
        ("application/json", b'"a"', "b", "application/json"),
        ("image/png", b"PNG", b"\x89PNG", "image/png"),
        ("text/html", b"1", 2, "application/json"),
        ("image/png", b"PNG", "text", "text/plain; charset=utf-8"),
        ("application/json", b"{}", b"{}", "application/octet-stream"),
    ],
    ids=repr,
)
def test_update_keeps_the_type_of_the_same_kind(store, client, key, old_type, body, value, new_type):
    client.put(key, body, {"Content-Type": old_type})
    store.update(key, lambda old: value)
    entry = store.get(key)
    assert (entry.value, entry.content_type) == (value, new_type)


@pytest.mark.parametrize("tag", [f'W/"{VERSION}"', f'"{VERSION}-gzip"', f'W/"{VERSION}-br"'])
def test_the_version_in_the_tag_of_a_proxy(fake_server, tag):
    head = f"HTTP/1.1 200 OK\r\nArmazem-Source: store\r\nETag: {tag}\r\nContent-Type: text/plain\r\n"
    answer = f"{head}Content-Length: 0\r\n\r\n"
    with Store(url_of(fake_server(answer.encode()))) as store:
        assert store.get("k").version == VERSION


def test_behind_nginx_below_a_path_and_without_keep_alive(server, key):
    with nginx_before(server.address) as url, Store(url, timeout=TIMEOUT) as store:
        changes = store.watch(key)
        assert next(changes) == Change("reset")
        name = f"{key}/a b+é?%"
        version = store.put(name, {"n": 1})
        assert [store.get(name).version for _ in range(2)] == [version, version]
        assert store.update(name, lambda old: {"n": old["n"] + 1}) == {"n": 2}
        assert list(store.keys(f"{key}/a b")) == [name]
        assert store.delete(name, if_version=store.get(name).version)
        assert [change.value for change in take(changes, 3)] == [{"n": 1}, {"n": 2}, None]
        changes.close()
