"""Collections that are larger than a value may be, in `get`, `list`, `watch`, `export` and `import`."""

import base64
import contextlib
import json
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from support.commands import Done, finish, start, url_of
from support.doctor import doctor
from support.large_collections import TYPES, content, fill, member, page_counts
from support.resp import RespConnection
from support.server import Server
from support.wait import until

pytestmark = pytest.mark.slow

Start = Callable[..., Server]
OPTIONS = ("--redis-port", "0", "--value-max", "64KiB")
LARGE = 6000  # The server sends such a collection in three parts.
SIZES = {"flat": 1, "paged": 200, "large": LARGE}
NAMES = [f"{size}/{kind}" for size in SIZES for kind in TYPES]
VERSION = "0193a1b2-c3d4-7001-8abc-0123456789ab"


def command(name: str, server: Any, *args: object, given: str | None = None) -> Done:
    stdin = subprocess.DEVNULL if given is None else subprocess.PIPE
    done: Done = finish(start(name, "--url", url_of(server), *args, stdin=stdin), given)
    return done


def output(name: str, server: Server, *args: object, given: str | None = None) -> str:
    done = command(name, server, *args, given=given)
    assert done.code == 0, done.err
    return str(done.out)


def contents(server: Server, names: list[str]) -> list[object]:
    with RespConnection(server.redis_address) as redis:
        return [(content(redis, name), redis("PEXPIRETIME", name)) for name in names]


@pytest.fixture(scope="module", params=[64, 1900])
def pages(request: pytest.FixtureRequest) -> tuple[str, int]:
    return "--page-size", request.param


@pytest.fixture(scope="module")
def source(pages: tuple[str, int]) -> Iterator[Server]:
    """No test changes the keys of NAMES."""
    with contextlib.closing(Server(*OPTIONS, *pages)) as server, RespConnection(server.start().redis_address) as redis:
        for size, count in SIZES.items():
            for kind in TYPES:
                fill(redis, f"{size}/{kind}", kind, count)
        assert redis("PEXPIRE", "large/zset", 3_600_000) == 1
        yield server


@pytest.fixture
def target(start_server: Start, pages: tuple[str, int]) -> Server:
    return start_server(*OPTIONS, *pages)


@pytest.fixture(scope="module")
def list_lines(source: Server) -> list[str]:
    """The export of one large list."""
    return output("export", source, "--prefix", "large/list").splitlines(keepends=True)


@pytest.mark.parametrize("name", NAMES)
def test_get_prints_every_member(source: Server, name: str) -> None:
    shown = json.loads(output("get", source, name))
    entry = json.loads(output("get", source, name, "--json"))
    assert (entry["key"], entry["value"], "expires_at" in entry) == (name, shown, name == "large/zset")
    size, kind = name.split("/")
    assert (entry["type"], entry["count"], len(shown)) == (kind, SIZES[size], SIZES[size])
    with RespConnection(source.redis_address) as redis:
        stored = content(redis, name)
    match kind:
        case "hash":
            assert {field.encode(): value.encode() for field, value in shown.items()} == stored
        case "set":
            assert {one.encode() for one in shown} == stored
        case "list":
            assert [one.encode() for one in shown] == stored
        case _:
            assert [(one.encode(), float(score)) for one, score in shown] == stored


def test_a_large_collection_goes_to_a_file_and_has_no_raw_form(source: Server, tmp_path: Path) -> None:
    assert output("get", source, "large/list", "--output", tmp_path / "list.json") == ""
    assert len(json.loads((tmp_path / "list.json").read_text())) == LARGE
    done = command("get", source, "large/list", "--raw")
    assert (done.code, done.out, "armazem export" in done.err) == (3, "", True), done


def test_one_binary_name_makes_pairs_of_a_large_hash(target: Server) -> None:
    with RespConnection(target.redis_address) as redis:
        fill(redis, "h", "hash", LARGE)
        redis("HSET", "h", b"\xff", "v")
    pairs = json.loads(output("get", target, "h"))
    assert len(pairs) == LARGE + 1
    assert [{"base64": "/w=="}, "v"] in pairs
    assert ["7", member(7).decode()] in pairs


def test_list_and_watch_show_type_and_count(source: Server, begin: Any) -> None:
    entries = [json.loads(line) for line in output("list", source, "large/", "--json", "--values").splitlines()]
    assert [(entry["type"], entry["count"]) for entry in entries] == [(kind, LARGE) for kind in sorted(TYPES)]
    assert output("list", source, "large/set", "--long").split()[1] == f"#{LARGE}"
    watch = begin("watch", "--url", url_of(source), "--key", "watched", "--json", "--count", 1)
    with RespConnection(source.redis_address) as redis:

        def has_seen_a_write() -> bool:
            fill(redis, "watched", "list", 200)
            return watch.poll() is not None

        until(has_seen_a_write, 60, "an event")
        redis("DEL", "watched")
    event = finish(watch).json()
    assert (event["type"], event["count"] % 200) == ("list", 0)


def test_an_import_keeps_members_versions_and_expiry(source: Server, target: Server) -> None:
    exported = output("export", source)
    assert json.loads(output("import", target, "--json", "--dry-run", given=exported))["imported"] == len(NAMES)
    assert output("list", target) == ""
    for _ in range(2):
        counts = json.loads(output("import", target, "--json", given=exported))
        assert counts == {"imported": len(NAMES), "superseded": 0, "expired": 0, "failed": 0}
    assert contents(target, NAMES) == contents(source, NAMES)
    versions = [[line.split()[0] for line in output("list", one, "--long").splitlines()] for one in (source, target)]
    assert versions[0] == versions[1]

    def live_pages_only() -> bool:
        return page_counts(doctor("--data", target.data))[2] == 0

    until(live_pages_only, 60, "the removal of what the second import has built")


def test_a_newer_write_stays_unless_the_import_is_as_new(target: Server, list_lines: list[str]) -> None:
    output("put", target, "large/list", "newer")
    assert json.loads(output("import", target, "--json", given="".join(list_lines)))["superseded"] == 1
    assert output("get", target, "large/list") == "newer"
    done = command("import", target, "--as-new", given="".join(list_lines))
    assert (done.code, "1 replaced a value" in done.err) == (0, True), done
    assert len(json.loads(output("get", target, "large/list"))) == LARGE


def test_only_an_administrator_restores_a_version(start_server: Start, list_lines: list[str], tmp_path: Path) -> None:
    keys = tmp_path / "keys.jsonl"
    (tmp_path / "key").write_text(finish(start("keys", "create", "--keys", keys, "--allow", "read,write")).out)
    server = start_server(*OPTIONS, "--keys", keys)
    login = ("--api-key-file", tmp_path / "key")
    for flags in ((), ("--dry-run",)):
        done = command("import", server, *login, *flags, given="".join(list_lines))
        assert (done.code, "admin" in done.err, output("list", server, *login)) == (3, True, ""), done
    output("import", server, *login, "--as-new", given="".join(list_lines))
    assert output("list", server, *login) == "large/list\n"


@pytest.mark.parametrize(
    ("change", "flags", "counted"),
    [
        ({"version": "7fffffff-ffff-7001-8abc-0123456789ab"}, ("--allow-incomplete",), "failed"),
        ({"expires_at": "2020-01-01T00:00:00Z"}, (), "imported"),
        ({"expires_at": "2020-01-01T00:00:00Z"}, ("--as-new",), "expired"),
    ],
)
def test_a_future_version_and_a_past_expiry_show_nothing(
    target: Server, list_lines: list[str], change: dict[str, str], flags: tuple[str, ...], counted: str
) -> None:
    parts = "".join(json.dumps(json.loads(line) | change) + "\n" for line in list_lines[:-1])
    done = command("import", target, "--json", *flags, given=parts + list_lines[-1])
    assert (done.json()[counted], output("list", target)) == (1, ""), done


def test_parts_are_never_taken_for_values(target: Server, list_lines: list[str]) -> None:
    """Releases that know no parts refuse an entry without a value."""
    *parts, end = map(json.loads, list_lines)
    assert [part["part"] for part in parts] == [0, 1, 2]
    assert all(part.keys().isdisjoint({"value", "value_base64"}) for part in parts)
    assert end == {"end": True, "entries": 1}
    done = command("import", target, "--format", "jsonl", given="".join(list_lines))
    assert (done.code, "only a part" in done.err, output("list", target)) == (3, True, ""), done


@pytest.mark.parametrize("missing", [0, 1, 2])
def test_a_missing_part_stores_nothing(target: Server, list_lines: list[str], tmp_path: Path, missing: int) -> None:
    file = tmp_path / "export.ndjson"
    file.write_text("".join(line for number, line in enumerate(list_lines) if number != missing))
    for flags, code in (((), 6), (("--allow-incomplete",), 3)):
        done = command("import", target, file, *flags)
        assert (done.code, "missing" in done.err, output("list", target)) == (code, True, ""), done


def test_an_interrupted_import_leaves_no_key_and_no_pages(
    start_server: Start, list_lines: list[str], tmp_path: Path
) -> None:
    data = tmp_path / "data"
    server = start_server(*OPTIONS, data=data)
    assert command("import", server, "--allow-incomplete", given="".join(list_lines[:2])).code == 3
    assert output("list", server) == ""
    assert page_counts(doctor("--data", data))[0] == 1
    server.kill()
    start_server("--test-clock-offset", "1h", "--clock-trusted-after", "0s", data=data)
    until(lambda: page_counts(doctor("--data", data)) == (0, 0, 0), 60, "the end of the upload's lease")


def test_an_export_resumes_before_a_collection_that_was_cut(source: Server, tmp_path: Path) -> None:
    lines = output("export", source, "--prefix", "large/").splitlines(keepends=True)
    (tmp_path / "x.partial").write_text("".join(lines[:5]) + lines[5][:1000])
    assert json.loads(lines[4])["part"] == 1
    output("export", source, "--prefix", "large/", "--to", tmp_path / "x", "--resume")
    assert (tmp_path / "x").read_text() == "".join(lines)


def test_json_for_people_has_whole_collections(source: Server, target: Server) -> None:
    exported = output("export", source, "--format", "json")
    assert {entry["key"]: len(entry["value"]) for entry in json.loads(exported)} == {
        name: SIZES[name.split("/")[0]] for name in NAMES
    }
    output("import", target, given=exported)
    assert contents(target, NAMES) == contents(source, NAMES)


def test_a_table_names_the_collections_that_it_cannot_hold(source: Server, target: Server) -> None:
    done = command("export", source, "--format", "csv")
    assert done.code == 3
    assert all(f"left out 'large/{kind}'" in done.err for kind in TYPES), done.err
    output("import", target, given=done.out)
    small = [name for name in NAMES if not name.startswith("large/")]
    assert output("list", target).split() == sorted(small)
    assert contents(target, small) == contents(source, small)


def test_a_server_with_a_lower_limit_takes_all_whose_members_fit(source: Server, start_server: Start) -> None:
    exported = output("export", source, "--prefix", "paged/")
    names = [f"paged/{kind}" for kind in TYPES]
    narrow = start_server("--redis-port", "0", "--value-max", "1KiB")
    output("import", narrow, given=exported)
    assert contents(narrow, names) == contents(source, names)
    done = command("import", start_server("--value-max", "99"), given=exported)
    assert (done.code, done.err.count("a member has more than 99 bytes")) == (3, 4), done


@contextlib.contextmanager
def rotating_list(server: Server, count: int = LARGE) -> Iterator[None]:
    stop = threading.Event()

    def rotate(redis: RespConnection) -> None:
        while not stop.is_set():
            redis("LMOVE", "q", "q", "LEFT", "RIGHT")

    with RespConnection(server.redis_address) as redis:
        fill(redis, "q", "list", count)
        writer = threading.Thread(target=rotate, args=(redis,))
        writer.start()
        try:
            yield
        finally:
            stop.set()
            writer.join()


def is_rotation(elements: list[str], count: int = LARGE) -> bool:
    first = int(elements[0][:7])
    return elements == [member((first + i) % count).decode() for i in range(count)]


def test_an_export_of_a_busy_list_is_of_one_moment(target: Server) -> None:
    with rotating_list(target):
        for _ in range(3):
            assert is_rotation(json.loads(output("export", target, "--format", "json"))[0]["value"])
        assert is_rotation(json.loads(output("get", target, "q")))


def test_a_busy_list_that_needs_several_snapshots_is_whole_or_an_error(start_server: Start) -> None:
    server = start_server(*OPTIONS, "--memory-budget", "32MiB")
    with rotating_list(server, 2 * LARGE):
        done = command("get", server, "q")
    if done.code == 0:
        assert is_rotation(done.json(), 2 * LARGE)
    else:
        assert (done.code, done.out, "has changed while it was read" in done.err) == (4, "", True), done
    assert is_rotation(json.loads(output("get", server, "q")), 2 * LARGE)


# ---- A server that gives up a collection.


def part_line(number: int, element: bytes, **more: object) -> str:
    flat = base64.b64encode(bytes([len(element)]) + element).decode()
    entry = {"key": "q", "version": VERSION, "content_type": "application/vnd.armazem.list", "value_base64": flat}
    return json.dumps({**entry, "part": number, **more}, separators=(",", ":")) + "\n"


def http_answer(body: str, status: int = 200) -> bytes:
    return f"HTTP/1.1 {status} Status\r\nArmazem-Source: store\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def problem(name: str) -> str:
    return json.dumps({"type": f"urn:armazem:problem:{name}", "detail": "it has changed"})


GIVEN_UP = http_answer(part_line(0, b"old") + '{"problem":' + problem("precondition-failed") + "}\n")
END = '{"end":true,"entries":1}\n'


def test_an_export_begins_a_collection_again_that_has_changed(fake_server: Any) -> None:
    answers = [GIVEN_UP, http_answer(part_line(0, b"a") + part_line(1, b"b", last=True) + END)]
    (entry,) = json.loads(output("export", fake_server(lambda _: answers.pop(0)), "--format", "json"))
    assert entry["value"] == ["a", "b"]


def test_an_export_goes_on_without_a_collection_that_keeps_changing(fake_server: Any) -> None:
    later = '{"key":"z","value_base64":""}\n'
    done = command(
        "export", fake_server(lambda request: http_answer(later + END) if b"after=" in request else GIVEN_UP)
    )
    assert (done.code, done.out, "left out 'q'" in done.err) == (3, later + END, True), done


def test_an_import_asks_again_for_the_limit(fake_server: Any) -> None:
    access = {"value_max_bytes": 4, "scopes": [{"prefix": "", "permissions": ["write", "admin"]}]}
    answers = 2 * [http_answer(problem("overloaded"), 503), http_answer(json.dumps(access))]  # for check and import

    def answer(request: bytes) -> bytes:
        if request.startswith(b"GET /access"):
            return answers.pop(0)
        return http_answer("{}", 201) if b"?upload=" in request else http_answer(problem("value-too-large"), 413)

    entry = {"key": "q", "version": VERSION, "content_type": "application/vnd.armazem.list", "value_base64": "AWEBYgFj"}
    counts = json.loads(output("import", fake_server(answer), "--json", given=json.dumps(entry) + "\n" + END))
    assert (counts["imported"], answers) == (1, [])


def test_get_prints_nothing_of_a_collection_that_keeps_changing(fake_server: Any) -> None:
    too_large = http_answer(problem("collection-too-large"), 409)
    done = command("get", fake_server(lambda request: too_large if b"?raw" in request else GIVEN_UP), "q")
    assert (done.code, done.out, "it has changed" in done.err) == (4, "", True), done
