"""The page Queues and the filter of keys, with 100,000 jobs."""

from pathlib import Path
from typing import Any

from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, Start
from support.waiting import begin_wait


def test_in_the_browser(start_server: Start, run_node: Any, screenshots: Path) -> None:
    server = start_server(*REDIS_PORT)
    with RespConnection(server.redis_address) as redis, RespConnection(server.redis_address) as worker:
        for first in range(0, 100_000, 5000):
            redis("RPUSH", "queue:default", *(f'{{"jid":{n}}}' for n in range(first, first + 5000)))
        redis("ZADD", "schedule", "1800000000.5", "job")
        redis("SET", "plain", "text")
        redis.pipeline([("XADD", "events", "*", "n", n) for n in range(30)])
        redis("XGROUP", "CREATE", "events", "<i>mail</i>", "0")
        redis("XREADGROUP", "GROUP", "<i>mail</i>", "<b>worker</b>", "COUNT", 22, "STREAMS", "events", ">")
        begin_wait(server.address, worker, "BLPOP", "queue:<img src=x>", 0)
        host, port = server.address
        code, printed = run_node("console_queues.mjs", f"http://{host}:{port}", screenshots)
    assert code == 0, printed
