"""Faults without a crash: settings of the database, clocks, restarts in the wrong order. Each says itself what must hold."""
import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

from cluster.postgres import DATABASE
from faults.kinds import kind, one_of
from support.client import Client
from support.refused_uploads import send_refused_uploads
from support.wait import until
from support.watchers import Watchers, Writers, check


def operator_sql(campaign, text, database="postgres"):
    return campaign.cluster.tiers["sql"].primary().sql(text, database)


@kind("refused uploads", quick=False, early=True)
def refused_uploads(campaign, random):
    begun, count = time.monotonic(), random.randint(8, 24)
    send_refused_uploads(campaign.view.front(), count)
    yield f"{count} of 20 MiB", 1
    assert not campaign.clients.refused_within([(begun, time.monotonic())]), "other clients' writes were refused"


@kind("PostgreSQL: a table lock held longer than lock_timeout")
def table_locked(campaign, random):
    """As by CREATE INDEX, where an administrator has set a lock_timeout: writes fail with 55P03."""
    seconds = random.uniform(2, 6)
    hold = f"SET lock_timeout = 0; BEGIN; LOCK TABLE armazem_records IN SHARE MODE; SELECT pg_sleep({seconds}); COMMIT;"
    operator_sql(campaign, f"ALTER DATABASE {DATABASE} SET lock_timeout = '500ms'")
    try:
        campaign.proxies.command("sql", "cut")  # only new sessions have the setting
        with ThreadPoolExecutor(1) as pool:
            held = pool.submit(operator_sql, campaign, hold, DATABASE)
            yield f"{seconds:.1f} s", seconds
            held.result()
    finally:
        operator_sql(campaign, f"ALTER DATABASE {DATABASE} RESET lock_timeout")
        campaign.proxies.command("sql", "cut")


@kind("PostgreSQL: read-only")
def read_only(campaign, random):
    """For open sessions too, whose writes fail with 25006. Half of the time they have to connect again, which finds no server
    that takes writes."""
    operator_sql(campaign, "ALTER SYSTEM SET default_transaction_read_only = on; SELECT pg_reload_conf()")
    try:
        cut = random.random() < 0.5
        if cut:
            campaign.proxies.command("sql", "cut")
        yield "new sessions" if cut else "open sessions", random.uniform(2, 6)
    finally:
        operator_sql(campaign, "ALTER SYSTEM RESET default_transaction_read_only; SELECT pg_reload_conf()")


@contextlib.contextmanager
def restarted_with(campaign, part, *options):
    """The process with more options, and at the end again without them."""
    command = part.command

    def restart(with_command):
        campaign.cluster.stop(part.name, say=lambda text: None)
        part.command = with_command
        campaign.cluster.start(part.name)
    try:
        restart(lambda: [*command(), *options])
        yield
    finally:
        restart(command)


class ExpiringValues:
    """Values that live for half an hour, beside the recorded history, in which nothing may expire."""

    def __init__(self, campaign, name):
        self.client = Client(campaign.view.front())
        self.prefix = f"ttl-{campaign.arguments.seed}-{campaign.report.seconds():.3f}-{name}"
        self.keys = []

    def write(self, count):
        for _ in range(count):
            key = f"{self.prefix}-{len(self.keys)}"
            answer = self.client.put(key, b"1", {"Armazem-TTL": "1800", "Prefer": "wait=10"})
            assert answer.status in (200, 201), repr(answer)
            self.keys.append(key)

    def require_all(self):
        for level in ({}, {"Cache-Control": "no-cache"}):
            gone = [key for key in self.keys if self.client.get(key, level, "?raw").status == 404]
            assert not gone, f"{len(gone)} of {len(self.keys)} values are gone half an hour early ({level}): {gone[:3]}"


def add_clock_kind(name, hours):
    @kind(f"clock: a worker a day {name}")
    def skewed(campaign, random):
        """An hour more than the default retention, and looking for old records all the time: by its clock, all that expires
        within the hour could be purged, and every write of a new key would be too old."""
        worker = campaign.cluster.components[one_of("worker")(campaign, random)]
        values = ExpiringValues(campaign, name)
        values.write(20)
        with restarted_with(campaign, worker, "--test-clock-offset", f"{hours}h", "--purge-interval", "500ms"):
            values.write(20)
            yield f"{worker.name} {hours:+} h", random.uniform(2, 4)
            values.require_all()
        values.client.close()


add_clock_kind("fast", 25)
add_clock_kind("slow", -25)


@kind("workers started before the broker is ready", quick=False)
def workers_first(campaign, random):
    workers = campaign.cluster.select(["worker"])
    brokers = [name for name in campaign.view.parts("rabbitmq") if name != "epmd"]
    campaign.view.away([*brokers, *(worker.name for worker in workers)], "stopped")
    for worker in workers:
        worker.launch()
    yield ", ".join(worker.name for worker in workers), random.uniform(1, 4)
    campaign.cluster.start("rabbitmq")
    for worker in workers:
        worker.wait(worker.problem)  # fails when its process has ended


@kind("rolling restart while clients watch", quick=False)
def rolling_restart(campaign, random):
    """Watchers by way of NGINX and straight at the servers are told every acknowledged change, once and in order."""
    prefix = f"rolling-{campaign.arguments.seed}-{campaign.report.seconds():.3f}"
    groups = ["a", "b", "c"]
    front = campaign.view.front()
    with Watchers([front, front, campaign.view.api(1)], prefix, groups, 4, 2, campaign.histories.parent) as crowd:
        with Writers([front], prefix, groups, rate=40) as writers:
            until(lambda: sum(map(len, writers.acknowledged.values())) >= 40, 60, "changes to be told")
            campaign.cluster.restart_rolling()
            yield "all workers and APIs", 0
        if writers.unknown:
            campaign.pause(3)  # a write without an answer may still be on its way; nothing may be told after the end
        writers.finish()
        check(writers, *crowd.finish())
