"""Streams over HTTP."""

from typing import Any

import pytest

from support.client import Client

ENTRY = {"kind": "entry", "id": "5-1", "fields": [["a", "1"], ["a", {"base64": "/w=="}]]}
GROUP = {"kind": "group", "group": "g", "last_id": "5-1", "entries_read": None}
CONSUMER = {"kind": "consumer", "group": "g", "consumer": "c", "seen_ms": 1000, "active_ms": 900}
PENDING = {"kind": "pending", "group": "g", "id": "5-1", "consumer": "c", "delivered_ms": 900, "deliveries": 2}
STATE = {"kind": "state", "last_id": "7-0", "max_deleted_id": "7-0", "entries_added": 2}


def test_a_stream_is_written_in_any_order_and_read_whole(client: Client, key: str) -> None:
    assert client.put_json(key, [PENDING, CONSUMER, GROUP, ENTRY, STATE], type="stream").status == 201
    read = client.get(key).json()
    assert (read["type"], read["count"], read["value"]) == ("stream", 1, [STATE, ENTRY, GROUP, CONSUMER, PENDING])
    (listed,) = client.request("GET", f"/store?prefix={key}").json()["entries"]
    assert (listed["type"], listed["count"]) == ("stream", 1)


def test_pages_have_only_entries(client: Client, key: str) -> None:
    entries = [{"id": f"{number}-0", "fields": {"n": number}} for number in range(1, 6)]
    assert client.put_json(key, [STATE, *entries, GROUP], type="stream").status == 201
    first = client.request("GET", f"/store/{key}?members_after=&limit=3&reverse").json()
    rest = client.request("GET", f"/store/{key}?members_after={first['next']}&reverse").json()
    assert (first["count"], "next" in rest) == (5, False)
    assert [one["fields"] for one in first["members"] + rest["members"]] == [[["n", digit]] for digit in "54321"]


@pytest.mark.parametrize(
    ("value", "hint"),
    [
        ([], "array of objects"),
        (["text"], "array of objects"),
        ([ENTRY | {"id": "0-0"}], '"id" must be above'),
        ([ENTRY | {"id": "5"}], '"id" must be an id'),
        ([STATE, ENTRY | {"fields": []}], 'member 1 of the stream: "fields"'),
        ([ENTRY | {"fields": [["a"]]}], '"fields"'),
        ([ENTRY | {"more": 1}], "more than this kind takes"),
        ([ENTRY | {"kind": "other"}], '"kind" must be'),
        ([STATE | {"entries_added": -1}], '"entries_added"'),
        ([GROUP | {"group": "g" * 1025}], "1024 bytes"),
        ([CONSUMER], "lacks the group"),
        ([GROUP, PENDING], "lacks the group"),
    ],
)
def test_a_wrong_stream_is_refused(client: Client, key: str, value: list[Any], hint: str) -> None:
    answer = client.put_json(key, value, type="stream")
    assert answer.status == 400
    assert hint in answer.json()["detail"]
    assert client.get(key).status == 404
