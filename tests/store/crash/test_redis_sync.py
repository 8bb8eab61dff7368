"""The Redis port answers only after the sync of its log, and a pipeline shares one: seen in the system calls."""

from pathlib import Path

import pytest

from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Start
from test_sync_before_answer import RECEIVING, SENDING, Trace

SCRIPT = "return redis.call('incr', KEYS[1])"

PIPELINES = {
    "set": [("SET", "k", "1")],
    "incr-and-read": [("INCR", "k"), ("GET", "k")],
    "delete": [("DEL", "old")],
    "expire": [("EXPIRE", "old", 1000)],
    "hash-and-set": [("HSET", "h", "f", "1"), ("SADD", "s", "m")],
    "exec": [("MULTI",), ("SET", "k", "1"), ("INCR", "old"), ("EXEC",)],
    "script": [("EVAL", SCRIPT, 1, "k")],
    "fifty-writes": [("SET", f"k{number}", "1") for number in range(25)] + [("INCR", "k")] * 25,
}


@pytest.mark.parametrize("name", PIPELINES)
def test_one_sync_lies_between_a_pipeline_and_its_answers(start_server: Start, tmp_path: Path, name: str) -> None:
    server = start_server(*REDIS_PORT)
    with RespConnection(server.redis_address) as redis:
        assert redis("SET", "old", "1") == "OK"
        trace = Trace(server, tmp_path / "trace")
        try:
            assert len(redis("SCRIPT", "LOAD", SCRIPT)) == 40
            assert redis.pipeline([("ECHO", "the-mark"), *PIPELINES[name]])[0] == b"the-mark"
        finally:
            trace.stop()
    calls = trace.calls()
    (received,) = (last for _, last, call, text in calls if call in RECEIVING and "the-mark" in text)
    answered = [first for first, _, call, text in calls if call in SENDING and "socket:" in text and first > received]
    syncs = [
        (first, last)
        for first, last, call, text in calls
        if call in ("fdatasync", "fsync") and str(server.data) in text and ".wal>" in text and text.endswith("= 0")
    ]
    assert len([first for first, last in syncs if received < first and last < answered[0]]) >= 1
    assert len([first for first, _ in syncs if received < first < answered[-1]]) <= 2, "one may be the sweep's"
