"""Collections in reads, batches, lists and watches. Each test runs with ordinary and with tiny pages."""

import base64
import contextlib
import json
import os
from collections.abc import Iterator
from typing import Any

import pytest

from support.checks import assert_problem, value_max_of
from support.client import Client
from support.http_raw import Response
from support.resp_checks import TINY_PAGES
from support.server import External, Server
from support.uploads import TYPES, as_json, content_type, flat, pages, put_part, sample, upload
from support.watching import EventStream

MiB = 1 << 20
LINES = {"Accept": "application/x-ndjson"}
every_type = pytest.mark.parametrize("kind", TYPES)


@pytest.fixture(scope="module", params=[(), TINY_PAGES], ids=["normal-pages", "tiny-pages"])
def page_size(request: pytest.FixtureRequest) -> Any:
    return request.param


@pytest.fixture(scope="module")
def server(page_size: tuple[str, ...]) -> Iterator[Server | External]:
    if url := os.environ.get("ARMAZEM_URL"):
        if page_size:
            pytest.skip("ARMAZEM_URL is set: the size of pages is that server's")
        yield External(url)
        return
    with contextlib.closing(Server(*page_size)) as own:
        yield own.start()


@pytest.fixture(scope="module")
def small_server(page_size: tuple[str, ...]) -> Iterator[Server]:
    if os.environ.get("ARMAZEM_URL"):
        pytest.skip("ARMAZEM_URL is set: this test needs a server with --value-max 1MiB")
    with contextlib.closing(Server("--value-max", "1MiB", *page_size)) as own:
        yield own.start()


def paged_size(kind: str, members: list[Any]) -> int:
    """A SQL store does not know it."""
    return 0 if os.environ.get("ARMAZEM_URL") else len(flat(kind, members))


def above_the_limit(kind: str) -> list[Any]:
    """Above 1 MiB. That is the limit of `small_server`, and by default that of a collection in a list of keys."""
    return sample(kind, 1100, padding=1000)


def batch(client: Client, *operations: dict[str, Any], atomic: bool = False, name: str = "") -> Response:
    headers = {"Content-Type": "application/json"} | ({"Idempotency-Key": name} if name else {})
    return client.request("POST", "/batch", headers, json.dumps({"atomic": atomic, "operations": operations}).encode())


def listed(client: Client, query: str) -> list[dict[str, Any]]:
    entries: list[dict[str, Any]] = []
    after: str | None = ""
    while after is not None:
        page = client.request("GET", f"/store?{query}&after={after}", {"Prefer": "omit-large"}).json()
        entries += page["entries"]
        after = page.get("next")
    return entries


def bytes_in(entry: dict[str, Any]) -> bytes:
    return base64.b64decode(entry["value_base64"])


@every_type
def test_a_paged_collection_reads_like_a_flat_one(client: Client, key: str, kind: str) -> None:
    members = sample(kind, 700)
    version = upload(client, key, kind, members)
    assert client.put(f"{key}-flat", flat(kind, members), content_type(kind)).status == 201
    paged, _ = listed(client, f"prefix={key}&keys_only")
    assert (paged["type"], paged["count"], paged["size"]) == (kind, 700, paged_size(kind, members))

    answer, raw = client.get(key), client.get_raw(key)
    assert answer.body == client.get(f"{key}-flat").body
    value = dict(as_json(kind, members)) if kind == "hash" else as_json(kind, members)
    assert {**answer.json(), "value_base64": ""} == {"type": kind, "count": 700, "value": value, "value_base64": ""}
    assert raw.body == bytes_in(answer.json()) == flat(kind, members)
    assert (raw.header("Content-Type"), raw.header("ETag")) == (content_type(kind)["Content-Type"], f'"{version}"')
    assert client.head(key, query="?raw").header("Content-Length") == str(len(raw.body))
    part = client.get(key, {"Range": "bytes=1000-1009", "Armazem-Min-Version": version}, "?raw")
    assert (part.status, part.body) == (206, raw.body[1000:1010])


def test_every_read_level_assembles(client: Client, key: str) -> None:
    """On a cluster, the cache has the head by the second read."""
    version = upload(client, key, "set", sample("set", 200))
    for headers in ({}, {}, {"Armazem-Min-Version": version}, {"Cache-Control": "no-cache"}):
        answer = client.get(key, headers, "?raw")
        assert (answer.body, answer.header("Armazem-Source")) == (flat("set", sample("set", 200)), "store")


def check_conditions_and_writes(client: Client, key: str, members: list[bytes]) -> None:
    tag = f'"{upload(client, key, "list", members)}"'
    for query in ("", "?members_after="):
        assert client.get(key, {"If-None-Match": tag}, query).status == 304
        assert_problem(client.get(key, {"If-Match": '"other"'}, query), 412, "precondition-failed")
    assert_problem(client.put(key, b"new", {"If-None-Match": "*"}), 412, "precondition-failed")
    added, touched = batch(client, {"op": "add", "key": key}, {"op": "touch", "key": key, "ttl": 500}).json()["results"]
    assert (added["status"], touched["status"]) == (409, 200)
    assert client.get(key).header("Armazem-Expires") == touched["expires_at"]
    assert [one for page in pages(client, key, "&limit=5000") for one in page["members"]] == as_json("list", members)
    assert_problem(client.delete(key, {"If-Match": tag}), 412, "precondition-failed")

    assert client.put(key, b"new", {"If-Match": f'"{touched["version"]}"'}).status == 200
    assert client.get(key).json() == {"value": "new"}
    upload(client, key, "list", members)
    assert client.delete(key).status == 204
    for query in ("", "?members_after="):
        assert_problem(client.get(key, query=query), 404, "not-found")


@pytest.mark.slow
def test_conditions_and_writes(client: Client, key: str) -> None:
    check_conditions_and_writes(client, key, sample("list", 200))


@pytest.mark.slow
def test_conditions_and_writes_above_the_limit(small_client: Client, key: str) -> None:
    check_conditions_and_writes(small_client, key, above_the_limit("list"))


@pytest.mark.slow
def test_a_collection_above_the_default_limit_is_read_in_pages(server: Server, client: Client, key: str) -> None:
    limit = value_max_of(server)
    members = sample("list", limit // MiB, padding=MiB)
    upload(client, key, "list", members)
    for answer in (client.get(key), client.get_raw(key), batch(client, {"op": "get", "key": key}, atomic=True)):
        problem = assert_problem(answer, 409, "collection-too-large")
        assert (problem["count"], problem["limit"]) == (len(members), limit)
    assert client.get(key, query="?members_after=&limit=1").json()["members"] == as_json("list", members[:1])
    assert client.delete(key).status == 204


@pytest.mark.slow
@every_type
def test_the_limit_is_exact(small_client: Client, key: str, kind: str) -> None:
    def with_padding(padding: int) -> list[Any]:
        name = b"~" * padding
        return [*sample(kind, 1000, 1000), {"hash": (name, b""), "zset": (name, 1e9)}.get(kind, name)]

    fitting = 20_000 + MiB - len(flat(kind, with_padding(20_000)))
    upload(small_client, key, kind, with_padding(fitting))
    assert len(small_client.get_raw(key).body) == MiB
    version = upload(small_client, key, kind, with_padding(fitting + 1))
    for answer in (small_client.get(key), small_client.get_raw(key)):
        assert_problem(answer, 409, "collection-too-large")
        assert (answer.json()["count"], answer.json()["limit"], answer.header("ETag")) == (1001, MiB, f'"{version}"')
        assert "?members_after=" in answer.json()["detail"]
    assert small_client.head(key).status == 409


@every_type
@pytest.mark.parametrize("form", ["flat", "paged"])
def test_pages_have_every_member_once(client: Client, key: str, kind: str, form: str) -> None:
    members = sample(kind, 450)
    if form == "flat":
        client.put(key, flat(kind, members), content_type(kind))
    else:
        upload(client, key, kind, members)
    found = list(pages(client, key))
    assert [(page["type"], page["count"], len(page["members"])) for page in found] == [
        (kind, 450, size) for size in (100, 100, 100, 100, 50)
    ]
    forward = [one for page in found for one in page["members"]]
    if kind in ("hash", "set"):
        assert sorted(forward) == as_json(kind, members)
        assert_problem(client.get(key, query="?members_after=&reverse"), 400, "query-invalid")
        return
    assert forward == as_json(kind, members)
    assert [one for page in pages(client, key, "&reverse&limit=150") for one in page["members"]] == forward[::-1]
    assert client.get(key, query="?members_after=448").json()["members"] == forward[448:]
    assert client.get(key, query=f"?members_after={2**64 - 1}").json() == {"type": kind, "count": 450, "members": []}


def test_a_walk_survives_a_change_of_form(client: Client, key: str) -> None:
    members = sample("set", 300)
    client.put(key, flat("set", members), content_type("set"))
    first = client.get(key, query="?members_after=").json()
    upload(client, key, "set", members)
    rest = client.get(key, query=f"?members_after={first['next']}&limit=1000").json()
    assert sorted({*first["members"], *rest["members"]}) == as_json("set", members)


def test_a_page_is_limited_in_bytes(client: Client, key: str) -> None:
    upload(client, key, "hash", above_the_limit("hash"))
    sizes = [len(page["members"]) for page in pages(client, key, "&limit=10000")]
    assert len(sizes) == 2 and sum(sizes) == 1100


def test_wrong_queries_for_members(client: Client, key: str) -> None:
    client.put(key, b"text")
    client.put(f"{key}-damaged", b"\x05ab", content_type("list"))
    for name in (key, f"{key}-damaged"):
        assert_problem(client.get(name, query="?members_after="), 409, "not-a-collection")
    for cursor in ("x", "-1", 2**64):
        assert_problem(client.get(key, query=f"?members_after={cursor}"), 400, "cursor-invalid")
    for more in ("limit=0", "limit=10001", "limit=1&limit=1", "reverse=maybe", "raw", "upload=a"):
        assert_problem(client.get(key, query=f"?members_after=&{more}"), 400, "query-invalid")
    for method in ("PUT", "DELETE"):
        assert_problem(client.request(method, f"/store/{key}?members_after=", body=b""), 400, "query-invalid")
    assert client.get_raw(key).body == b"text"


@pytest.mark.slow
@pytest.mark.parametrize("atomic", [False, True])
def test_batches_assemble(client: Client, key: str, atomic: bool) -> None:
    members = {kind: sample(kind, 400, padding=300) for kind in TYPES}
    versions = [upload(client, f"{key}-{kind}", kind, members[kind]) for kind in TYPES]
    reads = [{"op": "get", "key": f"{key}-{kind}"} for kind in TYPES]
    for operations in (reads, [*reads, {"op": "add", "key": key}]):
        results = batch(client, *operations, atomic=atomic).json()["results"][:4]
        assert [(one["type"], one["version"], bytes_in(one)) for one in results] == [
            (kind, version, flat(kind, members[kind])) for kind, version in zip(TYPES, versions, strict=True)
        ]
    assert client.get(key).json() == {"value": 1}


def test_a_receipt_has_the_flat_form(client: Client, key: str) -> None:
    upload(client, key, "hash", sample("hash", 200))
    operations = {"op": "get", "key": key}, {"op": "delete", "key": key}
    first, again = (batch(client, *operations, atomic=True, name=key).json() for _ in range(2))
    assert first == again and bytes_in(first["results"][0]) == flat("hash", sample("hash", 200))


@pytest.mark.slow
def test_batches_refuse_what_is_too_large(small_client: Client, key: str) -> None:
    upload(small_client, key, "set", above_the_limit("set"))
    operations = {"op": "add", "key": f"{key}-counter"}, {"op": "get", "key": key}
    for tried in (operations, operations[1:]):
        refused = batch(small_client, *tried, atomic=True)
        assert_problem(refused, 409, "collection-too-large")
        assert (refused.json()["field"], refused.json()["count"]) == (f"operations[{len(tried) - 1}]", 1100)
    added, read = batch(small_client, *operations).json()["results"]
    assert (added["value"], read["status"], read["problem"]["count"]) == (1, 409, 1100)
    many = batch(small_client, *[operations[1]] * 40).json()["results"]
    assert many[-1]["problem"]["type"].endswith("batch-too-large"), "the work of a batch has no limit"


def test_an_atomic_batch_assembles_only_so_much(client: Client, key: str) -> None:
    upload(client, key, "list", sample("list", 3000))
    answer = batch(client, {"op": "add", "key": f"{key}-counter"}, *[{"op": "get", "key": key}] * 500, atomic=True)
    assert_problem(answer, 413, "batch-too-large")
    assert client.get(f"{key}-counter").status == 404


def test_lists_assemble_what_fits(client: Client, key: str) -> None:
    upload(client, f"{key}/a", "hash", sample("hash", 200))
    upload(client, f"{key}/b", "list", above_the_limit("list"))
    client.put(f"{key}/c", b"text")
    stored = flat("hash", sample("hash", 200))
    large_size = paged_size("list", above_the_limit("list"))
    for values in ("readable", "base64"):
        fits, large, text = listed(client, f"prefix={key}&values={values}")
        assert (bytes_in(fits), fits["size"]) == (stored, len(stored))
        assert (fits.get("type"), fits.get("count")) == (("hash", 200) if values == "readable" else (None, None))
        assert (large["type"], large["count"], large["size"]) == ("list", 1100, large_size)
        assert not {"value", "value_base64"} & large.keys() and "type" not in text
    value_bytes = paged_size("hash", sample("hash", 200)) + large_size + 4
    assert client.request("GET", f"/store?prefix={key}&count").json() == {"count": 3, "value_bytes": value_bytes}


def test_a_page_of_bytes_lacks_no_value_unless_the_client_allows_it(client: Client, key: str) -> None:
    upload(client, key, "list", above_the_limit("list"))
    refused = client.request("GET", f"/store?prefix={key}&values=base64")
    assert_problem(refused, 409, "collection-too-large")
    assert key in refused.json()["detail"] and "Prefer: omit-large" in refused.json()["detail"]
    for query in ("values=readable", "values=base64&keys_only"):
        assert client.request("GET", f"/store?prefix={key}&{query}").json()["entries"][0]["count"] == 1100


@pytest.mark.slow
def test_assembled_values_count_against_the_size_of_a_page(client: Client, key: str) -> None:
    names = [f"{key}/{letter}" for letter in "abcdef"]
    for name in names:
        upload(client, name, "list", sample("list", 90, padding=10_000))
    for folder in ("a0/x", "z/x"):
        client.put(f"{key}/{folder}", b"")
    found, after = [], ""
    while after is not None:
        found.append(client.request("GET", f"/store?prefix={key}/&delimiter=/&values=base64&after={after}").json())
        after = found[-1].get("next")
    assert len(found) > 1
    assert [entry["key"] for page in found for entry in page["entries"]] == names
    assert [prefix for page in found for prefix in page["prefixes"]] == [f"{key}/a0/", f"{key}/z/"]


@pytest.mark.slow
@every_type
def test_a_stream_has_a_large_collection_in_parts(client: Client, key: str, kind: str) -> None:
    client.put(f"{key}/a", b"before")
    version = upload(client, f"{key}/b", kind, above_the_limit(kind), Armazem_TTL="500")
    client.put(f"{key}/c", b"after")

    def lines(more: str = "") -> list[dict[str, Any]]:
        body = client.request("GET", f"/store?prefix={key}&values=parts{more}", LINES).body
        return list(map(json.loads, body.splitlines()))

    before, *parts, after, end = lines()
    assert (bytes_in(before), bytes_in(after), end) == (b"before", b"after", {"end": True, "entries": 3})
    assert [(part["part"], part.get("last", False)) for part in parts] == [(place, place == 4) for place in range(5)]
    assert {(part["key"], part["version"], "expires_at" in part) for part in parts} == {(f"{key}/b", version, True)}
    for part in parts:
        query = f"upload=again&part={part['part']}&last={part.get('last', False)}"
        answer = client.request("PUT", f"/store/copy-{key}?{query}", content_type(kind), bytes_in(part))
        assert answer.status in (201, 204), answer
    copied = [one for page in pages(client, f"copy-{key}", "&limit=1000") for one in page["members"]]
    assert (sorted(copied) if kind in ("hash", "set") else copied) == as_json(kind, above_the_limit(kind))

    *_, last, end = lines("&limit=2")
    assert last == parts[-1] and end["entries"] == 2
    assert lines(f"&after={end['next']}")[0] == after
    assert_problem(client.request("GET", f"/store?prefix={key}&values=parts"), 400, "query-invalid")


def test_a_stream_for_an_older_export_fails(server: Server, client: Client, connect: Any, key: str) -> None:
    client.put(f"{key}/a", b"before")
    upload(client, f"{key}/b", "set", above_the_limit("set"))
    if not server.owned:
        pytest.skip("ARMAZEM_URL is set: a proxy may drop the last piece of an answer that is cut")
    connection = connect(server)
    connection.send(f"GET /store?prefix={key}&values=base64 HTTP/1.0\r\nAccept: {LINES['Accept']}\r\n\r\n".encode())
    before, last = map(json.loads, connection.read("GET").body.splitlines())
    assert bytes_in(before) == b"before"
    assert last["problem"]["type"].endswith("collection-too-large") and f"{key}/b" in last["problem"]["detail"]


def test_watches_show_type_and_count(server: Server, client: Client, key: str) -> None:
    with contextlib.closing(EventStream(server.address, f"prefix={key}")) as watch:
        assert put_part(client, key, "set", [b"never seen"], "upload=unfinished&part=0").status == 204
        version = upload(client, key, "zset", sample("zset", 700))
        client.put_json(key, {"a": "1"}, type="hash")
        paged, small = watch.next().data, watch.next().data
    assert (paged["version"], paged["type"], paged["count"]) == (version, "zset", 700)
    assert paged["size"] == paged_size("zset", sample("zset", 700))
    assert not {"value", "value_base64"} & paged.keys()
    assert (small["type"], small["count"], small["value"]) == ("hash", 1, {"a": "1"})
