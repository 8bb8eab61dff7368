"""Writes the section 'Load test' of bench/RESULTS.md and its files."""
import shutil
import statistics

import jtl
import tools
from lib import machine
from lib import page as performance

FOLDER = tools.ROOT / "bench/load-tests"
RATES = (500, 2000)  # requests per second, PUT and GET together
FILES = {"jmeter/summary.csv": "jmeter.csv", "jmeter/series.svg": "jmeter.svg", "bench-shape.svg": "bench-shape.svg",
         **{f"bench-{rate}.svg": f"bench-{rate}.svg" for rate in RATES}}
QUIET = 0.5  # a load average above this comes from other programs
PERCENTILES = ("mean", "p50", "p90", "p95", "p99", "p99.9", "p99.99", "max")
PACKAGES = ("nginx", "haproxy", "redis-server", "rabbitmq-server", "postgresql-15", "openjdk-17-jre-headless", "wrk")


def figures(results, choices, before, out):
    parameters, plan = results["parameters"], results["jmeter"]
    lines = [*conditions(choices, before, out), "",
             "### The JMeter plan", "",
             f"`load/run.sh`: {parameters['users']} users, ramp-up {parameters['rampup']} s, {parameters['loops']} loops of a PUT and a "
             f"GET, values of {parameters['valuebytes']} bytes, {parameters['keys']:,} keys, through NGINX. Users do not pause, and each "
             "ends after its last loop. So faster answers mean fewer users at the same time. The ramp-up limits the rate to "
             f"{2 * parameters['users'] * parameters['loops'] / parameters['rampup']:,.0f}/s, whatever the system could do.", "",
             "Latencies are in ms ([CSV](load-tests/jmeter.csv)). "
             f"JMeter counts whole milliseconds. Duration: {results['seconds']:.1f} s.", "", jtl.markdown(plan),
             f"Answers: {results['answers']}. (202: durable in the queue, not applied yet.)", "",
             *(f"- {count} × {reason}" for reason, count in results["reasons"].most_common(20)),
             "![The plan over time](load-tests/jmeter.svg)", "",
             "### The same shape by armazem bench", "",
             f"`armazem bench --connections {parameters['users']} --ramp-up {parameters['rampup']}s --loops "
             f"{2 * parameters['loops']} --pairs`: the same load without JMeter's own use of the cores.", "", *table(results["shape"]), "",
             "![Over time](load-tests/bench-shape.svg)", "",
             "### At a fixed rate", "",
             f"`armazem bench --connections {parameters['users']} --rate R --warm-up 2s --duration 60s --pairs`: latency counts from the "
             "moment when a request was due.", ""]
    for rate in RATES:
        lines += [f"{rate:,} requests/s requested:", "", *table(results[rate]), "", f"![Over time](load-tests/bench-{rate}.svg)", ""]
    lines += beside_wrk(results["pairs"])
    return performance.section("Load test", "load/run.sh --document", "\n".join(lines))


def conditions(choices, before, out):
    packages = ", ".join(f"{name} {number}" for name, number in machine.versions(PACKAGES).items())
    jmeter = (tools.ROOT / "load/pom.xml").read_text().split("<jmeter.version>")[1].split("<")[0]
    busy = [] if before < QUIET else ["", f"The machine was **busy** (load average {before:.1f}), so these figures are pessimistic."]
    return [f"Everything shares the machine: NGINX, {choices.apis} API processes, Redis Cluster (3 + 3), RabbitMQ (3), HAProxy, "
            f"{choices.workers} workers, {choices.sql}, and the load. File system: {machine.describe(out)['File system']}. "
            f"Versions: JMeter {jmeter}, {packages}.", *busy]


def table(result):
    lines = ["| | requests | errors | requests/s | " + " | ".join(PERCENTILES) + " |", "| --- " * (len(PERCENTILES) + 4) + "|"]
    for name, one in [*result["operations"].items(), ("all", result["all"])]:
        cells = [f"{one['requests']:,}", f"{one['errors']:,}", f"{one['requests_per_second']:,.1f}"]
        cells += [f"{one['latency_ms'][column]:,.1f}" for column in PERCENTILES]
        lines.append(f"| {name} | " + " | ".join(cells) + " |")
    if result["never_sent"]:
        lines += ["", f"{result['never_sent']:,} requests were due and never sent, because every connection waited for an answer."]
    answers = ", ".join(f"{status}: {count:,}" for status, count in result["answers"].items())
    return lines + ["", f"Answers: {answers}.", *(f"- {count} × {error}" for error, count in result["errors"].items())]


def beside_wrk(pairs):
    ratios = [ours / theirs for ours, theirs in pairs]
    return ["### armazem bench compared to wrk", "",
            "This shows how much of the machine the load client itself uses. Both read random keys from one server with 64 connections "
            "and one thread, in turn.", "", "| pair | armazem bench | wrk | ratio |", "| --- | --- | --- | --- |",
            *(f"| {number} | {ours:,.0f}/s | {theirs:,.0f}/s | {ours / theirs:.2f} |" for number, (ours, theirs) in enumerate(pairs, 1)),
            "", f"Median ratio: {statistics.median(ratios):.2f}."]


def write(text, out):
    performance.write(text)
    FOLDER.mkdir(exist_ok=True)
    for source, name in FILES.items():
        shutil.copyfile(out / source, FOLDER / name)
