"""The command line behind start.sh --cluster and stop.sh."""
import argparse
import contextlib
import os
import shutil
import signal
import subprocess
import sys

from arguments import Parser, add_spelling, between, host_names, not_empty, or_none, path
from cluster import checksums, cockroach, commands, copies, dumps, operator_settings, output, own_files, passwords, server_path, sessions
from cluster.archive import options as archive_options
from cluster.archive import restoring, times
from cluster.archive import state as archive_state
from cluster.archive.tool import Tool
from cluster.armazem import binary
from cluster.cluster import SQL_STORES, Cluster, StartFailed, require_ports
from cluster.commands import say
from cluster.native import Processes
from cluster.patroni import Etcd
from cluster.ports import DEFAULT_BASE, DEFAULT_NGINX, NODES_MAX, SPAN, PortTaken, ephemeral_low
from cluster.progress import Progress
from cluster.settings import SYSTEM_DATA, Settings, default_data, wanted_values
from cluster.status import dead_letters, outdated, print_redis_port, print_table, print_welcome, table_of
from cluster.waiting import TimedOut
from first_start import report
from first_start.check import CheckFailed
from first_start.state import FirstStart

CHOICES = ("port", "port_base", "apis", "workers", "hosts", "sql", "queue_when", "redis_port")
count, base = between(1, NODES_MAX), between(1024, 64000)


def parse(arguments):
    data = {"type": path, "default": default_data(), "metavar": "DIR",
            "help": "directory for all files (default %(default)s)"}
    parser = Parser(prog="cluster")
    actions = parser.add_subparsers(dest="action", required=True)

    start = actions.add_parser(
        "start", prog="./start.sh --cluster", formatter_class=argparse.RawDescriptionHelpFormatter,
        description="Starts a whole cluster on this machine, in the background, and waits until it is healthy.\n"
                    "It has NGINX, the API processes, Redis Cluster (6), HAProxy, RabbitMQ (3), the workers, and\n"
                    "PostgreSQL (3) with Patroni and etcd.\n"
                    "The first start then checks it with a write, a read, a conditional write, a list and a watch.\n"
                    "A running cluster is repaired, and takes changed settings one process at a time.\n"
                    "Data, ports and passwords of an earlier start are kept.",
        epilog="examples:\n"
               "  ./start.sh --cluster                          on http://127.0.0.1:8000\n"
               "  ./start.sh --cluster --status                 processes, memory and health\n"
               "  ./start.sh --cluster --port 9000 --apis 5\n"
               "  ./start.sh --cluster --only redis,rabbitmq    some tiers, or components by name (redis-3)\n"
               "  ./start.sh --cluster --backup monday.dump     while it runs; --restore monday.dump goes back to it\n"
               "  ./stop.sh                                     stops it; see ./stop.sh --help\n"
               "docs/cluster/cluster.md has the details.")
    start.add_argument("--data", **data)
    start.add_argument("--port", type=base, metavar="N", help=f"port of NGINX (default {DEFAULT_NGINX})")
    start.add_argument("--redis-port", type=or_none(base), metavar="N",
                       help="also speak the Redis protocol, on this port; 'none' (the default) turns it off again")
    start.add_argument("--port-base", type=base, metavar="N",
                       help=f"all other ports are this and up to 999 more (default {DEFAULT_BASE})")
    start.add_argument("--apis", type=count, metavar="N", help="API processes (default 3)")
    start.add_argument("--workers", type=count, metavar="N", help="workers (default 3)")
    start.add_argument("--hosts", type=host_names, metavar="NAMES",
                       help="host names that clients use besides localhost and IP addresses, separated by commas")
    sql = start.add_argument("--sql", choices=list(SQL_STORES),
                             help="the SQL store: PostgreSQL on three nodes (patroni, the default), CockroachDB on three nodes,\n"
                                  "or one PostgreSQL server (single). Chosen at the first start")
    add_spelling(start, sql, "--store")
    start.add_argument("--queue-when", choices=("always", "slow"),
                       help="when writes go through RabbitMQ: always (the default), or only while the SQL store is slow\n"
                            "or unavailable, which needs less CPU time")
    start.add_argument("--only", type=not_empty, metavar="LIST", help="only these tiers or components, separated by commas, with the saved settings")
    start.add_argument("--check-options", action="store_true", help=argparse.SUPPRESS)  # for start.sh, before it builds
    operator_settings.add_options(start)
    times.add_option(start, "go back to this time of the archive, or with --backup only write its state to the file")
    other = start.add_mutually_exclusive_group()
    other.add_argument("--backup", type=path, metavar="FILE", help="write the data of a running cluster to a new file, and check it")
    other.add_argument("--restore", type=path, metavar="FILE",
                       help="check this backup, replace the data with it, and start the cluster. The earlier data is kept")
    other.add_argument("--rolling-restart", action="store_true",
                       help="restart the workers and API processes of a running cluster one by one, with the new program.\n"
                            "Then restart the servers whose configuration has changed")
    other.add_argument("--enable-checksums", action="store_true",
                       help="give PostgreSQL of an earlier release its data checksums, one node at a time")
    other.add_argument("--new-passwords", action="store_true", help=passwords.HELP)
    other.add_argument("--status", action="store_true",
                       help="show the state and start nothing; exit code 1 if a component is not healthy, 3 if all are\n"
                            "but the loss of one more node may stop writes or lose data")

    stop = actions.add_parser(
        "stop", prog="./stop.sh", formatter_class=argparse.RawDescriptionHelpFormatter,
        description="Stops a cluster that ./start.sh --cluster started, or some components of it. It does not\n"
                    "touch other processes. The data stays.",
        epilog="examples:\n  ./stop.sh\n  ./stop.sh api-2 redis       one API process and all of Redis\n"
               "  ./stop.sh --wipe            also removes data, logs and passwords")
    stop.add_argument("components", nargs="*", metavar="component", help="tiers or components by name (default: all)")
    stop.add_argument("--data", **data)
    stop.add_argument("--wipe", action="store_true", help="then remove the data, the logs and the passwords")
    return parser.parse_args(arguments)


def fail(text):
    print(f"error: {text}", file=sys.stderr)
    return 1


def start(options):
    names = options.only.split(",") if options.only else []
    given = operator_settings.given_options(options)
    at = times.of_options(options)
    copies.require_own_processes(options.data)
    choices = {name: getattr(options, name) for name in CHOICES}
    idle = [*given, *(name.replace("_", "-") for name, value in choices.items() if value is not None)]
    if options.at and options.backup:
        return back_up_from_archive(options, given, idle, at)
    if idle and (options.status or options.rolling_restart or options.backup or options.enable_checksums):
        return fail(f"--{idle[0]} would have no effect here; give it to a start without the other option.")
    if not (options.status or options.backup):
        operator_settings.refuse_variables("use an option of ./start.sh --cluster, or its --config FILE")
    if options.status or options.rolling_restart or options.enable_checksums:
        server_path.recall(options.data)
    if options.status:
        cluster = existing(options)
        # With names, it says nothing about the cluster as a whole.
        code = int(not print_table(table_of(cluster.select(names)))) if names else commands.print_status(Processes(cluster))
        print_redis_port(cluster)
        return code
    if options.rolling_restart:
        return restart(options)
    if options.enable_checksums:
        return enable_checksums(options)
    if options.only and (options.backup or options.restore):
        return fail("--backup and --restore concern the whole cluster; leave out --only.")
    if options.new_passwords:
        passwords.require_possible(existing(options).settings.choices.sql, options.only or options.at)
    if options.backup:
        commands.back_up(Processes(existing(options)), options.backup.absolute())
        return 0
    before = Cluster.load(options.data)
    try:
        cluster = before if before and names and not idle else Cluster.make(options.data, **choices, options=given)
        tool = check_start(cluster, before, names, options)
    except (ValueError, OSError, RuntimeError):
        if before and before.runs() and not (idle or options.restore or options.at or options.new_passwords):
            if options.check_options:
                return 0
            repair(before, names)
        raise
    if options.check_options:
        return 0
    if cluster.settings.ports.base + SPAN > ephemeral_low():
        print(f"warning: ports from {ephemeral_low()} on may be in use by outgoing connections; "
              "choose a lower --port-base", file=sys.stderr)
    with restoring.past_state(tool, at, cluster.patroni_primary()) if options.at else contextlib.nullcontext() as past:
        if past:
            dumps.check(Processes(cluster).reader(), past.file)
        return bring_up(cluster, before, names, options, past)


def check_start(cluster: Cluster, before: Cluster | None, names: list[str], options: argparse.Namespace) -> Tool | None:
    """Raises the reason for a refusal, and changes nothing. Returns the archive's tool, if the start needs it."""
    choices, parts = cluster.settings.choices, cluster.select(names)
    own_files.require_own_or_empty(Settings.file_of(options.data))
    cluster.settings.front.require_address()
    if choices.sql == "cockroach":
        cockroach.binary()  # fails if it is missing, before anything is installed or built
    if before is None:  # later, the cluster's own processes may have the ports
        require_ports(parts)
    elif before.settings.ports.base != cluster.settings.ports.base:
        require_no_peers(before)
    kept = before if before and before.settings.choices.sql == choices.sql else None
    if kept:
        cluster.refuse_changes_that_need_a_stop()
        if names and kept.settings.choices != choices and kept.runs():
            raise ValueError("--only cannot give a running cluster new settings; leave it out.")
    if choices.sql != "cockroach":
        ask_running = kept.ask_primary if kept and kept.runs() else None
        sessions.require_room(cluster.store_sessions(), kept.store_sessions() if kept else {}, ask_running)
    if options.restore:
        server = Processes(cluster).reader()
        if not options.check_options:  # PostgreSQL's programs may not be installed yet
            dumps.check(server, options.restore.absolute())
    tool = Processes(cluster).archive() if options.at or cluster.settings.archive().is_set else None
    if options.check_options:
        return tool
    earlier = before.settings.choices.values if before else {}
    is_new = operator_settings.variables_of(choices.values) != operator_settings.variables_of(earlier)
    if choices.values and (is_new or any(part.name.startswith(("api-", "worker-")) for part in parts)):
        if complaint := operator_settings.complaint_of_program(binary(), choices.values):
            raise ValueError(complaint)
    if tool:
        restoring.check_before_start(tool, earlier, bool(options.at))
    return tool


def repair(saved: Cluster, names: list[str]) -> None:
    """An edited file must not block a repair. This starts what is missing, and restarts nothing."""
    try:
        with Progress(progress_rows(saved, {part.name for part in saved.select(names)})) as progress:
            saved.start(*names, notify=progress)
    except StartFailed as failed:
        explain(failed, saved.settings.data)


def require_no_peers(before: Cluster) -> None:
    """The nodes of a store keep each other's ports in their data. Those of a copy would call the original's, and etcd
    never learns new ones."""
    nodes = before.tiers["sql"].components
    with contextlib.suppress(PortTaken):
        require_ports([part for part in nodes if len(nodes) > 1 and not part.running()])
        if not any(isinstance(part, Etcd) and part.has_data() for part in nodes):
            return
    raise RuntimeError(f"the store in {before.settings.data} would call the ports from {before.settings.ports.base} on, "
                       f"so its --port-base cannot change. {copies.STAGING}")


def bring_up(cluster, before, names, options, past):
    wanted = {part.name for part in cluster.select(names)}
    first, whole = FirstStart(cluster.settings.data), wanted == set(cluster.components)
    if before is None:
        first.begin()
    elif before.settings.choices.sql != cluster.settings.choices.sql:
        print(report.store_changed(before.settings.choices.sql, cluster.settings.data), flush=True)
        before.stop()
    if whole:
        first.attempt()
    try:
        if options.restore or past:
            commands.restore(Processes(cluster), past.file if past else options.restore.absolute(), past)
            if first.needs_check():
                first.stores_writes()
        with Progress(progress_rows(cluster, wanted)) as progress:
            cluster.start(*names, notify=progress)
            if whole:
                cluster.apply_settings(progress)
        if whole:
            report.check_once(first, cluster.settings.ports.of("nginx"), cluster.settings.choices.redis_port, cluster.settings.front)
        if options.new_passwords:
            with cluster.locked():
                cluster.require_current_servers("the start with --rolling-restart.")
                passwords.change_all(Processes(cluster))
    except StartFailed as failed:
        explain(failed, options.data)
        return offer_patroni(cluster) if whole else 1
    except CheckFailed as failed:
        explain_check(failed, cluster)
        return offer_patroni(cluster)
    print_welcome(cluster)
    if whole:
        archive_state.print_after_start(cluster.patroni_primary(), cluster.settings.choices.values)
    for risk in outdated(cluster) + (dead_letters(cluster) if whole else []):
        print(risk)
    return 0


def existing(options):
    if cluster := Cluster.load(options.data):
        return cluster
    raise ValueError(f"no cluster was ever started in {options.data}")


def back_up_from_archive(options, given, names, at):
    """It needs no cluster, and remembers no option."""
    if idle := [name for name in names if name not in (archive_options.ARCHIVE, archive_options.CREDENTIALS, "config")]:
        return fail(f"--{idle[0]} would have no effect here; leave it out.")
    commands.back_up_from_archive(Processes(Cluster.make(options.data, options=given)), at, options.backup.absolute())
    return 0


def enable_checksums(options):
    cluster = existing(options)
    if options.only:
        return fail("--enable-checksums concerns all nodes; leave out --only.")
    if options.check_options:
        return 0
    try:
        with cluster.locked():
            checksums.enable(cluster, say)
    except StartFailed as failed:
        return explain(failed, options.data)
    return 0


def explain_check(failed, cluster):
    tiers = {"store": "sql", "queue": "rabbitmq", "cache": "redis"}
    print(f"\nerror: {failed.tiers[0]}: {failed}", file=sys.stderr)
    for part in cluster.select([tiers.get(tier, tier) for tier in failed.tiers]):
        print(report.log_end(str(part.daemon.log), part.daemon.log_tail()), file=sys.stderr)
    print("\nThe cluster keeps running. Remove the cause and run the same command again.", file=sys.stderr)


def offer_patroni(cluster):
    settings, choices = cluster.settings, cluster.settings.choices
    if choices.sql != "patroni":
        saved = {"--port": choices.port, "--port-base": choices.port_base, "--apis": choices.apis, "--workers": choices.workers,
                 "--hosts": choices.hosts or "none", "--queue-when": choices.queue_when or "always",
                 "--redis-port": choices.redis_port or "none"}
        words = [str(word) for pair in saved.items() for word in pair] + operator_settings.as_words(choices.config, choices.options)
        advice = report.Commands(["./start.sh", "--cluster", "--sql", "patroni"], ["./stop.sh"], settings.data, default_data(),
                                 unsaved=[], saved=words)
        print(advice.for_patroni(FirstStart(settings.data).has_failed()), file=sys.stderr)
    return 1


def restart(options):
    cluster = existing(options)
    if options.only:
        return fail("--rolling-restart concerns the whole cluster; leave out --only.")
    choices = cluster.settings.choices
    if wanted_values(choices) != choices.values:
        return fail(f"{choices.config} has changed; first apply it with a start without --rolling-restart.")
    if options.check_options:
        return 0
    rows = {"migrate": ["migrate"], **{tier: [part.name for part in cluster.tiers[tier].components] for tier in ("worker", "api")}}
    rows |= progress_rows(cluster, {part.name for part in cluster.outdated_servers()})
    try:
        with Progress(rows) as progress:
            cluster.restart_rolling(notify=progress)
    except StartFailed as failed:
        return explain(failed, options.data)
    left = outdated(cluster)
    if left and cluster.differences():
        return fail(left[0])
    for risk in left:
        print(risk)
    return 0


def progress_rows(cluster, wanted):
    """{tier: [component, …]} in the order of the start, including `migrate`, which is not a component."""
    rows = {}
    for key, tier in cluster.tiers.items():
        parts = [part.name for part in tier.components if part.name in wanted]
        if parts and key in ("api", "worker"):
            rows.setdefault("migrate", ["migrate"])
        if parts:
            rows[tier.name] = parts
    return rows


def explain(failed, data):
    """The component that failed, the end of its log, and what to do."""
    for failure in failed.failures:
        print(f"\nerror: {failure}", file=sys.stderr)
        if getattr(failure, "log_tail", None):
            print(report.log_end(str(failure.log), failure.log_tail), file=sys.stderr)
    print("\nWhat did start keeps running. Mend the cause and run the same command again: it goes on from here.\n"
          f"Logs are in {data}/logs. ./stop.sh ends everything.",
          file=sys.stderr)
    return 1


def tell_stopped(name, state, _detail=""):
    if state == "stopped":
        sys.stdout.write(f"  {name}: {state}\n")  # one write, because several threads print
        sys.stdout.flush()


def stop(options):
    if options.wipe and options.components:
        return fail("--wipe removes everything, so it can't go with single components")
    cluster = Cluster.load(options.data)
    if cluster is None:
        print(f"no cluster was ever started in {options.data}")
        if os.geteuid() != 0 and SYSTEM_DATA.exists():
            print(f"Root has one in {SYSTEM_DATA}. To stop that: sudo ./stop.sh --data {SYSTEM_DATA}")
        return 0
    if options.wipe:
        own_files.allow_cancel(f"Removing the cluster in {options.data}, with all its data.")
    try:
        copies.require_own_processes(options.data)
        cluster.stop(*options.components, notify=tell_stopped)
    except copies.RunsElsewhere as elsewhere:
        print(elsewhere.fact)
        if options.wipe:
            shutil.rmtree(options.data / "pids")
    if options.wipe:
        print(cluster.wipe())
    return 0


def main(arguments):
    options = parse(arguments)
    try:
        return {"start": start, "stop": stop}[options.action](options)
    except KeyboardInterrupt:
        print("\ninterrupted: what was started keeps running; ./stop.sh ends it", file=sys.stderr)
        sys.stdout.flush()
        os._exit(128 + signal.SIGINT)  # threads may still wait for a server, but need no cleanup
    except PortTaken as taken:
        flags = "--port, --port-base and --redis-port" if "--redis-port" in str(taken) else "--port and --port-base"
        return fail(f"{taken}; stop what uses it, or choose other ports with {flags}.")
    except (KeyError, ValueError, OSError, RuntimeError, TimedOut, subprocess.SubprocessError) as error:
        return fail(error.args[0] if isinstance(error, KeyError) else error)


if __name__ == "__main__":
    output.run(lambda: main(sys.argv[1:]))
