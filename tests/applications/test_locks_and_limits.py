"""redlock and rate-limiter-flexible keep their promises through kill -9. ARMAZEM_CRASH_ROUNDS sets the kills."""

import os
import subprocess
from collections import Counter

import toolchains
from endpoint import Endpoint
from killing import keep_killing

CLIENTS = 16
LIMIT = 10
KILLS = int(os.environ.get("ARMAZEM_CRASH_ROUNDS", "5"))


def contend(server, kills, folder):
    """What programs/node/contenders.mjs printed: [(event, name), …]."""
    command = [*toolchains.node("contenders.mjs"), str(CLIENTS), str(LIMIT)]
    environment = Endpoint(*server.redis_address).environment
    events = folder / "events"
    with (
        events.open("w") as output,
        subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=output) as contenders,
    ):

        def progress():
            assert contenders.poll() is None, "the clients have ended"
            printed = events.read_text()
            return min(printed.count("locked"), printed.count("admitted"))

        keep_killing(server, kills, progress)
    assert contenders.returncode == 0
    return [tuple(line.split()) for line in events.read_text().splitlines()]


def most_holders(events):
    holders, most = Counter(), 0
    for event, name in events:
        holders[name] += {"locked": 1, "unlocking": -1, "admitted": 0}[event]
        most = max(most, holders[name])
    return most


def most_admitted(events):
    return max(Counter(name for event, name in events if event == "admitted").values())


def test_a_lock_has_one_holder_and_a_limit_holds_through_kill_9(start_server, tmp_path):
    events = contend(start_server("--redis-port", "0"), KILLS, tmp_path)
    print(Counter(event for event, _ in events))
    assert (most_holders(events), most_admitted(events)) == (1, LIMIT)


def test_kill_9_of_a_server_without_a_disk_breaks_both(start_server, tmp_path):
    """Shows that the test above can fail."""
    events = contend(start_server("--redis-port", "0", "--store", "memory"), 1, tmp_path)
    assert most_holders(events) > 1
    assert most_admitted(events) > LIMIT
