"""The writer's filter of stored keys never hides a key, however small it is and however often it is built."""

import itertools
import random

import pytest

from support.metrics import fetch_metrics
from support.resp_checks import REDIS_PORT, Connect, Start
from support.wait import until


@pytest.mark.parametrize("flags", [(), ("--check-key-filter",)], ids=["trusted", "checked"])
def test_across_rebuilds_and_kills(start_server: Start, connect_redis: Connect, flags: tuple[str, ...]) -> None:
    server = start_server(*REDIS_PORT, "--key-filter", "1KiB", *flags)
    counts: dict[int, int] = {}
    new_keys, draw = itertools.count(1), random.Random(58)

    def work_until_rebuilt() -> bool:
        commands, answers = [], []
        for new in itertools.islice(new_keys, 20):
            for key in new, draw.randrange(new):
                counts[key] = counts.get(key, 0) + 1
                commands.append(("INCR", key))
                answers.append(counts[key])
            doomed = draw.randrange(new)
            commands += [("DEL", doomed), ("DEL", *(f"{new}:{suffix}" for suffix in range(10)))]
            answers += [int(counts.pop(doomed, 0) > 0), 0]
        assert redis.pipeline(commands) == answers
        return fetch_metrics(server.address).value("armazem_store_key_surveys_total") >= 3

    for _ in range(2):
        redis = connect_redis(server)
        until(work_until_rebuilt, 120, "three surveys", every=0.02)
        assert fetch_metrics(server.address).value("armazem_store_absent_keys_total") > 0
        server.kill()
        server.start()
    assert connect_redis(server)("MGET", *counts) == [b"%d" % count for count in counts.values()]
