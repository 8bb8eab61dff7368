"""The recording clients write down what happened: the judge accepts it, and refuses it as soon as one line is made untrue."""
import contextlib
import json
import subprocess
import time
from types import SimpleNamespace

import pytest

from faults.clients import Clients
from faults.ledger_clients import ENOUGH, LedgerClients
from faults.programs import program
from support.server import Server
from support.wait import until

OPERATIONS = 3000


def judge(path):
    done = subprocess.run([program("armazem-check"), str(path)], timeout=120, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.returncode, done.stdout


@pytest.fixture(scope="module")
def server():
    with contextlib.closing(Server("--redis-port", "0")) as own:
        yield own.start()


@pytest.fixture(scope="module")
def recorded(server, tmp_path_factory):
    """Lines of a run against one server."""
    out = tmp_path_factory.mktemp("recorded")
    options = SimpleNamespace(seed=time.time_ns(), clients=8, rate=100_000)  # a seed of its own, because keys begin with it
    clients = Clients([server.address[1]], out, options, [server.redis_address[1]] * 3)
    try:
        until(lambda: sum(clients.counts().values()) >= OPERATIONS, 60, "the clients to have been at work")
        finished = clients.command("finish", 60)
        clients.command("finals", 120)
    finally:
        clients.close()
    assert finished["counts"]["unknown"] < OPERATIONS / 20 and finished["counts"]["failed"] == 0, finished
    assert finished["redis"]["unknown"] == finished["redis"]["refused"] == 0, finished
    return [json.loads(line) for path in sorted(out.glob("*.jsonl")) for line in path.read_text().splitlines()]


def write(path, lines):
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))
    return path


def test_what_was_recorded_is_good(recorded, tmp_path):
    code, text = judge(write(tmp_path / "all.jsonl", recorded))
    assert code == 0, text
    operations = [line for line in recorded if line["type"] == "op"]
    assert len(operations) >= OPERATIONS
    assert {line.get("level") for line in operations} >= {"cached", "session", "strong"}
    assert {line["op"] for line in operations} == {"put", "delete", "get"}
    assert any("condition" in line and line["outcome"] == "ok" for line in operations)
    assert any(line.get("status") == 412 for line in operations)
    keys = {line["key"] for line in operations}
    assert keys <= {line["key"] for line in recorded if line["type"] == "final"}, "every key is read in the end"


def of_redis(lines, kind):
    """Of the writes and reads of a value that succeed, only those of Redis clients have no version."""
    return [line for line in lines if line.get("op") == kind and line["outcome"] == "ok" and "value" in line and "version" not in line]


def test_each_protocol_reads_what_the_other_wrote(recorded):
    written = {line["value"] for line in of_redis(recorded, "put")}
    assert {line["value"] for line in of_redis(recorded, "get")} - written
    assert {line.get("value") for line in recorded if line.get("op") == "get" and "version" in line} & written
    assert {line.get("condition") for line in of_redis(recorded, "put")} >= {None, "present"}


def test_the_ledger_of_both_protocols_is_good(server, tmp_path):
    ledger = LedgerClients([server.address], time.time_ns(), [server.redis_address])
    try:
        until(lambda: min(ledger.redis.counts().values()) >= ENOUGH, 60, "the Redis jobs to have been at work")
        before = ledger.counts()
        until(lambda: all(ledger.counts()[name] > before[name] for name in ("transfers", "answered adds")), 60,
              "HTTP to add to what the Redis port wrote")
    finally:
        ledger.stop()
    ledger.finish(tmp_path / "ledger.json")
    assert subprocess.run([program("armazem-check"), "--ledger", tmp_path / "ledger.json"], timeout=120).returncode == 0


def stale_redis_read(lines):
    """A GET shows a value that a SET had replaced before it began."""
    puts = of_redis(lines, "put")
    for read in of_redis(lines, "get"):
        earlier = sorted((put for put in puts if put["key"] == read["key"] and put["returned"] < read["invoked"]),
                         key=lambda put: put["invoked"])
        if earlier and earlier[0]["returned"] < earlier[-1]["invoked"]:
            read["value"] = earlier[0]["value"]
            return
    raise AssertionError("no such commands in the recording")


def stale_read(lines):
    """The last strong read of a value shows what an earlier one of its key showed."""
    reads = [line for line in lines if line["type"] == "op" and line.get("level") == "strong" and "version" in line]
    for last in reversed(reads):
        for first in reads:
            if first["key"] == last["key"] and first["value"] != last["value"] and first["returned"] < last["invoked"]:
                puts = [line for line in lines if line["type"] == "op" and line["op"] == "put" and line["key"] == last["key"]]
                if any(put["outcome"] == "ok" and put.get("version", "") > first["version"] and put["returned"] < last["invoked"]
                       for put in puts):
                    last["value"], last["version"] = first["value"], first["version"]
                    return
    raise AssertionError("no such reads in the recording")


def lost_end(lines):
    """A key that holds something holds nothing, and nobody deleted it."""
    deleted = {line["key"] for line in lines if line["type"] == "op" and line["op"] == "delete"}
    end = next(line for line in lines if line["type"] == "final" and "value" in line and line["key"] not in deleted)
    del end["value"], end["version"]


def denied_write(lines):
    """A value that was read belongs to a write that is said to have had no effect."""
    read = next(line for line in lines if line["type"] == "op" and line["op"] == "get" and "value" in line)
    put = next(line for line in lines if line["type"] == "op" and line["op"] == "put" and line.get("value") == read["value"])
    put |= {"outcome": "failed", "status": 503}


def other_value(lines):
    """A read shows a value that nobody wrote."""
    next(line for line in lines if line["type"] == "op" and line["op"] == "get" and "value" in line)["value"] = 10**9


@pytest.mark.parametrize("untruth", [stale_read, stale_redis_read, lost_end, denied_write, other_value])
def test_one_untrue_line_is_refused(recorded, tmp_path, untruth):
    lines = json.loads(json.dumps(recorded))
    untruth(lines)
    code, text = judge(write(tmp_path / "untrue.jsonl", lines))
    assert code == 1, text


def test_a_file_that_is_none_is_told(tmp_path):
    path = tmp_path / "broken.jsonl"
    path.write_text('{"type":"op"}\n')
    assert judge(path)[0] == 2
    assert judge(tmp_path / "missing.jsonl")[0] == 2
