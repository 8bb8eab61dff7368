"""/cluster, /cluster/history and /slow: what the console shows. And pages of other origins (CORS)."""
import json

import pytest

from support import api_keys
from support.http_raw import request_bytes
from support.server import run_to_exit
from support.wait import until

SECONDS = 30


def cluster(client):
    answer = client.request("GET", "/cluster")
    return answer.json() if answer.status == 200 else None  # 503: the first look at all processes is not over


def slow_store_requests(client, headers=None):
    """Without GET /slow itself, which is slow on a busy machine."""
    slow = client.request("GET", "/slow", headers or {}).json()["slow"]
    return [one for one in slow if one["route"] == "/store/{key}"]


def test_one_server(start_server, make_client):
    client = make_client(start_server())
    client.request("PUT", "/store/a", {"Content-Type": "text/plain"}, b"1")
    found = until(lambda: (answer := cluster(client)) and answer["requests"] and answer, SECONDS, "a request in the figures")
    assert [tier["tier"] for tier in found["tiers"]] == ["api", "store"]
    assert found["problems"] == []
    assert found["tiers"][1]["software"] == "RocksDB"
    history = client.request("GET", "/cluster/history").json()
    assert history["step_seconds"] == 10 and len(history["p99_seconds"]) == len(history["reads_per_second"]) > 0
    later = client.request("GET", "/cluster/history?since=2999-01-01T00:00:00Z").json()
    assert later["reads_per_second"] == []
    assert client.request("GET", "/cluster/history?since=yesterday").status == 400


@pytest.mark.slow
def test_a_lost_process_is_named(start_server, make_client):
    """The first server learns the address of the second one, which then ends."""
    other = start_server("--slow-log", "1ms")
    host, port = other.address
    first = make_client(start_server("--peers", f"api-2=http://{host}:{port},gone=http://127.0.0.1:1"))

    def states():
        answer = cluster(first)
        return answer and {process["name"]: process["state"] for process in answer["tiers"][0]["processes"]}

    until(lambda: states() == {"api-2": "healthy", "gone": "unavailable"}, SECONDS, "one of two processes")
    other.kill()
    found = until(lambda: (answer := cluster(first)) and len(answer["problems"]) == 2 and answer, SECONDS, "two problems")
    problem = next(one for one in found["problems"] if one["process"] == "api-2")
    assert problem["problem"] == "process-unavailable" and problem["since"]
    guide, _, place = problem["guide"].partition("#")
    assert f'id="{place}"' in first.request("GET", guide).body.decode()
    events = first.request("GET", "/cluster/history").json()["events"]
    assert {(event["process"], event["event"]) for event in events} == {("api-2", "unavailable"), ("gone", "unavailable")}


@pytest.mark.slow
def test_the_log_says_when_a_tier_fails_and_why_requests_fail(start_server, make_client):
    server = start_server("--store", "postgres://127.0.0.1:1/none", "--store-timeout", "100ms")
    client = make_client(server)

    def lines():
        client.request("GET", "/cluster")  # the server looks more often while somebody asks
        return [json.loads(line) for line in server.log().splitlines()]

    assert client.get("a").status == 503
    failed = until(lambda: [line for line in lines() if line["msg"] == "request failed"], SECONDS, "a failed request")
    assert failed[0]["problem"] == "store-unavailable"
    lost = until(lambda: [line for line in lines() if line["msg"] == "store: unavailable"], SECONDS, "a lost store")
    assert "refused" in lost[0]["reason"]


@pytest.mark.slow
def test_a_slow_request_says_what_it_waited_for(start_server, make_client):
    server = start_server("--slow-log", "1ms")
    client = make_client(server)
    trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
    value = b"x" * (1 << 20)

    def slow():
        client.request("PUT", "/store/orders/1", {"traceparent": trace, "X-Request-Id": "mine"}, value)
        return slow_store_requests(client)

    one = until(slow, SECONDS, "a slow request")[0]
    assert (one["method"], one["route"], one["prefix"]) == ("PUT", "/store/{key}", "orders/")
    assert (one["request_id"], one["traceparent"], one["process"]) == ("mine", trace, "armazem")
    assert one["seconds"] >= 0.001 and abs(sum(one["parts"].values()) - one["seconds"]) < 0.0001
    until(lambda: "slow request" in server.log(), SECONDS, "its line in the log")
    line = next(json.loads(line) for line in server.log().splitlines() if "slow request" in line)
    assert line["trace"] == trace and "orders" not in json.dumps(line)


def test_pages_of_other_origins(start_server, make_client):
    allowed, other = "https://app.example", "https://other.example"
    client = make_client(start_server("--cors-origins", allowed))
    ask = {"Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "authorization,if-match"}
    preflight = client.request("OPTIONS", "/store/a", {"Origin": allowed, **ask})
    assert preflight.status == 204 and preflight.header("Access-Control-Allow-Origin") == allowed
    assert "PUT" in preflight.header("Access-Control-Allow-Methods")
    assert "Authorization" in preflight.header("Access-Control-Allow-Headers")
    missing = client.request("GET", "/store/a", {"Origin": allowed})
    assert missing.status == 404 and missing.header("Access-Control-Allow-Origin") == allowed  # a page can read why
    assert "ETag" in missing.header("Access-Control-Expose-Headers")
    for origin in {"Origin": other}, {}:
        assert client.request("GET", "/store/a", origin).header("Access-Control-Allow-Origin") is None


@pytest.mark.slow
def test_who_has_no_key_leaves_no_trace(start_server, make_client, tmp_path):
    file = tmp_path / "keys.jsonl"
    admin = {"Authorization": f"Bearer {api_keys.create(file, '--allow', 'read,write,metrics')}"}
    client = make_client(start_server("--keys", file, "--slow-log", "1ms"))
    value = b"x" * (1 << 20)
    assert client.request("PUT", "/store/secret/1", {}, value).status == 401

    def slow():
        client.request("PUT", "/store/known/1", {"traceparent": "x y " * 2000, **admin}, value)
        return slow_store_requests(client, admin)

    found = until(slow, SECONDS, "a slow request")
    assert {one["prefix"] for one in found} == {"known/"}
    assert "traceparent" not in found[0]


def test_every_origin_only_with_keys(owns_process):
    code, printed = run_to_exit("serve", "--cors-origins", "*")
    assert code == 2 and "--keys" in printed


@pytest.mark.slow
def test_a_request_that_needs_no_key_leaves_no_trace(start_server, make_client, connect, tmp_path):
    file = tmp_path / "keys.jsonl"
    admin = api_keys.bearer(api_keys.create(file, "--allow", "write,metrics"))
    server = start_server("--keys", file, "--slow-log", "1ms")
    client = make_client(server)
    for target in "/store/stranger/", "/health/live":
        connection = connect(server)
        connection.send(request_bytes("OPTIONS", target, {"X-Request-Id": "stranger", "Content-Length": "1"}))
        assert not connection.readable(0.02)  # makes it slow
        connection.exchange(b"x")

    def slow():
        client.request("PUT", "/store/known/1", admin, b"x" * (1 << 20))
        return slow_store_requests(client, admin)

    until(slow, SECONDS, "a slow request")
    assert b"stranger" not in client.request("GET", "/slow", admin).body
