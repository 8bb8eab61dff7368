"""POST /batch with "atomic": all operations or none."""

import contextlib
import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import api_keys
from support.checks import assert_problem, version_ahead, version_of
from support.transactions import add, atomically, check, delete, get, once, put, results_of, send, touch, values
from support.watching import EventStream

MIB = 1 << 20


def test_operations_see_those_before_them(client, key):
    operations = get(key), put(key, 5), add(key, 2), get(key), delete(key + "/none"), check(key, if_match="*")
    results = results_of(atomically(client, *operations))
    assert [(result["status"], result.get("value")) for result in results] == [
        (404, None),
        (201, None),
        (200, 7),
        (200, 7),
        (404, None),
        (200, None),
    ]
    assert {f'"{result["version"]}"' for result in results[1:4]} == {client.get(key).header("ETag")}


def test_an_empty_one(client):
    assert results_of(atomically(client)) == []


@pytest.mark.parametrize(
    ("failing", "status", "slug"),
    [
        (lambda key: put(key, 1, if_none_match="*"), 412, "precondition-failed"),
        (lambda key: delete(key, if_match=version_ahead(-5)), 412, "precondition-failed"),
        (lambda key: check(key, if_match=version_ahead(3600)), 412, "precondition-failed"),
        (lambda key: check(key + "/none", if_match="*"), 412, "precondition-failed"),
        (lambda key: touch(key + "/none"), 412, "precondition-failed"),
        (lambda key: add(key), 409, "not-a-number"),
        (lambda key: add(key + "/none", -1, min=0), 409, "out-of-range"),
        (lambda key: put(key, 1, expires_at="2020-01-01T00:00:00Z"), 400, "ttl-invalid"),
    ],
)
def test_a_failure_changes_nothing_and_names_its_operation(client, key, failing, status, slug):
    client.put(key, b"text")
    problem = assert_problem(atomically(client, put(key + "/a", 1), failing(key), put(key + "/b", 1)), status, slug)
    assert problem["field"] == "operations[1]" and key in problem["detail"]
    assert values(client, key, key + "/a", key + "/b") == ["text", None, None]


def test_a_check_guards_a_write_of_another_key(client, key):
    token = version_of(client.put(key, b"holder"))
    assert atomically(client, check(key, if_match=token), put(key + "/work", 1)).status == 200
    successor = version_of(client.put(key, b"successor"))
    refused = atomically(client, check(key, if_match=token), put(key + "/work", 2))
    assert assert_problem(refused, 412, "precondition-failed")["current_etag"] == f'"{successor}"'
    assert values(client, key + "/work") == [1]


def test_transfers_keep_the_total_in_every_snapshot(server, make_client, key, seeded):
    accounts = [f"{key}/{number}" for number in range(4)]
    results_of(atomically(make_client(server), *(put(account, 100) for account in accounts)))

    def work(seed):
        client, chance, done = make_client(server), random.Random(seed), 0
        for _ in range(25):
            payer, payee = chance.sample(accounts, 2)
            amount = chance.randint(1, 80)
            answer = atomically(client, add(payee, amount), add(payer, -amount, min=0))
            assert answer.status in (200, 409), answer
            done += answer.status == 200
            balances = values(client, *accounts)
            assert sum(balances) == 400 and min(balances) >= 0, balances
        return done

    with ThreadPoolExecutor(8) as pool:
        assert sum(pool.map(work, [seeded.random() for _ in range(8)])) > 20


def test_of_two_that_create_their_key_if_neither_exists_one_wins(server, make_client, key):
    def create(client, mine, other):
        return atomically(client, check(other, if_none_match="*"), put(mine, 1, if_none_match="*")).status

    clients = [make_client(server), make_client(server)]
    with ThreadPoolExecutor(2) as pool:
        for number in range(30):
            pair = [f"{key}/{number}/{side}" for side in "ab"]
            assert sorted(pool.map(create, clients, pair, pair[::-1])) == [200, 412]


def test_a_repetition_gets_the_first_answer(client, key):
    headers, operations = once(), (put(key + "/lock", "mine", if_none_match="*"), add(key), get(key))
    first = results_of(atomically(client, *operations, headers=headers))
    results_of(send(client, [add(key)] * 600))
    assert results_of(atomically(client, *operations, headers=headers)) == first
    assert results_of(atomically(client, add(key), headers=headers))[0]["value"] == 602, "another request"


def test_a_repetition_says_which_reads_were_too_large_to_keep(client, key):
    client.put(key, b"x" * MIB)
    headers, operations = once(), (get(key), add(key + "/count"))
    first = results_of(atomically(client, *operations, headers=headers))
    again = results_of(atomically(client, *operations, headers=headers))
    assert (first[0]["size"], again[0]["status"]) == (MIB, 504)
    assert again[1] == first[1] and first[1]["value"] == 1


def test_receipts_are_in_no_list(start_server, make_client):
    client = make_client(start_server())
    results_of(atomically(client, add("k"), headers=once()))
    assert client.request("GET", "/store?count").json()["count"] == 1
    for prefix in ("%FF", "%FFreceipt"):
        answer = client.request("GET", f"/store?prefix={prefix}")
        assert answer.status == 400 or answer.json()["entries"] == [], answer


def test_a_watch_gets_one_event_for_each_changed_key(server, client, key):
    with contextlib.closing(EventStream(server.address, f"prefix={key}")) as watch:
        assert atomically(client, put(key + "/undone", 1), check(key, if_match="*")).status == 412
        results_of(atomically(client, add(key + "/a"), add(key + "/a"), delete(key + "/none"), put(key + "/b", 7)))
        events = [watch.next().data for _ in range(2)]
    assert [(event["key"], event["value"]) for event in events] == [(key + "/a", 2), (key + "/b", 7)]


def test_limits_of_values(small_client, key):
    large = [f"{key}/{number}" for number in range(17)]
    for name in large:
        assert small_client.put(name, b"x" * MIB).status == 201
    too_much = [
        ("reads", [*map(get, large)]),
        ("reads", [put(key, 1), *map(get, large)]),
        ("reads", [put(key, 1), *[get(large[0])] * 17]),
        ("writes", [*map(touch, large[:16]), put(key, 1)]),
    ]
    for what, operations in too_much:
        problem = assert_problem(atomically(small_client, *operations), 413, "batch-too-large")
        assert what in problem["detail"] and problem["limit"] == 16 * MIB
    assert small_client.get(key).status == 404
    assert [result["size"] for result in results_of(atomically(small_client, *map(get, large[:3])))] == [MIB] * 3
    assert results_of(atomically(small_client, *map(delete, large)))[0]["status"] == 204


def test_it_may_read_twice_the_limit_of_values(client, key, value_max):
    assert client.put(key, b"x" * MIB).status == 201
    problem = assert_problem(atomically(client, *[get(key)] * (2 * value_max // MIB + 1)), 413, "batch-too-large")
    assert "reads" in problem["detail"] and problem["limit"] == 2 * value_max


def test_limit_of_operations(client, key):
    assert assert_problem(atomically(client, *[add(key)] * 1001), 413, "batch-too-large")["limit"] == 1000
    assert results_of(atomically(client, *[add(key)] * 1000))[-1]["value"] == 1000


def test_it_cannot_be_answered_later(client, key):
    answer = atomically(client, put(key, 1), headers={"Prefer": "respond-async"})
    assert_problem(answer, 400, "respond-async-conditional")
    assert client.get(key).status == 404


@pytest.mark.parametrize("atomic", ["true", "", 1, [], {}])
def test_atomic_is_a_boolean(client, key, atomic):
    assert assert_problem(send(client, [put(key, 1)], atomic=atomic), 400, "body-invalid")["field"] == "atomic"
    assert client.get(key).status == 404


@pytest.mark.parametrize(
    ("atomic", "operation", "member"),
    [
        (False, check("k", if_match="*"), "op"),
        (None, check("k", if_match="*"), "op"),
        (True, check("k"), "if_match"),
        (True, {"op": "restore", "key": "k", "value": 1, "version": version_ahead(-5)}, "op"),
        (True, add("k", min=2, max=1), "min"),
        (True, add("k", max=1.5), "max"),
        (True, put("k", 1, keep_ttl="perhaps"), "keep_ttl"),
    ],
)
def test_an_invalid_operation_is_named(client, key, atomic, operation, member):
    problem = assert_problem(send(client, [put(key, 1), operation], atomic=atomic), 400, "body-invalid")
    assert problem["field"] == f"operations[1].{member}"
    assert client.get(key).status == 404


def test_one_missing_permission_refuses_all(start_server, make_client, tmp_path):
    file = tmp_path / "keys"
    scopes = ["--scope", "read,write:mine/", "--scope", "write:inbox/", "--scope", "read:public/"]
    headers = api_keys.bearer(api_keys.create(file, *scopes))
    client = make_client(start_server("--keys", file))
    forbidden = get("inbox/a"), check("inbox/a", if_match="*"), add("inbox/a"), touch("public/a"), delete("mine/a")
    for operation in forbidden:
        problem = assert_problem(atomically(client, add("mine/a"), operation, headers=headers), 403, "forbidden")
        assert problem["field"] == "operations[1]"
    allowed = add("mine/a"), put("inbox/a", 1), check("public/a", if_none_match="*")
    assert results_of(atomically(client, *allowed, headers=headers))[0]["value"] == 1


def test_without_its_store_it_is_refused(start_server, make_client, tmp_path):
    client = make_client(start_server("--store", f"postgres:///armazem?host={tmp_path}"))  # no socket is there
    for operation in add("k"), get("k"):
        assert_problem(atomically(client, operation), 503, "store-unavailable")
