"""The command line behind start.sh --docker and stop.sh --docker."""
from __future__ import annotations

import argparse
import contextlib
import shlex
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from arguments import Parser, add_spelling, between, host_names, one_server_as, or_none, path
from cluster import commands, copies, dumps, operator_settings, output, own_files, passwords, sessions
from cluster.archive import options as archive_options
from cluster.archive import restoring, times
from cluster.archive import state as archive_state
from cluster.progress import Progress
from cluster.settings import changed, write_private
from cluster.status import print_conditions
from cluster.waiting import TimedOut
from containers import archive, compose, diagnosis, images, needs, outdated, render, renewal, store, tools
from containers.layout import ETCD, ONE_SHOTS, RABBITMQ, REDIS, STORES, Deployment, default_data, free_net
from containers.starting import bring_up, rows
from containers.system import Containers
from first_start import report
from first_start.check import CheckFailed
from first_start.state import FirstStart

count, port = between(1, 24), between(1, 65535)


def parse(arguments):
    parser = Parser(prog="containers")
    actions = parser.add_subparsers(dest="action", required=True)
    data = {"type": path, "default": default_data(), "metavar": "DIR", "help": "directory for all files (default %(default)s)"}
    start = actions.add_parser(
        "start", prog="./start.sh --docker", formatter_class=argparse.RawDescriptionHelpFormatter,
        description="Starts the whole system in containers and waits until all of it is healthy: NGINX, API, workers,\n"
                    "Redis Cluster (6), RabbitMQ (3), HAProxy, and PostgreSQL (3 or 1) or CockroachDB (3).\n"
                    "The first start then checks it with a write, a read, a conditional write, a list and a watch.",
        epilog="examples:\n"
               "  ./start.sh --docker                       on http://127.0.0.1:8000\n"
               "  ./start.sh --docker --store cockroach     CockroachDB instead of PostgreSQL\n"
               "  ./start.sh --docker --api 5 --workers 5   scales a running system\n"
               "  ./start.sh --docker --status              health, and whether the next failure is survived\n"
               "  ./start.sh --docker --backup monday.dump  while it runs; --restore monday.dump goes back to it\n"
               "  ./stop.sh --docker                        stops it; --wipe also deletes the data\n"
               "docs/cluster/containers.md has the details.")
    start.add_argument("--data", **data)
    start.add_argument("--store", choices=sorted(STORES), type=one_server_as("postgres"),
                       help="the SQL store: PostgreSQL on three nodes (patroni, the default), one PostgreSQL server\n"
                            "(postgres, or single), or CockroachDB on three nodes (not tested). Chosen at the first start")
    apis = start.add_argument("--api", dest="apis", type=count, metavar="N", help="API containers (default 3)")
    add_spelling(start, apis, "--apis")
    start.add_argument("--workers", type=count, metavar="N", help="worker containers (default 3)")
    start.add_argument("--port", type=port, metavar="N", help="port of the API (default 8000)")
    start.add_argument("--redis-port", type=or_none(port), metavar="N",
                       help="also speak the Redis protocol, on this port; 'none' (the default) turns it off again")
    start.add_argument("--hosts", type=host_names, metavar="NAMES",
                       help="host names that clients use besides localhost and IP addresses, separated by commas")
    start.add_argument("--rabbitmq-console", type=port, metavar="N", help="port of RabbitMQ's console (default 15672)")
    start.add_argument("--cockroach-console", type=port, metavar="N", help="port of CockroachDB's console (default 8080)")
    start.add_argument("--images", metavar="FILE", help="other images than those of deploy/images.env")
    start.add_argument("--image", metavar="NAME", help="an existing image of Armazém (default: build one)")
    operator_settings.add_options(start)
    times.add_option(start, "go back to this time of the archive, or with --backup only write its state to the file")
    other = start.add_mutually_exclusive_group()
    other.add_argument("--backup", type=path, metavar="FILE", help="write the data of a running system to a new file, and check it")
    other.add_argument("--restore", type=path, metavar="FILE",
                       help="check this backup, replace the data with it, and start the system. The earlier data is kept")
    other.add_argument("--new-passwords", action="store_true", default=None, help=passwords.HELP)
    other.add_argument("--status", action="store_true",
                       help="show the state and start nothing; exit code 1 if a container is not healthy, 3 if all are\n"
                            "but the loss of one more node may stop writes or lose data")
    stop = actions.add_parser("stop", prog="./stop.sh --docker", description="Stops the containers; their data stays.")
    stop.add_argument("--data", **data)
    stop.add_argument("--wipe", action="store_true", help="also remove the data, the secrets and the images that were built")
    return parser.parse_args(arguments)


def published(choices):
    """{option: port} of the published ports."""
    ports = {"--port": choices.port, "--rabbitmq-console": choices.rabbitmq_console}
    if choices.store == "cockroach":
        ports["--cockroach-console"] = choices.cockroach_console
    if choices.redis_port:
        ports["--redis-port"] = choices.redis_port
    return ports


def check_ports(deployment, containers):
    ours = {number for one in containers if one["state"] in ("running", "restarting", "paused") for number in one["ports"]}
    options = {}
    for option, number in published(deployment.choices).items():
        if options.setdefault(number, option) != option:
            raise compose.Unusable(f"{options[number]} and {option} are both {number}; give one of them another port.")
        if number in ours:
            continue
        address = deployment.front.listen if option in ("--port", "--redis-port") else "127.0.0.1"
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind((address, number))
            except OSError as error:
                raise compose.Unusable(f"port {number} cannot be used ({error.strerror}); choose another one with {option} N.") from None


@contextlib.contextmanager
def repairing_at_refusal(before: Deployment | None, options: argparse.Namespace) -> Iterator[None]:
    """The block checks the operator's files. An edited one must not keep a dead container from its start."""
    try:
        yield
    except (ValueError, compose.Unusable):
        if before and not before.is_new() and set(given_names(options)) <= {"image"} and not options.at:
            composer = compose.Compose(before.variables())
            if renewal.is_running(composer.containers()):
                start_all(before, composer)
        raise


def sessions_of(deployment: Deployment) -> sessions.Sessions:
    counts = {"api": deployment.choices.apis, "worker": deployment.choices.workers}
    threads = {f"{kind}-{at}": render.THREADS for kind, count in counts.items() for at in range(count)}
    return sessions.of_processes(deployment.choices.values, threads, render.THREADS, has_stand_in=True)


def check_changes(before, deployment, containers):
    is_kept = before and before.choices.store == deployment.choices.store
    runs = is_kept and renewal.is_running(containers)
    if deployment.choices.store != "cockroach":
        sessions.require_room(sessions_of(deployment), sessions_of(before) if is_kept else {}, store.Store(before).sql if runs else None)
    if runs and (options := changed(before.fixed_while_running(), deployment.fixed_while_running())):
        raise compose.Unusable(f"to change {options[0]}, stop the system first; the data stays: "
                               f"./stop.sh --docker --data {shlex.quote(str(deployment.data))}")


def check_brokers(deployment, containers):
    disks = deployment.broker_disks()
    disks.require_majority(f"./stop.sh --docker --data {shlex.quote(str(deployment.data))}")
    if not any(one["service"] in RABBITMQ and one["state"] in ("running", "paused") for one in containers):
        disks.do_not_wait_for_the_lost()


def start_all(deployment, composer):
    wanted = rows(deployment)
    with Progress(wanted) as progress:
        bring_up(deployment, composer, [part for parts in wanted.values() for part in parts], [], progress)


def check(deployment, composer):
    try:
        report.check_once(FirstStart(deployment.data), deployment.choices.port, deployment.choices.redis_port, deployment.front)
    except CheckFailed as failed:
        servers = [service for service in STORES[deployment.choices.store] if service not in ONE_SHOTS and service not in ETCD]
        services = {"store": servers, "queue": RABBITMQ, "cache": REDIS}
        containers = sorted(composer.containers(), key=lambda one: one["name"])
        found = [one for tier in failed.tiers for one in containers if one["service"] in services.get(tier, [tier])]
        raise diagnosis.StartFailed(f"{failed.tiers[0]}: {failed}", found) from None


def explain(failed, deployment, options):
    """The part that failed, the end of its log, and what to do."""
    choices = deployment.choices
    lines = [f"\nerror: {failed}"]
    lines += [report.log_end(f"'docker logs {one['name']}'", compose.log_tail(one)) for one in failed.containers]
    lines.append("\nContainers that have started keep running. Remove the cause and run the same command again.")
    if choices.store != "patroni":
        saved = {**published(choices), "--api": choices.apis, "--workers": choices.workers, "--hosts": choices.hosts or "none",
                 "--images": choices.images}
        advice = report.Commands(["./start.sh", "--docker", "--store", "patroni"], ["./stop.sh", "--docker"], deployment.data,
                                 default_data(), unsaved=["--image", options.image] if options.image else [],
                                 saved=[str(word) for pair in saved.items() for word in pair]
                                 + operator_settings.as_words(choices.config, choices.options))
        lines.append(advice.for_patroni(deployment.may_change_store()))
    print(*lines, sep="\n", file=sys.stderr)
    return 1


def welcome(deployment):
    choices, secrets = deployment.choices, deployment.data / "secrets"
    front = deployment.front
    base, curl = front.url(choices.port), "curl" + ' -H "Authorization: Bearer $ARMAZEM_API_KEY"' * front.has_keys
    lines = [("API", f"{base}/store", ""), ("Swagger UI", f"{base}/swagger-ui/index.html", ""), ("Console", f"{base}/", ""),
             ("RabbitMQ", f"http://127.0.0.1:{choices.rabbitmq_console}", f"user operator, password: cat {secrets}/rabbitmq-operator")]
    if choices.store == "cockroach":
        lines.append(("CockroachDB", f"https://127.0.0.1:{choices.cockroach_console}", f"user operator, password: cat {secrets}/cockroach-operator"))
    if choices.redis_port:
        lines.append(("Redis port", front.url(choices.redis_port, "redis"), f"try: {front.redis_example(choices.redis_port)}"))
    print(f"\n  Armazém in containers, {choices.apis} APIs and {choices.workers} workers")
    for name, url, note in lines:
        print(f"    {name:<12} {url}" + (f"\n{'':<17}{note}" if note else ""))
    print_conditions(choices.store)
    option = "" if deployment.data == default_data() else f" --data {deployment.data}"
    print(f"\n  Try it:\n    {curl} -X PUT {base}/store -H 'Content-Type: application/json' -d '{{\"key\":\"hello\",\"value\":\"world\"}}'\n"
          f"    {curl} {base}/store/hello\n\n  ./stop.sh --docker{option} ends it; the data stays in {deployment.data}.")


def take_down(deployment):
    tools.remove_connected(deployment)
    compose.Compose(deployment.variables()).run("down", "--remove-orphans", "--timeout", "60")


def given_names(options):
    return [name for name, value in vars(options).items() if value is not None and name not in ("action", "data", "backup", "status", "at")]


def existing(options):
    """The deployment, for an action that starts nothing."""
    if given := given_names(options):
        name = "api" if given[0] == "apis" else given[0].replace("_", "-")
        raise compose.Unusable(f"--{name} would have no effect here; leave it out.")
    deployment = Deployment.load(options.data)
    if deployment is None or deployment.is_new():
        raise compose.Unusable(f"nothing was ever started in {options.data}; run ./start.sh --docker first, or name another --data.")
    compose.engine()
    return deployment


def start(options):
    at = times.of_options(options)
    if options.status:
        return commands.print_status(Containers(existing(options)))
    if options.backup:
        system, file = Containers(existing(options)), options.backup.absolute()
        if options.at:
            commands.back_up_from_archive(system, at, file)
        else:
            commands.back_up(system, file)
        return 0
    own_files.require_own_or_empty(Deployment.file_of(options.data))
    cpus, memory_bytes = compose.engine()
    before = Deployment.load(options.data)
    operator_settings.refuse_variables("use an option of ./start.sh --docker, or its --config FILE", before and before.variables())
    with repairing_at_refusal(before, options):
        deployment = Deployment.make(options.data, operator_settings.given_options(options), store=options.store, apis=options.apis, workers=options.workers, port=options.port, hosts=options.hosts,
                                     rabbitmq_console=options.rabbitmq_console, cockroach_console=options.cockroach_console, redis_port=options.redis_port,
                                     images=options.images and str(Path(options.images).absolute()))
        deployment.front.require_address()
    if options.new_passwords:
        if deployment.is_new():
            raise compose.Unusable(f"nothing was ever started in {options.data}; leave out --new-passwords.")
        passwords.require_possible(deployment.choices.store, options.at)
    if options.restore:
        store.require_postgres(deployment)
    if shortage := needs.shortage(cpus, memory_bytes, deployment.choices.store):
        if deployment.is_new():
            raise compose.Unusable(shortage)
        print(f"warning: {shortage}", file=sys.stderr)  # the need is an estimate, and this system has run before
    if not deployment.choices.net:
        deployment.choices.net = free_net()
    composer = compose.Compose(deployment.variables())
    containers = composer.containers()
    with repairing_at_refusal(before, options):
        check_ports(deployment, containers)
        check_changes(before, deployment, containers)
    check_brokers(deployment, containers)
    if deployment.is_new():
        print_conditions(deployment.choices.store)
    if options.at or archive_options.is_set(deployment.choices.values):
        tool = archive.Tool(deployment)
        images.build_store_image(deployment, renews=not renewal.is_running(containers))
        restoring.check_before_start(tool, before.choices.values if before else {}, bool(options.at))
    with restoring.past_state(tool, at, archive.running_store(deployment)) if options.at else contextlib.nullcontext() as past:
        return start_checked(deployment, before, composer, options, past)


def start_checked(deployment, before, composer, options, past):
    dump = past.file if past else options.restore and options.restore.absolute()
    if before and not before.is_new() and before.choices.store != deployment.choices.store:
        print(report.store_changed(before.choices.store, deployment.data), flush=True)
        take_down(before)
    is_stopped = not renewal.is_running(composer.containers())
    if is_stopped:
        deployment.save()
    first = FirstStart(deployment.data)
    if deployment.is_new():
        first.begin()
    first.attempt()
    try:
        images.get_images(deployment, renews=is_stopped)
        if is_stopped:
            images.require_fitting_engine(deployment)
        images.build_store_image(deployment, renews=is_stopped)
        if dump:
            dumps.check(store.Store(deployment), dump)
        images.build_server_image(deployment, options.image)
        with repairing_at_refusal(before, options):
            renewal.check_settings(deployment)
        deployment.save()
        outdated.note(deployment, composer.containers())
        renewal.remove_ended(composer)
        render.render(deployment)
        write_private(deployment.data / "compose.env", "".join(f"{name}={shlex.quote(value)}\n" for name, value in sorted(deployment.variables().items())))
        if dump:
            commands.restore(Containers(deployment), dump, past)
        start_all(deployment, composer)
        render.render_brokers(deployment)
        renewal.apply(deployment, composer)
        check(deployment, composer)
        if options.new_passwords:
            with (system := Containers(deployment)).locked():
                passwords.change_all(system)
    except diagnosis.StartFailed as failed:
        return explain(failed, deployment, options)
    welcome(deployment)
    archive_state.print_after_start(archive.running_store(deployment), deployment.choices.values)
    for risk in Containers(deployment).lasting_risks():
        print(risk)
    return 0


def stop(options):
    deployment = Deployment.load(options.data)
    if deployment is None:
        print(f"nothing was ever started in {options.data}")
        return 0
    compose.engine()
    if options.wipe:
        own_files.allow_cancel(f"Removing the system in {options.data}, with all its data.")
    built = list(map(deployment.variables().get, ("ARMAZEM_IMAGE", "PATRONI_IMAGE")))
    try:
        compose.Compose(deployment.variables()).containers()
    except copies.RunsElsewhere as elsewhere:
        print(elsewhere.fact)
        built = []
    else:
        archive.send_last_writes(deployment)
        take_down(deployment)
    if options.wipe:
        print(own_files.remove(deployment.data))
        for image in filter(compose.has_image, built):
            subprocess.run(["docker", "image", "rm", image], check=True, stdout=subprocess.DEVNULL, timeout=120)
            print(f"removed the image {image}")
    return 0


def main(arguments):
    options = parse(arguments)
    try:
        return {"start": start, "stop": stop}[options.action](options)
    except KeyboardInterrupt:
        print("\ninterrupted: what was started keeps running; ./stop.sh --docker ends it", file=sys.stderr)
        return 130
    except (compose.Unusable, diagnosis.StartFailed, TimedOut, RuntimeError, ValueError, KeyError, OSError,
            subprocess.SubprocessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    output.run(lambda: main(sys.argv[1:]))
