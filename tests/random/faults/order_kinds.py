"""Faults that could give old reads, or let a queued write lose to an earlier one."""

import contextlib
import signal
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import processes
from faults.clock_kinds import no_library, one_part_of, settable_clock
from faults.kinds import kind
from faults.postgres_kinds import wait_until_replaced
from support.checks import version_ahead
from support.client import Client

AHEAD_SECONDS = 0.9
TOKEN_SECONDS = 8


@kind(
    "frozen machine: the primary with its guard, etcd, a broker, an API and a worker",
    quick=False,
    early=True,
)
def frozen(campaign, random):
    cluster = campaign.cluster
    primary = cluster.tiers["sql"].primary()
    names = [f"{server}-{primary.number}" for server in ("postgres", "etcd", "rabbitmq", "api", "worker")]
    guard = primary.guard.running()
    processes.send(guard, signal.SIGSTOP)
    try:
        for name in names:
            cluster.pause(name)
        wait_until_replaced(campaign, primary.name)
        yield ", ".join(names), random.uniform(3, 6)
    finally:
        for name in names:
            cluster.resume(name)
        processes.send(guard, signal.SIGCONT)


def add_small_error_kind(title, choose):
    @kind(f"clock {AHEAD_SECONDS} s ahead: {title}", quick=False, needs=no_library, early=True)
    def ahead(campaign, random):
        parts = choose(campaign, random)
        with settable_clock(campaign, parts) as set_clock:
            set_clock(AHEAD_SECONDS / 60)
            campaign.pause(random.uniform(6, 14))
            set_clock(0)
            yield ", ".join(part.name for part in parts), 0


add_small_error_kind("API", one_part_of("api"))
add_small_error_kind("SQL store", lambda campaign, random: campaign.cluster.tiers["sql"].servers)


@kind("tokens from the future", early=True)
def future_tokens(campaign, random):
    number = random.randint(1, campaign.cluster.settings.choices.apis)
    end = time.monotonic() + TOKEN_SECONDS

    def send(method):
        count = 0
        with contextlib.closing(Client(campaign.view.api(number))) as client:
            while time.monotonic() < end:
                token = {"Armazem-Min-Version": version_ahead(0.48)}
                answer = client.request(method, "/store/future-token", token, b"x" if method == "PUT" else None)
                assert answer.status != 400, f"a token within the limit was refused: {answer!r}"
                count += 1
                campaign.pause(0.05)
        return count

    with ThreadPoolExecutor(4) as senders:
        sent = sum(senders.map(send, ["GET", "GET", "PUT", "PUT"]))
    yield f"api-{number}: {sent} tokens", 0
