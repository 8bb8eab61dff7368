"""The command line of armazem-cluster."""

from __future__ import annotations

import argparse
import json
import os
import pwd
import signal
import subprocess
import sys
from dataclasses import asdict
from pathlib import Path

from arguments import Parser, path
from cluster import checksums, commands, operator_settings, output, rabbitmq, resp, status
from cluster.__main__ import fail, progress_rows, tell_stopped
from cluster.archive import state as archive_state
from cluster.archive import times
from cluster.archive.options import ARCHIVE
from cluster.cluster import StartFailed, require_ports
from cluster.component import ComponentFailed, program
from cluster.machines import bundles, day_two, password_turns, service
from cluster.machines.hosts import FLOATING_ADDRESS
from cluster.machines.machine import Machine
from cluster.machines.serving import USER
from cluster.machines.settings import DATA, MachineSettings
from cluster.progress import Progress
from cluster.waiting import TimedOut
from first_start import report
from first_start.check import CheckFailed
from first_start.state import FirstStart

DESCRIPTION = "Runs Armazém on three or more machines. docs/cluster/machines.md in the source has the guide."
EXAMPLES = """examples:
  armazem-cluster bundle cluster.toml        once, anywhere: a bundle for each machine in the file
  sudo armazem-cluster start alfa.bundle     on each machine, with its own bundle
  sudo armazem-cluster status                on any machine"""
WAIT_SECONDS = 600


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = Parser(
        prog="armazem-cluster",
        description=DESCRIPTION,
        epilog=EXAMPLES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    actions = parser.add_subparsers(dest="action", required=True, metavar="COMMAND")

    def action(name: str, text: str) -> argparse.ArgumentParser:
        return actions.add_parser(name, help=text, description=text)

    bundle = action("bundle", "make a bundle for each machine in a file")
    bundle.add_argument("file", type=path)
    bundle.add_argument("--out", type=path, metavar="FOLDER", help="default: 'bundles' beside the file")
    bundle.add_argument("--new-passwords", action="store_true", help="the machines change to them once all have theirs")
    start = action("start", "start this machine's part, or give it a new bundle, and wait until it is healthy")
    start.add_argument("bundle", type=path, nargs="?", help="default: the last one")
    restart = action(
        "restart", "restart this machine's API and worker with the installed program, and outdated servers"
    )
    restart.set_defaults(bundle=None)
    action("status", "show all machines; exit code 1 if a component is not healthy, 3 if degraded or unknown")
    stop = action(
        "stop", "stop this machine's part until the next start or boot, or some components until the next start"
    )
    stop.add_argument("components", nargs="*", metavar="component")
    backup = action("backup", "write the data to a new file, and check it")
    backup.add_argument("file", type=path)
    times.add_option(backup, "the data of this time, from the archive")
    restore = action("restore", "replace the data with a backup or a time of the archive; the earlier data is kept")
    restore.add_argument("file", type=path, nargs="?")
    times.add_option(restore, "in place of a file")
    action("enable-checksums", "give this machine's PostgreSQL its data checksums, if an earlier release made it")
    actions.add_parser("service")
    actions.add_parser("compare")
    job = actions.add_parser("job")
    job.add_argument("names", nargs="*")
    job.add_argument("--for-operator", action="store_true")
    job.add_argument("--restart-servers", action="store_true")
    job.add_argument("--enable-checksums", action="store_true")
    for waits in start, restart, job:
        text = "how long to wait for the other machines (default %(default)s)"
        waits.add_argument("--wait", type=int, default=WAIT_SECONDS, metavar="SECONDS", help=text)
    options = parser.parse_args(["status", *arguments[1:]] if arguments[:1] == ["--status"] else arguments)
    if options.action == "restore" and bool(options.file) == bool(options.at):
        restore.error("give either a file or --at")
    return options


def make_bundles(options: argparse.Namespace) -> int:
    out = options.out or options.file.parent / "bundles"
    for host, file in bundles.make(options.file, out, options.new_passwords):
        print(f"  {file}  for {host.address}")
    print("Copy each bundle to its machine, and run there: sudo armazem-cluster start NAME.bundle")
    print(f"Keep {out} safe: it has all passwords, and later bundles need it.")
    return 0


def require_programs(machine: Machine) -> None:
    try:
        pwd.getpwnam(USER)
    except KeyError:
        raise RuntimeError(f"there is no user {USER}; install the Debian package.") from None
    program("haproxy", package="haproxy")
    program("nginx", package="nginx-light")
    if machine.settings.host.has_servers:
        rabbitmq.program_folders()
        for part in *machine.cache.components, *machine.store.components:
            part.command()
    if machine.settings.archive().is_set:
        for name in "pgbackrest", "curl":
            program(name, package=name)
    if machine.settings.floating_address:
        program("keepalived", package="keepalived")


def check_new_settings(machine: Machine) -> None:
    """A new machine checks its archive later, when it knows its cluster."""
    settings, earlier = machine.settings, machine.settings.earlier_values()
    if settings.floating_address not in ("", earlier.get(FLOATING_ADDRESS)):
        machine.address.require_free()
    if (DATA / "pids").exists() and settings.is_complete() and settings.archive().url != earlier.get(ARCHIVE):
        machine.check_archive()
    if settings.brings_new_passwords():
        password_turns.require_fit_for_new(settings)
        Machine.installed(DATA).require_current_servers("armazem-cluster restart.")


def start(options: argparse.Namespace) -> int:
    bundle = bundles.Bundle.read(options.bundle) if options.bundle else MachineSettings.installed(DATA).bundle
    settings = MachineSettings(DATA, bundle)
    settings.require_own_machine()
    machine = Machine(settings)
    require_programs(machine)
    check_new_settings(machine)
    if not (DATA / "pids").exists():
        require_ports(machine.select([]))
    settings.make_directories()
    service.forget_an_earlier_boot()
    with service.turn():
        settings.install()
        settings.ask_for_renewal("program" if options.action == "restart" else "settings")
        settings.hold(set())
        service.ensure_running()
        # The service never restarts servers on its own, because two machines could then do so at the same time.
        also = ["--restart-servers"] * (options.action == "restart")
        code = service.request("--wait", str(options.wait), "--for-operator", *also)
    if code in (0, output.OUTPUT_LOST):
        if settings.host.has_servers and machine.store.own.is_primary():
            archive_state.print_after_start(machine.store.own, settings.choices.values)
        for risk in status.dead_letters(machine) if settings.host.has_servers else []:
            print(risk)
    return code


def run_job(options: argparse.Namespace) -> int:
    machine = Machine.installed(DATA)
    settings, choices = machine.settings, machine.settings.choices
    wanted = set(options.names or machine.components) & machine.components.keys() - settings.held()
    try:
        with machine.locked():
            machine.connect(options.wait, commands.say)
            try:
                with Progress(progress_rows(machine, wanted - {"link"})) as progress:
                    machine.bring_up(wanted, progress)
                    if options.restart_servers:
                        machine.restart_outdated_servers(progress)
            finally:  # A server that has missed a step may need it for its start.
                day_two.continue_password_change(machine)
            if options.enable_checksums:
                checksums.enable(machine, commands.say)
        if not settings.held():
            key = settings.secret(bundles.OWN_KEY)
            report.check_once(FirstStart(DATA), choices.port, choices.redis_port, settings.front, key)
    except StartFailed as failed:
        return explain(failed.failures)
    except (ComponentFailed, CheckFailed, RuntimeError) as failure:
        return explain([failure])
    if options.for_operator:
        front = settings.front
        front.host = settings.floating_address or front.host
        print(f"\n  {settings.host.name} is ready\n    API          {front.url(choices.port)}/store")
        if choices.redis_port:
            print(f"    Redis port   {front.url(choices.redis_port, 'redis')}")
        print(f"    Data, logs   {DATA}")
        for risk in machine.outdated():
            print(risk)
    return 0


def explain(failures: list[Exception]) -> int:
    for failure in failures:
        print(f"\nerror: {failure}", file=sys.stderr)
        if isinstance(failure, ComponentFailed) and failure.log_tail:
            print(report.log_end(str(failure.log), failure.log_tail), file=sys.stderr)
    print(f"\nThe service keeps trying until 'armazem-cluster stop'. Logs are in {DATA}/logs.", file=sys.stderr)
    return 1


def stop(options: argparse.Namespace) -> int:
    machine = Machine.installed(DATA)
    if not options.components:
        service.stop()
        machine.stop(notify=tell_stopped)  # what a killed service has left
        print(f"{machine.settings.host.name} is stopped")
        return 0
    names = {part.name for part in machine.select(options.components)}
    if "link" in names:
        return fail("all other components need the link; stop the whole machine.")
    with service.turn():
        machine.settings.hold(machine.settings.held() | names)
        if names:
            machine.stop(*names, notify=tell_stopped)
    return 0


def on_this_machine(options: argparse.Namespace) -> int:
    if os.geteuid() != 0:
        return fail("this needs root, because each server runs as its own user; use sudo.")
    if options.action in ("start", "restart"):
        return start(options)
    service.forget_an_earlier_boot()
    if options.action == "job":
        return run_job(options)
    if options.action == "stop":
        return stop(options)
    machine = Machine.installed(DATA)
    if options.action == "status":
        return commands.print_status(day_two.Machines(machine))
    if options.action == "enable-checksums":
        day_two.require_servers(machine)
        if not service.answers():
            return fail("this machine is stopped; start it first.")
        with service.turn():
            return service.request("--enable-checksums")
    if options.action == "service":
        service.run()
    elif options.action == "compare":
        print(json.dumps({"risks": [asdict(risk) for risk in machine.outdated()]}))
    elif options.action == "backup" and options.at:
        commands.back_up_from_archive(day_two.Machines(machine), times.parse(options.at), Path(options.file).absolute())
    elif options.at:
        at = times.parse(options.at)
        with service.turn():
            day_two.restore_from_archive(machine, at)
    elif options.action == "backup":
        commands.back_up(day_two.Machines(machine), Path(options.file).absolute())
    else:
        with service.turn():
            day_two.restore(machine, Path(options.file).absolute())
    return 0


def main(arguments: list[str]) -> int:
    options = parse(arguments)
    try:
        if options.action in ("bundle", "start", "restart"):
            operator_settings.refuse_variables("write it under [settings] in the file of the machines")
        return make_bundles(options) if options.action == "bundle" else on_this_machine(options)
    except KeyboardInterrupt:
        print("\ninterrupted: what was started keeps running; 'armazem-cluster stop' ends it", file=sys.stderr)
        return 128 + signal.SIGINT
    except (KeyError, ValueError, OSError, RuntimeError, TimedOut, resp.Refused, subprocess.SubprocessError) as error:
        return fail(error.args[0] if isinstance(error, KeyError) else error)


if __name__ == "__main__":
    output.run(lambda: main(sys.argv[1:]))
