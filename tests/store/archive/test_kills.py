"""All types, expiries and BullMQ through 30 kills and an outage. The state after each kill is restored and compared."""

import contextlib
import hashlib
import subprocess
import threading
import time

import pytest

from support import npm
from support.archives import ask, until_archived
from support.commands import url_of
from support.resp import RespConnection
from support.server import ROOT, child_environment, run_to_exit
from support.wait import until

KILLS = 30
EXAMPLE = ROOT / "examples/job-queue"
# Its locks and markers would expire between the two exports that are compared.
SHORT_LIVED = (":lock", ":stalled-check", "brief:")
SHOP = """
import { promiseReceipt, startWorker } from "./receipts.mjs";
startWorker(async () => {});
for (let order = 0; order < 100000; order++) await promiseReceipt(order);
"""


def write_until_killed(address, random):
    with contextlib.suppress(OSError), RespConnection(address) as redis:
        for _ in range(500):
            name, value = random.randrange(3000), random.randbytes(random.randrange(300))
            commands = [["SET", name, value, "EX", 9999], ["SET", f"brief:{name}", value, "PX", 20], ["DEL", name + 1]]
            commands += [["RPUSH", "list", value, name], ["LPOP", "list"], ["ZADD", "sorted", name, value]]
            commands += [["HSET", "hash", name, value], ["SADD", "set", name], ["XADD", "stream", "*", name, value]]
            redis.pipeline(commands)


def kill_under_load(server, random):
    def orders():
        return ask(server, "INCRBY", "bull:receipts:id", 0)

    before = orders()
    writer = threading.Thread(target=write_until_killed, args=(server.redis_address, random))
    environment = child_environment({"REDIS_PORT": str(server.redis_address[1])})
    command = ["node", "--input-type=module", "--eval", SHOP]
    with subprocess.Popen(command, cwd=EXAMPLE, env=environment, stderr=subprocess.DEVNULL) as shop:
        try:
            until(lambda: orders() > before, 120, "the first order")
            goal = orders() + random.randrange(20, 150)
            writer.start()
            until(lambda: orders() > goal, 120, "more orders")
            server.kill()
        finally:
            shop.kill()
    writer.join()


def digest_of(server):
    code, printed = run_to_exit("export", "--quiet", "--url", url_of(server), seconds=120)
    lines = [line for line in printed.splitlines() if '"key"' in line and not any(w in line[:80] for w in SHORT_LIVED)]
    assert code == 0 and lines
    return hashlib.sha256("".join(lines).encode()).hexdigest()


@pytest.mark.slow
def test_every_state_is_equal_and_there_is_no_break(s3, start_server, seeded):
    npm.install(EXAMPLE)
    # Short intervals and logs let the kills meet each step of the packer and the sender.
    server = s3.serve("--archive-every", "50ms", "--write-buffer", "1MiB")
    digests = {}
    for kill in range(KILLS):
        with s3.down() if kill == KILLS // 2 else contextlib.nullcontext():
            kill_under_load(server, seeded)
            server.restart()
        until_archived(server)
        digests[int(time.time() * 1000)] = digest_of(server)
    assert "has a gap" not in server.log()
    for moment, digest in digests.items():
        with contextlib.closing(start_server("--redis-port", 0, data=s3.restore("--at", moment))) as restored:
            assert digest_of(restored) == digest
