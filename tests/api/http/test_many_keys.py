"""Lists behind many deleted keys, and what a delete of many keys costs its client."""

import json
from collections.abc import Callable, Iterable
from pathlib import Path

import pytest

from support import api_keys
from support.checks import assert_problem
from support.client import Client
from support.server import Server

LINES = {"Accept": "application/x-ndjson"}
SCAN = 10_000  # records that the store looks at in one go


def batch(
    client: Client, operation: dict[str, str], keys: Iterable[str], headers: dict[str, str] | None = None
) -> None:
    operations = [{**operation, "key": key} for key in keys]
    fields = {"Content-Type": "application/json", "Prefer": "return=minimal, wait=30", **(headers or {})}
    for begin in range(0, len(operations), 1000):
        body = json.dumps({"operations": operations[begin : begin + 1000]}).encode()
        assert client.request("POST", "/batch", fields, body).status == 200


def bury(client: Client, keys: Iterable[str]) -> None:
    """A delete leaves a tombstone, also where there was no key."""
    batch(client, {"op": "delete"}, keys)


@pytest.mark.slow
@pytest.mark.parametrize("last_dead", ["sessions/0", "sessions/"])
def test_a_folder_behind_dead_keys_is_listed(client: Client, key: str, last_dead: str) -> None:
    bury(client, [*(f"{key}old/{number}" for number in range(SCAN - 1)), key + last_dead])
    client.put(key + "sessions/live", b"x")
    client.put(key + "users/1", b"x")
    found, after = [], ""
    while True:
        page = client.request("GET", f"/store?prefix={key}&delimiter=/&limit=1{after}").json()
        found += page["prefixes"]
        if "next" not in page:
            break
        after = "&after=" + page["next"]
    assert found == [key + "sessions/", key + "users/"]


@pytest.mark.slow
def test_lines_show_progress_only_if_asked(
    start_server: Callable[..., Server], make_client: Callable[..., Client], key: str
) -> None:
    """After a jump of the clock, expired values stay in the way of lists for a while."""
    server = start_server()
    batch(make_client(server), {"op": "put", "value": "x", "ttl": 3600}, (f"{key}/{n}" for n in range(12 * SCAN)))
    server.stop()
    server.args.append("--test-clock-offset=7200s")
    client = make_client(server.restart())
    client.put(key + "/live", b"x")
    plain = client.request("GET", f"/store?prefix={key}", LINES).body.splitlines()
    assert len(plain) == 2
    lines = client.request("GET", f"/store?prefix={key}", {**LINES, "Prefer": "progress"}).body.splitlines()
    assert lines[-2:] == plain
    progress = [json.loads(line) for line in lines[:-2]]
    assert progress
    assert all(line["progress"] is True for line in progress)
    assert client.request("GET", f"/store?prefix={key}&after={progress[-1]['next']}", LINES).body.splitlines() == plain


@pytest.mark.slow
def test_each_deleted_key_counts_as_a_request(
    start_server: Callable[..., Server], make_client: Callable[..., Client], tmp_path: Path
) -> None:
    file = tmp_path / "keys.jsonl"
    writer, deleter = (api_keys.bearer(api_keys.create(file, "--allow", right)) for right in ("write", "delete"))
    client = make_client(start_server("--keys", file, "--rate-per-key", "1:5"))
    batch(client, {"op": "put", "value": "x"}, (f"k/{number}" for number in range(1000)), writer)
    step = client.request("DELETE", "/store?prefix=k/", deleter).json()
    assert 0 < step["deleted"] <= 128
    refused = client.request("DELETE", f"/store?prefix=k/&after={step['next']}", deleter)
    assert_problem(refused, 429, "too-many-requests")
