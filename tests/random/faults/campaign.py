#!/usr/bin/env python3
"""The fault campaign: a whole native cluster, clients that record what they see, and one fault after the other. Each fault
ends by proving recovery; in the end everything that was seen is judged by armazem-check.

    python3 tests/random/faults/campaign.py --minutes 5 --seed 7

Run by root it works in a network and mount namespace of its own, so that packets can be dropped and disks be filled.
"""
import argparse
import contextlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parents[1]), str(HERE.parents[2] / "scripts"),
                str(HERE.parents[2] / "clients" / "python" / "src")]

from arguments import Parser  # noqa: E402 (the path comes first)
from cluster import Cluster, StartFailed, dumps  # noqa: E402
from cluster.archive import state as archive_state  # noqa: E402
from cluster.archive.tool import Tool  # noqa: E402
from cluster.ports import FROM_BASE  # noqa: E402
from faults import partition_kinds  # noqa: E402
from faults.clients import Clients  # noqa: E402
from faults import clock_kinds, disk_kinds, operator_kinds, order_kinds, postgres_kinds  # noqa: E402, F401 (add their kinds)
from faults.element_movers import DEADLOCKS, ENOUGH, ElementMovers  # noqa: E402
from faults.kinds import KINDS  # noqa: E402
from faults.ledger_clients import LedgerClients  # noqa: E402
from faults.namespaces import INSIDE, enter_namespaces  # noqa: E402
from faults.programs import program  # noqa: E402
from faults.proxies import Proxies  # noqa: E402
from faults.recovery import Recovery, patience, redis_ports  # noqa: E402
from faults.report import Report  # noqa: E402
from support import disks, freezable_disks  # noqa: E402
from support.cluster_view import ClusterView  # noqa: E402
from support.plain_clients import PlainClients  # noqa: E402
from support.scratch import scratch_directory  # noqa: E402
from support.wait import SCALE, until  # noqa: E402

CACHE_TTL_SECONDS = 60  # the default, which limits the age of what a read with max-stale gets
RECOVERY_SECONDS = 90   # writes and reads of all kinds succeed again within this
WHOLE_SECONDS = 400     # every part says that it is well again; a broker on a busy machine takes minutes to start
THROUGHPUT_SHARE = 0.1  # of the wanted rate, before each fault


class Campaign:
    def __init__(self, arguments, directory):
        self.arguments = arguments
        self.short = arguments.minutes <= 10
        self.random = random.Random(arguments.seed)
        (archive := directory / "archive").mkdir()
        archive.chmod(0o777)
        self.cluster = Cluster.make(directory / "data", free_ports=True, apis=arguments.processes,
                                    workers=arguments.processes, redis_port=FROM_BASE, options={"archive": str(archive)})
        self.view = ClusterView(self.cluster)
        self.histories = directory / "histories"
        self.histories.mkdir()
        self.proxies = Proxies(self.cluster)
        self.proxies.install(self.cluster)
        nginx = self.cluster.components["nginx"]
        # Longer than a client waits for an answer. A rolling restart waits so long for the watchers of each API.
        nginx.shutdown_seconds = 15
        # Every second seed reaches the APIs through their ports, as with several machines: packets can get lost.
        nginx.uses_sockets = arguments.seed % 2 == 0
        self.recovery = Recovery(self.cluster)
        self.report = Report(arguments)
        self.own_disks = list(self.cluster.components.values()) if arguments.inside else []
        self.no_hanging_disks = freezable_disks.why_not_here()
        for part in self.own_disks:
            if self.no_hanging_disks:
                disks.mount(part)
            else:
                freezable_disks.mount(part.home)
        self.no_packet_filter = packet_filter_missing()
        if not self.no_packet_filter:
            postgres_kinds.tell_apart(self.cluster.tiers["sql"].servers)
            partition_kinds.tell_apart(self.cluster.tiers["api"].components)
        self.calm = []       # (begin, end) of the times in which everything was well
        self.dead_seen = 0   # dead letters so far
        self.deadlocks_seen = 0

    @contextlib.contextmanager
    def outage(self, cause):
        """Reports the time from now until the block has ended and clients are served again, with nothing repaired."""
        begun = time.monotonic()
        yield
        self.wait_until_served()
        self.report.outage(cause, time.monotonic() - begun)

    def wait_until_served(self):
        self.recovery.wait(RECOVERY_SECONDS)

    @staticmethod
    def pause(seconds):
        time.sleep(seconds)  # the length of a fault is what is wanted here, not a wait for something

    # The run.

    def run(self):
        self.cluster.start()
        self.recovery.wait(RECOVERY_SECONDS)
        ports = self.cluster.settings.ports
        apis = [ports.of("api", number) for number in range(1, self.cluster.settings.choices.apis + 1)]
        balanced, *direct = redis_ports(self.cluster)
        self.movers = ElementMovers([("127.0.0.1", port) for port in [balanced, *direct]], self.arguments.seed)
        self.clients = Clients([ports.of("nginx")] * 5 + apis, self.histories, self.arguments, [balanced] * 5 + direct)
        self.ledger = LedgerClients([("127.0.0.1", port) for port in [ports.of("nginx"), *apis]], self.arguments.seed,
                                    [("127.0.0.1", port) for port in [balanced, *direct]])
        self.plain = PlainClients(self.view.front(), f"plain{self.arguments.seed}")
        self.well_since = time.monotonic()
        try:
            try:
                with self.plain:
                    for kind in self._schedule():
                        self._one_fault(kind)
            except (AssertionError, StartFailed) as error:  # no more faults, but the end is judged all the same
                self.report.fail({"kind": "the cluster", "at": round(self.report.seconds(), 1)}, error)
            finally:
                self.calm.append((self.well_since, time.monotonic()))
                self.ledger.stop()
                self.movers.stop()
                finished = self.clients.command("finish", 60)
                self.report.counts, self.report.keys = finished["counts"], finished["keys"]
            self._judge_crowd(finished["crowd"])
            self._judge_redis(finished["redis"])
            self._end()
        finally:
            self.clients.close()

    def _schedule(self):
        """Every kind that is possible here, in random order, again and again until the time is over; the quick ones once
        in any case."""
        possible = []
        for kind in KINDS.values():
            reason = kind.needs(self) if kind.needs else None
            if reason:
                self.report.skip(kind.name, reason)
            elif not self.arguments.only or any(word in kind.name for word in self.arguments.only):
                possible.append(kind)
        first = [kind for kind in possible if kind.quick]
        self.random.shuffle(first)
        rest = [kind for kind in possible if not kind.quick]
        end = time.monotonic() + self.arguments.minutes * 60
        hard_end = end + self.arguments.minutes * 60
        for turn in range(10**9):
            # A short run begins with all the quick ones; a long one mixes.
            order = self.random.sample(possible, len(possible))
            if turn == 0 and self.short:
                order = first + self.random.sample(rest, len(rest))
            elif turn == 0:
                order.sort(key=lambda kind: not kind.early)
            if self.arguments.once:
                yield from order
                return
            for kind in order:
                late = time.monotonic() >= end
                if late and not (self.short and turn == 0 and kind.quick and time.monotonic() < hard_end):
                    return
                yield kind

    def _one_fault(self, kind):
        record = {"kind": kind.name, "at": round(self.report.seconds(), 1)}
        try:
            record["operations_per_second"] = round(self._enough_answers())
            self.report.begin(record)
            self.calm.append((self.well_since, time.monotonic()))
            self._break_and_heal(kind, record)
        except Exception as error:  # told in the report, and the run has failed; the others are still worth something
            self.report.fail(record, error)
            self._reset()
        whole = time.monotonic()
        self._wait_until_whole()
        self._judge_plain_answers(kind, record)
        self.well_since = time.monotonic()
        record["whole"] = round(record.get("recovery", 0) + self.well_since - whole, 2)
        self._look_for_dead_letters(record)
        self._look_for_deadlocks(record)
        self.report.end(record)

    def _break_and_heal(self, kind, record):
        recovered = None
        try:
            with contextlib.ExitStack() as healing:
                record["what"], seconds = healing.enter_context(kind.broken(self, self.random))
                self.pause(seconds)
                record["seconds"] = round(self.report.seconds() - record["at"], 1)
                recovered = Measured(lambda: self.recovery.wait(RECOVERY_SECONDS))
        except StartFailed:
            # A server that needs longer than usual to start, on a machine with much else to do: the service must be
            # back all the same, and the part is waited for below.
            if recovered is None:
                raise
        record["recovery"] = round(recovered.result(), 2)

    def _judge_plain_answers(self, kind, record):
        seen = self.plain.seen(self.well_since)
        record |= {"plain_writes": seen.writes, "plain_failed": seen.failed, "longest_wait": round(seen.longest_wait, 1)}
        if seen.wrong:
            self.report.fail(record, AssertionError(f"{len(seen.wrong)} wrong answers in {seen}: {seen.wrong[:3]}"))
        elif seen.failed and kind.unnoticed:
            self.report.fail(record, AssertionError(f"the store was there all the time: {seen}"))

    def _wait_until_whole(self):
        """As an operator does it: what ended meanwhile is started again, until every part says that it is well."""
        begun = time.monotonic()
        while True:
            try:
                return self.view.heal()
            except (AssertionError, StartFailed):
                if time.monotonic() - begun > WHOLE_SECONDS * patience():
                    raise

    def _reset(self):
        """Nothing is broken by us any more, however far a fault came."""
        for name in self.proxies.port:
            self.proxies.command(name, "calm")
        if not self.no_packet_filter:
            subprocess.run(["nft", "flush", "ruleset"], check=False)  # of our own network namespace

    def _enough_answers(self):
        """Answers per second, when they are as many as a run without them must have."""
        wanted = self.arguments.rate * THROUGHPUT_SHARE / SCALE

        def enough():
            reads, writes = self.clients.rate(["reads"]), self.clients.rate(["applied"])
            return reads + writes if reads + writes >= wanted and writes >= wanted / 5 else None
        return until(enough, 60 * patience(), f"{wanted:.0f} answers per second before the next fault", every=0.1)

    def _look_for_dead_letters(self, record):
        """All data of the clients is valid, so that no fault is a reason to set a write aside."""
        dead = self.view.dead_letters()
        if len(dead) > self.dead_seen:
            count = len(dead) - self.dead_seen
            self.report.fail(record, AssertionError(f"{count} valid writes became dead letters: {dead[-3:]}"))
        self.dead_seen = len(dead)

    def _look_for_deadlocks(self, record):
        """After each fault, because the counter does not outlive a crash or a failover."""
        deadlocks = int(self.cluster.tiers["sql"].primary().sql(DEADLOCKS))
        if deadlocks > self.deadlocks_seen:
            self.report.fail(record, AssertionError(f"PostgreSQL has counted {deadlocks} deadlocks"))
        self.deadlocks_seen = deadlocks

    def _judge_movers(self, record):
        counts, breaches = self.movers.counts(), self.movers.breaches()
        print("elements:", ", ".join(f"{count} {job}" for job, count in counts.items()), flush=True)
        if self.movers.errors:
            print("their other errors:", sorted(set(self.movers.errors))[:10], flush=True)
        if min(counts.values()) < ENOUGH:
            breaches.append(f"too few of their scripts were answered: {counts}")
        if breaches:
            self.report.fail(record, AssertionError(f"the movers of elements: {breaches[:5]}"))

    def _judge_crowd(self, writes):
        refused = self.clients.refused_within(self.calm)
        self.report.crowd = (f"{writes} writes of one key by 32 clients, {len(self.clients.refused)} refused, "
                             f"{len(refused)} of them while everything was well")
        if refused:
            self.report.fail({"kind": "32 writers of one key", "at": round(self.report.seconds(), 1)},
                             AssertionError(f"{len(refused)} writes were refused while everything was well: {refused[:3]}"))

    def _judge_redis(self, counts):
        """A history without answers has no violation either."""
        self.report.redis = "Of these, by Redis clients: " + ", ".join(f"{count} {name}" for name, count in counts.items())
        if min(counts["reads"], counts["applied"]) <= counts["unknown"]:
            self.report.fail({"kind": "the Redis clients", "at": round(self.report.seconds(), 1)},
                             AssertionError(f"too few of their commands were answered: {counts}"))

    def _end(self):
        """Nothing is under way any more: what is there now is what is left."""
        self._wait_until_whole()
        self.view.wait_until_drained(120 * patience())
        record = {"kind": "the end", "at": round(self.report.seconds(), 1)}
        self._look_for_dead_letters(record)
        self._look_for_deadlocks(record)
        self._judge_movers(record)
        print("plain clients:", self.plain.summary(), flush=True)
        if breaches := self.plain.final_breaches():
            self.report.fail(record, AssertionError(f"{len(breaches)} breaches: {breaches[:3]} {breaches[-1]}"))
        self.clients.command("finals", 600)
        self.ledger.finish(self.histories / "ledger.json")
        self._judge_archive(record)

    def _judge_archive(self, record):
        """The replay crosses every failover since the last full copy."""
        settings, primary = self.cluster.settings, self.cluster.patroni_primary()
        asked = time.time()
        try:
            assert archive_state.catch_up(primary, archive_state.START_SECONDS), "the archive does not catch up"
            with Tool(settings.data, settings.archive()).past_state(asked, will_write=False) as past:
                dumps.check(primary, past.file)
        except (AssertionError, RuntimeError) as error:
            self.report.fail(record, error)
        print(*archive_state.risks({primary.name: primary}, settings.choices.values), sep="\n", flush=True)


class Measured:
    """A call on a thread of its own, begun at once: healing goes on beside the probes."""

    def __init__(self, call):
        self.begun = time.monotonic()
        self.error = self.seconds = None
        self.thread = threading.Thread(target=self._run, args=(call,))
        self.thread.start()

    def _run(self, call):
        try:
            call()
        except BaseException as error:  # raised again by result()
            self.error = error
        self.seconds = time.monotonic() - self.begun

    def result(self):
        self.thread.join()
        if self.error:
            raise self.error
        return self.seconds


def packet_filter_missing():
    if INSIDE not in sys.argv:
        return "dropping packets needs root and a network namespace"
    return None if shutil.which("nft") else "dropping packets needs nft (Debian package nftables)"


def judge(histories, report):
    """armazem-check on all that was seen; its last two lines say how often the clients met, and the sum."""
    files = sorted(map(str, histories.glob("history-*.jsonl")))
    assert files, "nothing was recorded"
    # A paused Redis counts an entry's time to live from when it goes on. After 3 s its replica takes over, and what the old
    # primary still executes is dropped.
    margin_seconds = 2 + 3
    done = subprocess.run([program("armazem-check"), "--accepted-order", "--ttl", str(CACHE_TTL_SECONDS),
                           "--margin", str(margin_seconds), *files],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    report.meetings, report.verdict = done.stdout.splitlines()[-2:]
    if done.returncode:
        print(done.stdout)
    return done.returncode == 0


def parse_arguments():
    parser = Parser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=3)
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(2**31))
    parser.add_argument("--clients", type=int, default=24, help="those that speak HTTP (default 24); 8 more speak the Redis protocol")
    parser.add_argument("--processes", type=int, default=3, help="how many API processes, and how many workers (default 3)")
    parser.add_argument("--rate", type=float, default=600, help="operations per second that the clients try (default 600)")
    parser.add_argument("--report", type=Path, help="where to write the table; FILE.jsonl beside it has a line per fault")
    parser.add_argument("--keep", type=Path, help="where to keep histories and logs when something is wrong")
    parser.add_argument("--only", nargs="*", help="kinds of faults whose name contains one of these words")
    parser.add_argument("--once", action="store_true", help="each kind once, however long that takes")
    parser.add_argument("--list", action="store_true", help="print the kinds of faults")
    parser.add_argument(INSIDE, action="store_true", help=argparse.SUPPRESS)
    return parser.parse_args()


def keep(directory, arguments):
    kept = arguments.keep or Path(tempfile.mkdtemp(prefix="armazem-faults-"))
    kept.mkdir(parents=True, exist_ok=True)
    for name in ("histories", "data/logs"):
        shutil.copytree(directory / name, kept / name, dirs_exist_ok=True)
    print(f"histories and logs are in {kept}")


def main():
    arguments = parse_arguments()
    if arguments.list:
        print("\n".join(KINDS))
        return 0
    if not arguments.inside:
        print(f"seed {arguments.seed}: repeat with --seed {arguments.seed}", flush=True)
        enter_namespaces("--seed", str(arguments.seed))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that what was started is stopped
    with scratch_directory() as directory:
        campaign = Campaign(arguments, directory)
        good = False
        try:
            campaign.run()
            good = judge(campaign.histories, campaign.report) and not campaign.report.failures
            good = campaign.ledger.judge(campaign.histories / "ledger.json") and good
        finally:
            campaign.report.write()
            campaign.proxies.close()
            if not good:
                keep(directory, arguments)
            campaign.cluster.stop(say=lambda text: None)
            for part in campaign.own_disks:
                disks.unmount(part)
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
