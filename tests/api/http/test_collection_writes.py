"""Collections that are written as JSON, or uploaded in parts."""

import base64
import json
import math
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from support import api_keys
from support.checks import assert_problem
from support.client import Client
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, TINY_PAGES, MiB, Start, held_bytes
from support.uploads import TYPES, as_json, content_type, flat, pages, put_part, sample, upload
from support.wait import until

SCORES = [-math.inf, -1e300, -0.1, 0.0, 5e-324, 0.1 + 0.2, 2.0**53 + 2, 1.7976931348623157e308, math.inf]
ODD: dict[str, list[Any]] = {
    "hash": [(b"", b""), ("Zé".encode(), b'"\n'), (b"base64", b"\xff"), (b"\xfe", b"1")],
    "set": [b"", b"\0", b"1", b"\xff"],
    "list": [b"b", b"", b"b", b"\xff\0"],
    "zset": [(bytes([255 - 20 * place]), score) for place, score in enumerate(SCORES)],
}


def result_of(client: Client, **operation: object) -> dict[str, Any]:
    body = json.dumps({"operations": [operation]}).encode()
    answer = client.request("POST", "/batch", {"Content-Type": "application/json"}, body)
    assert answer.status == 200, answer
    return answer.json()["results"][0]


@pytest.mark.parametrize("kind", TYPES)
def test_what_was_read_can_be_written_back(client: Client, key: str, kind: str) -> None:
    stored = flat(kind, ODD[kind])
    client.put(key, stored, content_type(kind))
    read = client.get(key).json()
    assert read["value"] == as_json(kind, ODD[kind])
    entry = client.request("GET", f"/store?prefix={key}").json()["entries"][0]
    del entry["size"]

    client.put_json_text(json.dumps({"key": f"{key}-0", **read}).encode())
    client.put_json(f"{key}-1", read["value"], type=kind)
    result_of(client, op="put", key=f"{key}-2", value=read["value"], type=kind)
    result_of(client, op="put", key=f"{key}-3", value=read["value"], content_type=entry["content_type"])
    result_of(client, op="restore", **{**entry, "key": f"{key}-4"})
    for number in range(5):
        copy = client.get_raw(f"{key}-{number}")
        assert (copy.body, copy.header("Content-Type")) == (stored, entry["content_type"]), number


def test_json_that_is_longer_than_the_limit_of_values(small_client: Client, key: str) -> None:
    members = [b"\x01" * 900 + b"%d" % number for number in range(500)]
    body = json.dumps({"key": key, "type": "list", "value": as_json("list", members)}).encode()
    assert len(body) > 2 * MiB and small_client.put_json_text(body).status == 201
    assert small_client.get_raw(key).body == flat("list", members)
    body = json.dumps({"key": key, "type": "list", "value": ["x" * 1000] * 1100}).encode()
    assert_problem(small_client.put_json_text(body), 413, "value-too-large")


@pytest.mark.parametrize(
    ("kind", "given", "read"),
    [
        ("hash", '{"b":10.50,"a":"1","b":12345678901234567890123}', {"a": "1", "b": "12345678901234567890123"}),
        ("hash", '[["b","2"],[{"base64":"YQ=="},1]]', {"a": "1", "b": "2"}),
        ("set", '["b","a","b",7]', ["7", "a", "b"]),
        ("zset", '{"a":2,"b":"-inf","c":-0.0,"a":"+inf","d":"0"}', [["b", "-inf"], ["c", 0], ["d", 0], ["a", "inf"]]),
    ],
)
def test_other_spellings(client: Client, key: str, kind: str, given: str, read: object) -> None:
    assert client.put_json_text(f'{{"key":"{key}","value":{given},"type":"{kind}"}}'.encode()).status == 201
    assert client.get(key).json()["value"] == read


@pytest.mark.parametrize(
    ("members", "field"),
    [
        *(({"type": "hash", "value": one}, "value") for one in ({}, ["a"], [["a"]], {"a": None}, {"a": {}}, '{"a":1}')),
        *(
            ({"type": "list", "value": one}, "value")
            for one in ([], {"a": 1}, [True], [["a"]], [{"base64": "!"}], None)
        ),
        *(({"type": "zset", "value": [["a", one]]}, "value") for one in ("nan", "", "1x", "1e999", [1])),
        ({"type": "set", "value": ["b"], "value_base64": "AWE="}, "value"),
        ({"type": "set", "value_base64": "BWE="}, "value_base64"),
        ({"type": "string", "value": "a"}, "type"),
        ({"count": 1, "value": ["a"]}, "count"),
    ],
)
def test_wrong_json_changes_nothing(client: Client, key: str, members: dict[str, Any], field: str) -> None:
    answer = client.put_json_text(json.dumps({"key": key, **members}).encode())
    assert_problem(answer, 400, "body-invalid")
    assert answer.json()["field"] == field and client.get(key).status == 404


def test_without_a_type_an_object_stays_json(client: Client, key: str) -> None:
    client.put_json(key, {"a": "1"})
    assert client.get(key).json() == {"value": {"a": "1"}}


def test_no_client_stores_a_head(client: Client, key: str) -> None:
    head = b"\x01" + b"i" * 16 + b"\x02\x01\x05"
    version = client.put(key, head, content_type("list")).json()["version"]
    assert client.get_raw(key).body == head and "count" not in client.get(key).json()
    restore = {"op": "restore", "key": f"{key}-2", "version": version, "value_base64": base64.b64encode(head).decode()}
    for form in ("paged", "3"):
        body = json.dumps({"operations": [{**restore, "form": form}]}).encode()
        assert_problem(
            client.request("POST", "/batch", {"Content-Type": "application/json"}, body), 400, "body-invalid"
        )


def test_an_upload_appears_at_once_and_parts_may_repeat(client: Client, key: str) -> None:
    client.put(key, b"old", {"Armazem-TTL": "500"})
    first, second = sample("list", 2500), [b"end"]
    for _ in range(2):
        assert put_part(client, key, "list", first, "upload=a&part=0").status == 204
    assert client.get_raw(key).body == b"old"
    done, again = (put_part(client, key, "list", second, "upload=a&part=1&last") for _ in range(2))
    assert (done.status, again.status, again.body) == (200, 200, done.body)
    read = client.get_raw(key)
    assert (read.body, read.header("ETag")) == (flat("list", first + second), done.header("ETag"))
    assert read.header("Armazem-Expires") is None


def test_parts_out_of_order(client: Client, key: str) -> None:
    def refused(kind: str, query: str) -> None:
        assert_problem(put_part(client, key, kind, [b"wrong"], query), 409, "upload-broken")

    refused("set", "upload=a&part=1")
    assert put_part(client, key, "set", [b"a"], "upload=a&part=0").status == 204
    refused("set", "upload=a&part=2&last")
    refused("set", "upload=a&part=0&last")
    refused("list", "upload=a&part=1")
    assert_problem(put_part(client, f"{key}-other", "set", [b"b"], "upload=a&part=1&last"), 409, "upload-broken")
    assert put_part(client, key, "set", [b"a", b"b"], "upload=a&part=1&last").status == 201
    refused("set", "upload=a&part=2")
    assert client.get(key).json()["value"] == ["a", "b"]


def test_conditions_and_expiry_of_an_upload(client: Client, key: str) -> None:
    tag = client.put(key, b"old").header("ETag")
    last = "upload=a&part=0&last"
    assert_problem(put_part(client, key, "set", [b"a"], last, If_None_Match="*"), 412, "precondition-failed")
    assert_problem(put_part(client, key, "set", [b"a"], f"{last}&expires_at=2001-01-01T00:00:00Z"), 400, "ttl-invalid")
    assert client.get_raw(key).body == b"old"
    expiring = f"{last}&expires_at=2200-01-01T01%3A00%3A00%2B01%3A00"
    assert put_part(client, key, "set", [b"a"], expiring, If_Match=tag).status == 200
    assert client.get(key).header("Armazem-Expires") == "2200-01-01T00:00:00.000Z"


def test_wrong_uploads(client: Client, key: str) -> None:
    for query in ("upload=&part=0", "upload=a%20&part=0", "upload=a", "upload=a&part=-1", "upload=a&part=0&raw"):
        assert_problem(put_part(client, key, "set", [b"a"], query), 400, "query-invalid")
    assert_problem(put_part(client, key, "set", [b"a"], "upload=a&part=0", Armazem_TTL="5"), 400, "query-invalid")
    last = "upload=a&part=0&last"
    for members in ([], [b"b", b"a"]):
        assert_problem(put_part(client, key, "set", members, last), 400, "body-invalid")
    assert_problem(client.request("PUT", f"/store/{key}?{last}", body=b"\x01a"), 415, "unsupported-media-type")
    assert client.get(key).status == 404


def test_the_limit_of_values_holds_for_each_member(small_client: Client, key: str) -> None:
    last = "upload=a&part=0&last"
    assert_problem(put_part(small_client, key, "list", [b"x" * (MiB + 1)], last), 413, "value-too-large")
    assert small_client.get(key).status == 404
    assert put_part(small_client, key, "hash", [(b"n" * MiB, b"v" * MiB)], last).status == 201


@pytest.mark.slow
def test_a_part_with_many_members_of_a_large_sorted_set(client: Client, key: str) -> None:
    members = sample("zset", 30_000)
    assert put_part(client, key, "zset", members[::2], "upload=a&part=0").status == 204
    assert put_part(client, key, "zset", members[1::2], "upload=a&part=1&last").status == 201
    assert client.get_raw(key).body == flat("zset", members)


def test_a_part_is_not_held_as_decoded_members(start_server: Start, make_client: Any) -> None:
    server = start_server("--value-max", "1MiB")
    client = make_client(server)

    def peak_after(part: bytes) -> int:
        answer = client.request("PUT", "/store/k?upload=a&part=1", content_type("list"), part)
        assert_problem(answer, 409, "upload-broken")
        return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{server.pid}/status").read_text())[0]) * 1024

    before = peak_after(flat("list", [b"x" * MiB] * 2))
    assert peak_after(bytes(2 * MiB)) - before < 32 * MiB


@pytest.mark.slow
def test_steps_shrink_among_large_members_and_may_be_repeated(small_client: Client, key: str) -> None:
    """The first attempt stops at its condition, in the middle of the second attempt's last step."""
    small = sample("hash", 260)
    for number, (name, _) in enumerate(small[:40]):
        assert put_part(small_client, key, "hash", [(name, b"x" * MiB)], f"upload=a&part={number}").status == 204
    last = "upload=a&part=40&last"
    assert_problem(put_part(small_client, key, "hash", small, last, If_Match="*"), 412, "precondition-failed")
    # Its progress is beyond these 251 members only if the steps were shorter than usual.
    assert_problem(put_part(small_client, key, "hash", small[:251], last), 409, "upload-broken")
    for _ in range(2):
        assert put_part(small_client, key, "hash", small, last).status == 201
    assert small_client.get_raw(key).body == flat("hash", small)


def test_a_large_value_max_does_not_put_long_queues_into_a_list(start_server: Start, make_client: Any) -> None:
    server = start_server(*REDIS_PORT, "--value-max", "64MiB")
    with RespConnection(server.redis_address) as redis:
        assert redis("RPUSH", "queue", *[b"x" * 100_000] * 20) == 20
    (entry,) = make_client(server).request("GET", "/store").json()["entries"]
    assert entry["count"] == 20 and "value" not in entry


@pytest.mark.slow
def test_a_snapshot_counts_the_memory_of_tiny_members(start_server: Start, make_client: Any) -> None:
    server = start_server(*REDIS_PORT, "--memory-budget", "32MiB", "--value-max", "64KiB")
    with RespConnection(server.redis_address) as redis:
        redis.pipeline([("RPUSH", "list", *[b""] * 5000)] * 40)
    answer = make_client(server).request("GET", "/store?values=parts", {"Accept": "application/x-ndjson"})
    members = [json.loads(line)["size"] for line in answer.body.splitlines()[:-1]]
    assert sum(members) == 200_000 and 32 * max(members) <= 4 * MiB


@pytest.mark.slow
def test_an_atomic_batch_can_read_the_most_members_that_fit(start_server: Start, make_client: Any) -> None:
    server = start_server(*REDIS_PORT)
    client = make_client(server)
    step = 2**14  # A Redis command has 4 s, and a busy machine needs longer to put all members into pages.
    with RespConnection(server.redis_address) as redis:
        for length in range(step, MiB + 1, step):
            assert redis("RPUSH", "list", *[b""] * step) == length
    operations = [{"op": "get", "key": "list"}, {"op": "put", "key": "other", "value": 1}]
    body = json.dumps({"atomic": True, "operations": operations}).encode()
    answer = client.request("POST", "/batch", {"Content-Type": "application/json"}, body)
    assert answer.status == 200, answer
    assert answer.json()["results"][0]["count"] == MiB


def test_permissions(start_server: Start, make_client: Any, tmp_path: Path) -> None:
    file = tmp_path / "keys.jsonl"
    reader, writer = (api_keys.bearer(api_keys.create(file, "--scope", f"{right}:a")) for right in ("read", "write"))
    client = make_client(start_server("--keys", file))
    assert_problem(put_part(client, "a", "set", [b"m"], "upload=a&part=0", **reader), 403, "forbidden")
    assert_problem(put_part(client, "b", "set", [b"m"], "upload=a&part=0", **writer), 403, "forbidden")
    upload(client, "a", "set", [b"m"], **writer)
    assert_problem(client.get("a", writer, "?members_after="), 403, "forbidden")
    assert client.get("a", reader, "?members_after=").json()["members"] == ["m"]


@pytest.mark.slow
def test_parts_of_several_snapshots_within_a_small_budget(start_server: Start, make_client: Any) -> None:
    server = start_server("--memory-budget", "32MiB", "--value-max", "64KiB")
    client = make_client(server)
    members = sample("list", 6000, padding=1000)
    upload(client, "queue", "list", members)
    answer = client.request("GET", "/store?values=parts", {"Accept": "application/x-ndjson"})
    *parts, end = map(json.loads, answer.body.splitlines())
    assert b"".join(base64.b64decode(part["value_base64"]) for part in parts) == flat("list", members)
    assert end == {"end": True, "entries": 1} and [part.get("last") for part in parts].count(True) == 1
    until(lambda: held_bytes(server.address, "held_answer") == 0, 20, "the budget is given back")


@pytest.mark.parametrize("page_size", [(), TINY_PAGES], ids=["normal-pages", "tiny-pages"])
def test_both_protocols_have_the_same_collections(start_server: Start, make_client: Any, page_size: Any) -> None:
    server = start_server(*REDIS_PORT, *page_size)
    client = make_client(server)
    fields = sample("hash", 200)
    with RespConnection(server.redis_address) as redis:
        assert redis("HSET", "hash", *(word for field in fields for word in field)) == 200
        assert client.request("GET", "/store?keys_only").json()["entries"][0]["count"] == 200
        read = client.get("hash").json()["value"]
        assert client.put_json("hash", {**read, "name": "Ana"}, type="hash").status == 200
        assert redis.pipeline([("HGET", "hash", "name"), ("HLEN", "hash")]) == [b"Ana", 201]

        client.put_json("list", as_json("list", sample("list", 200)), type="list")
        client.put_json("zset", as_json("zset", sample("zset", 200)), type="zset")
        assert redis.pipeline([("RPUSH", "list", b"\xff"), ("ZADD", "zset", "inf", "last")]) == [201, 1]
    assert client.get_raw("list").body == flat("list", [*sample("list", 200), b"\xff"])
    assert next(pages(client, "zset", "&reverse&limit=1"))["members"] == [["last", "inf"]]


@pytest.mark.slow
def test_a_busy_queue_is_read_at_one_moment(start_server: Start, make_client: Any) -> None:
    server = start_server(*REDIS_PORT, "--page-size", "64")
    client = make_client(server)
    ring = flat("list", sample("list", 2000))
    upload(client, "queue", "list", sample("list", 2000))
    with RespConnection(server.redis_address) as redis, ThreadPoolExecutor(1) as pool:
        for _ in range(10):
            turning = pool.submit(lambda: [redis("LMOVE", "queue", "queue", "LEFT", "RIGHT") for _ in range(30)])
            reads = [client.get_raw("queue").body for _ in range(10)]
            assert all(isinstance(moved, bytes) for moved in turning.result())
            assert all(len(read) == len(ring) and read in ring + ring for read in reads)
    assert client.get_raw("queue").body == ring[300 * 7 :] + ring[: 300 * 7]
