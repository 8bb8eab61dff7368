"""The entries of every fixture: how a released program gets them, and what it answers about them afterwards."""

import base64

from support.transactions import add, atomically, put, results_of
from support.wait import until

MONTH = {"Armazem-TTL": str(30 * 86_400)}
TEXT = {"Content-Type": "text/plain; charset=utf-8"}
VALUES = {
    "text": ("Olá, Armazém".encode(), TEXT),
    "json": (b'{ "price": 1.50,\r\n "big": 123456789012345678901234567890 }', {"Content-Type": "application/json"}),
    "not json": (b"{broken", {"Content-Type": "application/json"}),
    "bytes": (bytes(range(256)), {"Content-Type": "image/png"}),
    "empty": (b"", {"Content-Type": "application/octet-stream"}),
    "above the change log's limit": (b"0123456789" * 500, TEXT),
    'a//b/../"quoted" \\ line\nbreak 😀': (b"odd key", TEXT),
    "k" * 1024: (b"longest key", TEXT),
    "expires in a month": (b"still here", TEXT | MONTH),
}
# Each is followed by another write of its key, so a repetition that is applied again would change the value.
REPEATED = [
    {"method": "PUT", "key": "paid once", "body": "first", "headers": TEXT | {"Idempotency-Key": "put-1"}},
    {"method": "DELETE", "key": "deleted once", "body": None, "headers": {"Idempotency-Key": "delete-1"}},
]
LAST_VALUES = {"overwritten": b"new", "paid once": b"second", "deleted once": b"back again", "hot": b"19"}
HEADERS = ("Content-Type", "ETag", "Armazem-Version", "Armazem-Expires")


def accepted(answer):
    assert answer.status in (200, 201, 202, 204), answer
    return answer.header("Armazem-Version")


def repeat(client, request, more=None):
    headers = request["headers"] | (more or {})
    if request["method"] == "DELETE":
        return client.delete(request["key"], headers)
    return client.put(request["key"], request["body"].encode(), headers)


def write_first_half(client, more):
    """`more`: headers for every write. Returns the version that the key "deleted" has before its delete."""
    for key, (value, headers) in VALUES.items():
        accepted(client.put(key, value, headers | more))
    for key in ("overwritten", "deleted once"):
        accepted(client.put(key, b"old", TEXT | more))
    for request in REPEATED:
        accepted(repeat(client, request, more))
    return accepted(client.put("deleted", b"old", TEXT | more))


def write_second_half(client, more):
    """Returns the version of the tombstone."""
    accepted(client.put_json("json form", {"list": [1, None, "três"]}, more))
    accepted(client.put("expired", b"gone", TEXT | {"Armazem-TTL": "1"} | more))
    for number in range(19):
        accepted(client.put("hot", b"%d" % number, TEXT | more))
    for key, value in LAST_VALUES.items():
        accepted(client.put(key, value, TEXT | more))
    return accepted(client.delete("deleted", more))


def transact(client, request):
    return results_of(atomically(client, *request["operations"], headers=request["headers"]))


def write_transactions(client, expected):
    """For programs that have them. Returns what is expected afterwards."""
    request = {"operations": [add("counter", 5), put("moved", "here")], "headers": {"Idempotency-Key": "atomic-1"}}
    first = transact(client, request)
    results_of(atomically(client, add("counter")))
    entries = expected["entries"] | {key: read_entry(client, key) for key in ("counter", "moved")}
    return expected | {"entries": entries, "transactions": [request | {"results": first}]}


def read_entry(client, key):
    raw, wrapped = client.get_raw(key), client.get(key)
    assert raw.status == wrapped.status == 200, (key, raw)
    return {
        "bytes": base64.b64encode(raw.body).decode(),
        "headers": {name: raw.header(name) for name in HEADERS},
        "json": wrapped.json(),
    }


def observe(client, overwritten_version, tombstone_version):
    """What a later program must answer, too. The values are first compared with those that were written."""
    until(lambda: client.get("expired").status == 404, 30, "the short time to live to pass")
    written = {key: value for key, (value, _) in VALUES.items()} | LAST_VALUES
    entries = {key: read_entry(client, key) for key in sorted([*written, "json form"])}
    for key, value in written.items():
        assert base64.b64decode(entries[key]["bytes"]) == value, key
    answers = [repeat(client, request) for request in REPEATED]
    return {
        "entries": entries,
        "expired": ["expired"],
        "tombstones": {"deleted": {"version": tombstone_version, "replaced": overwritten_version}},
        "repeated": [
            {"request": request, "status": answer.status, "version": accepted(answer)}
            for request, answer in zip(REPEATED, answers, strict=True)
        ],
    }
