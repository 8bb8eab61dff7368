"""The cases of tair-opensource/resp-compatibility with only our commands. ARMAZEM_REDIS_CASES names its cts.json."""

import json
import os
import re
from pathlib import Path

import pytest

from support.resp import Error, Typed
from support.wait import until

CASES_FILE = os.environ.get("ARMAZEM_REDIS_CASES")
NO_CASES = "set ARMAZEM_REDIS_CASES to the file cts.json of tair-opensource/resp-compatibility"
NEWEST = (7, 2)
ELIGIBLE_MIN = 335  # so that a mistake in the choice of cases cannot pass for a success


def words_of(line):
    return [quoted or plain for quoted, plain in re.findall(r'"([^"]*)"|(\S+)', line)]


def is_eligible(case, known):
    since = tuple(int(part) for part in case["since"].split(".")[:2])
    if since > NEWEST or case.get("tags") == "cluster" or "skipped" in case:
        return False
    return all(words_of(line)[0].lower() in known for line in case["command"])


def as_json(answer):
    if isinstance(answer, list):
        return [as_json(item) for item in answer]
    if isinstance(answer, Typed):
        return answer.value
    return answer.decode() if isinstance(answer, bytes) else answer


def in_order(value):
    return sorted((in_order(item) for item in value), key=repr) if isinstance(value, list) else value


def failure_of(case, redis):
    # Cases with `float_result` allow a tolerance, but our digits are the same.
    assert "command_binary" not in case, f"this test cannot judge {case['name']} yet"
    assert redis.pipeline([["RESET"], ["FLUSHALL"]]) == ["RESET", "OK"]
    subscriptions = [["PUBSUB", "CHANNELS"], ["PUBSUB", "SHARDCHANNELS"], ["PUBSUB", "NUMPAT"]]
    until(lambda: redis.pipeline(subscriptions) == [[], [], 0], 20, "the subscriber of the last case is gone")
    arrange = in_order if case.get("sort_result") else lambda value: value
    for line, expected in zip(case["command"], case["result"], strict=False):
        answer = redis(*words_of(line))
        if isinstance(answer, Error) or arrange(as_json(answer)) != arrange(expected):
            return f"{case['name']}: `{line}` answered {answer!r}, not {expected!r}"
    return None


@pytest.mark.skipif(not CASES_FILE, reason=NO_CASES)
def test_every_case_with_our_commands_passes(start_server, connect_redis):
    server = start_server("--redis-port", "0", "--redis-allow-flush")
    known = {name.decode() for name in connect_redis(server)("COMMAND", "LIST")}
    cases = [case for case in json.loads(Path(CASES_FILE).read_text()) if is_eligible(case, known)]
    failures = []
    for case in cases:
        with connect_redis(server) as redis:
            failures += filter(None, [failure_of(case, redis)])
    print(f"{len(cases) - len(failures)} of {len(cases)} cases pass")
    assert not failures, "\n".join(failures)
    assert len(cases) >= ELIGIBLE_MIN
