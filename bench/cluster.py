#!/usr/bin/env python3
"""Measures the native cluster through NGINX, and the limits of its tiers in the same run.

    bench/cluster.py [--data DIR] [--against DIR] [--sql patroni|single] [--quick]

Starts its own cluster and writes the section 'A cluster' of bench/RESULTS.md. Takes about seven minutes.
With --data, it uses a running cluster, does not restart any part of it, and only prints the results.
To compare two versions, start a cluster in a checkout of the other one and name its data directory with --against.
"""
import argparse
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "tests")]

from cluster import Cluster, processes, rabbitmq, redis  # noqa: E402 (the path comes first)
from lib import page  # noqa: E402
from support.client import Client  # noqa: E402
from support.metrics import fetch_metrics  # noqa: E402

BIN = ROOT / "build/release/bin"
KEYS, VALUE_BYTES, CONNECTIONS, ROUNDS, ROUND_SECONDS = 20_000, 100, 300, 5, 8
IDLE_SECONDS = 20


def run(*command, seconds=120):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ARMAZEM_")}
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=seconds, env=environment)
    if done.returncode:
        raise SystemExit(f"{command[0]} failed with exit code {done.returncode}:\n{done.stdout[-2000:]}")
    return done.stdout


def addresses(cluster, tier):
    return [("127.0.0.1", part.port) for part in cluster.tiers[tier].components]


def cpu_seconds(cluster):
    """{tier: CPU time of all its processes so far}"""
    def ticks(tier):
        stats = (processes.stat_of(pid) for part in tier.components for pid in part.daemon.family())
        return sum(stat.cpu_ticks for stat in stats if stat)
    return {name: ticks(tier) / os.sysconf("SC_CLK_TCK") for name, tier in cluster.tiers.items()}


def stolen_seconds():
    """The time that the host of a virtual machine has given to others, although these cores had work."""
    return int(Path("/proc/stat").read_text().split()[8]) / os.sysconf("SC_CLK_TCK")


def footprint(cluster, quick):
    """Starts a new cluster. Returns a table of what it needs before the first request."""
    begun = time.monotonic()
    cluster.start()
    start_seconds = time.monotonic() - begun
    seconds = 1 if quick else IDLE_SECONDS
    time.sleep(seconds)  # the servers finish their start
    before = cpu_seconds(cluster)
    time.sleep(seconds)
    idle = sum(difference(cpu_seconds(cluster), before).values()) / seconds
    memory = sum(processes.memory_of(part.daemon.family()) for part in cluster.components.values())
    return table(["first start", "memory", "CPU time"], [[f"{start_seconds:.0f} s", f"{memory / 2**20:.0f} MiB", f"{idle:.0%} of a core"]])


def one_round(cluster, methods, seconds, pause=0):
    """The result of wrk, with the CPU time per request of each tier in µs, and the delays of the workers."""
    def delays():
        return histogram(addresses(cluster, "worker"), "armazem_worker_delay_seconds")

    def accepted():
        return sum(count for api in addresses(cluster, "api") for (name, labels), count in fetch_metrics(api).samples.items()
                   if name == "armazem_http_requests_total" and "202" in dict(labels).values())
    delays_before, accepted_before, cpu_before = delays(), accepted(), cpu_seconds(cluster)
    stolen_before = stolen_seconds()
    text = run("wrk", "-t1", f"-c{CONNECTIONS}", f"-d{seconds}s", "--timeout", "10s", "-s", ROOT / "bench/wrk/mix.lua",
               f"http://127.0.0.1:{cluster.settings.ports.of('nginx')}", "--", KEYS, VALUE_BYTES, pause, *methods, seconds=seconds + 60)
    result = json.loads(re.search(r"RESULT (\{.*\})", text)[1])
    result["cpu"] = {tier: spent / result["requests"] * 1e6 for tier, spent in difference(cpu_seconds(cluster), cpu_before).items()}
    result["stolen"] = (stolen_seconds() - stolen_before) / os.cpu_count() / seconds
    result["delay"] = difference(delays(), delays_before)
    result["per_second"] = result["requests"] / (result["duration_us"] / 1e6)
    result["wrong"] = sum(result["errors"].values()) + int(accepted() - accepted_before)  # 202: not applied in time
    return result


def histogram(servers, family):
    """{bound: cumulative count}, summed over the processes."""
    total = {}
    for address in servers:
        for (name, labels), count in fetch_metrics(address).samples.items():
            if name == family + "_bucket":
                bound = float(dict(labels)["le"])
                total[bound] = total.get(bound, 0) + count
    return total


def difference(after, before):
    return {bound: count - before.get(bound, 0) for bound, count in sorted(after.items())}


def quantile(buckets, share):
    """The quantile in seconds, interpolated within a bucket. None without observations."""
    total = max(buckets.values(), default=0)
    if not total:
        return None
    below_bound, below = 0.0, 0
    for bound, count in sorted(buckets.items()):
        if count >= share * total:
            if bound == float("inf"):
                return below_bound
            return below_bound + (bound - below_bound) * (share * total - below) / max(count - below, 1)
        below_bound, below = bound, count
    return below_bound


def ms(seconds):
    return "-" if seconds is None else f"{seconds * 1000:.1f} ms"


def fill(cluster):
    """Creates all keys before the measurement, so that no GET is a 404."""
    def some(first):
        client = Client(addresses(cluster, "nginx")[0])
        for number in range(first, KEYS + 1, 32):
            client.put(f"mix-{number}", b"v" * VALUE_BYTES)
        client.close()
    with ThreadPoolExecutor(32) as pool:
        list(pool.map(some, range(1, 33)))


def tier_limits(cluster, quick):
    """Measures the same adapters without HTTP, on the same servers."""
    seconds = 1 if quick else 3
    settings = cluster.settings
    admin = rabbitmq.url(settings, "armazem-admin")
    sql = cluster.tiers["sql"].url()
    rows = []

    def last_line(text):
        return text.strip().splitlines()[-1].strip()
    for window in (1, 64, 512):
        rows.append((f"queue: confirmed messages, {window} unconfirmed",
                     last_line(run(BIN / "armazem_queue_bench", "--url", admin, "--window", window, "--seconds", seconds))))
    rows.append(("queue: 4 messages of 64 writes at once",
                 last_line(run(BIN / "armazem_queue_bench", "--url", admin, "--window", 4, "--mutations", 64, "--seconds", seconds))))
    rows.append(("queue: publish, consume, reply, 64 at once",
                 last_line(run(BIN / "armazem_queue_bench", "--url", admin, "--mode", "round-trip", "--window", 64, "--seconds", seconds))))
    for batch, parallel in ((1, 1), (16, 4), (128, 4)):
        rows.append((f"store: rows, batches of {batch}, {parallel} at once",
                     last_line(run(BIN / "armazem_postgres_bench", "--url", sql, "--batch", batch, "--parallel", parallel, "--seconds", seconds))))
    rows.append(("store: gets, 64 at once", last_line(run(BIN / "armazem_postgres_bench", "--url", sql, "--parallel", 64, "--seconds", seconds))))
    for mode in ("get", "put"):
        rows.append((f"cache: {mode}s, 64 at once",
                     last_line(run(BIN / "armazem_redis_bench", "--url", redis.url(settings), "--mode", mode, "--callers", 64, "--seconds", seconds))))
    return rows


def measure(clusters, quick):
    """For each cluster, {load: its rounds}. The clusters take turns, because the speed of a machine changes."""
    results = [{} for _ in clusters]

    def rounds(load, methods, pause=0):
        for cluster in clusters:
            one_round(cluster, methods, 2, pause)  # to warm up
        for number in range(1 if quick else ROUNDS):
            for at in sorted(range(len(clusters)), reverse=number % 2 == 1):
                result = one_round(clusters[at], methods, 2 if quick else ROUND_SECONDS, pause)
                results[at].setdefault(load, []).append(result)
                print(f"{load}, cluster {at + 1}: {result['per_second']:.0f} requests/s, {sum(result['cpu'].values()):.0f} µs each", flush=True)

    for cluster in clusters:
        fill(cluster)
    rounds("PUT", ["PUT"])
    rounds("GET", ["GET"])
    if len(clusters) > 1:
        rounds("strong GET", ["STRONG"])
    rounds("both", ["PUT", "GET"])
    # All clusters get half the rate of the first one. A request takes about 15 ms, and its connection pauses for the rest.
    rate = statistics.median(one["per_second"] for one in results[0]["both"]) / 2
    rounds("both, half load", ["PUT", "GET"], max(0, round(CONNECTIONS / rate * 1000 - 15)))
    return results


def compare_queue_when(cluster, quick):
    """{load: its rounds} of PUTs with both values of --queue-when, in turns."""
    results = {}
    for number in range(1 if quick else ROUNDS):
        for when in sorted(("always", "slow"), reverse=number % 2 == 1):
            cluster.stop("api", say=lambda line: None)
            cluster = Cluster.make(cluster.settings.data, queue_when=when)
            cluster.settings.save()
            cluster.start("api")
            one_round(cluster, ["PUT"], 1)  # to warm up
            results.setdefault(when, []).append(one_round(cluster, ["PUT"], 2 if quick else ROUND_SECONDS))
    return results


def table(head, rows):
    return ["| " + " | ".join(row) + " |" for row in (head, ["---"] * len(head), *rows)] + [""]


def tables(loads):
    """Each figure is the median of the rounds."""
    tiers = list(next(iter(loads.values()))[0]["cpu"])
    speed, cpu = [], []
    for load, rounds in loads.items():
        rates = sorted(one["per_second"] for one in rounds)
        answers = [statistics.median(one[name] for one in rounds) / 1e6 for name in ("p50_us", "p99_us")]
        delays = [statistics.median(quantile(one["delay"], share) or 0 for one in rounds) or None for share in (0.5, 0.99)]
        speed.append([load, f"{statistics.median(rates):,.0f}", f"{rates[0]:,.0f} to {rates[-1]:,.0f}",
                      str(sum(one["wrong"] for one in rounds)), *map(ms, answers + delays),
                      f"{statistics.median(one['stolen'] for one in rounds):.0%}"])
        cpu.append([load, f"{statistics.median(sum(one['cpu'].values()) for one in rounds):.0f}",
                    *(f"{statistics.median(one['cpu'][tier] for one in rounds):.0f}" for tier in tiers)])
    return [*table(["load", "requests/s", "range", "errors", "answer, p50", "answer, p99", "delay, p50", "delay, p99", "stolen"], speed),
            *table(["µs of CPU per request", "all", *tiers], cpu)]


def paired_ratios(ours, theirs):
    """Each round is compared with the other cluster's round beside it."""
    rows = []
    for load in ours:
        ratios = sorted(one["per_second"] / other["per_second"] for one, other in zip(ours[load], theirs[load]))
        rows.append([load, f"{statistics.median(ratios):.2f}", f"{ratios[0]:.2f} to {ratios[-1]:.2f}"])
    return table(["load", "rate, relative to the other cluster", "range"], rows)


def queue_when_ratios(rounds):
    """Only ratios, because the rate of PUT with the default setting stands in the table before."""
    def ratio(figure):
        slow, always = (statistics.median(map(figure, rounds[when])) for when in ("slow", "always"))
        return f"{slow / always:.2f}"
    return ["With `--queue-when slow`, writes skip RabbitMQ and the worker while PostgreSQL is fast. Measured in turns with the",
            f"default, PUT then has {ratio(lambda one: one['per_second'])} times the rate and needs "
            f"{ratio(lambda one: sum(one['cpu'].values()))} times the CPU time.", ""]


def rate_and_times(line):
    """Of the last line that the benchmark of an adapter prints."""
    rate = re.search(r"(\d+) ?[a-z]*/s", line)
    times = re.findall(r"p\d\d ([\d.]+) (ms|us)", line)
    return [f"{int(rate[1]):,}", *(f"{float(time) / (1000 if unit == 'us' else 1):.2f}" for time, unit in times)]


def limits_table(limits):
    return table(["measurement", "per second", "p50 (ms)", "p99 (ms)"], [(name, *rate_and_times(line)) for name, line in limits])


def report(cluster, loads, by_queue_when, idle, limits):
    versions = {"nginx": run("nginx", "-v").strip().rpartition("/")[2], "redis": run("redis-server", "--version").split("v=")[1].split()[0],
                "haproxy": run("haproxy", "-v").split()[2].partition("-")[0]}
    choices = cluster.settings.choices
    lines = [
        f"NGINX {versions['nginx']}, HAProxy {versions['haproxy']}, Redis {versions['redis']} (3 + 3), RabbitMQ (3), "
        f"PostgreSQL ({1 if choices.sql == 'single' else 3}), API ({choices.apis}), workers ({choices.workers}) and wrk",
        "share the cores.", "",
        f"### {CONNECTIONS} connections through NGINX", "",
        f"{KEYS:,} keys, values of {VALUE_BYTES} bytes; medians of {ROUNDS} rounds of {ROUND_SECONDS} s. Before a PUT is answered, the queue has "
        "confirmed it, a",
        "worker has applied it, and the cache has it. The delay is the time from the API's timestamp until the write is in the",
        "store and the cache. Stolen is the share of the cores' time that the host of a virtual machine gave to others.", "",
        *tables(loads),
        *([*queue_when_ratios(by_queue_when), "### The idle cluster", "", *idle] if idle else []),
        "### Limits of each tier", "",
        "These programs use Armazém's adapters without HTTP, on the same servers.", "",
        *limits_table(limits)]
    return page.section("A cluster", page.command_line("bench/cluster.py", sys.argv[1:]), "\n".join(lines))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, help="directory of a cluster that runs already")
    parser.add_argument("--against", type=Path, help="directory of a second running cluster, measured in turns; writes no report")
    parser.add_argument("--sql", choices=("patroni", "single"), default="patroni",
                        help="store of its own cluster: three PostgreSQL nodes, or one. Only the report of three is saved")
    parser.add_argument("--quick", action="store_true", help="only check that it works here; writes no report")
    options = parser.parse_args()

    def running(data):
        found = Cluster.load(data)
        return found if found and found.is_running("nginx") else parser.error(f"no cluster is running in {data}")
    others = [running(options.against)] if options.against else []
    if not others and not (BIN / "armazem_queue_bench").exists():
        parser.error("the benchmarks are not built. Run: cmake --preset release && cmake --build --preset release")
    own = None
    if options.data:
        cluster = running(options.data)
    else:
        own = Path(tempfile.mkdtemp(prefix="armazem-bench-"))
        own.chmod(0o711)
        cluster = Cluster.make(own / "data", free_ports=True, sql=options.sql)
    try:
        idle = footprint(cluster, options.quick) if own else None
        results = measure([cluster, *others], options.quick)
        if others:
            text = "\n".join(["", *tables(results[0]), f"The cluster in {options.against}:", "", *tables(results[1]),
                              *paired_ratios(*results)])
        else:
            by_queue_when = compare_queue_when(cluster, options.quick) if own else {}
            text = report(cluster, results[0], by_queue_when, idle, tier_limits(cluster, options.quick))
            results[0].update(by_queue_when)
    finally:
        if own:
            cluster.stop(say=lambda line: None)
            shutil.rmtree(own, ignore_errors=True)
    print(text)
    if own and not options.quick and not others and cluster.settings.choices.sql == "patroni":
        page.write(text)
    return 1 if any(one["wrong"] for rounds in results[0].values() for one in rounds) else 0


if __name__ == "__main__":
    sys.exit(main())
