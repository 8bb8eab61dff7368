"""The commands that concern all machines: status, backup and restore."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from cluster import backup, dumps, redundancy, status
from cluster.archive import restoring
from cluster.archive import state as archive_state
from cluster.archive.tool import PastState, Tool
from cluster.machines import floating_address
from cluster.machines.hosts import Host
from cluster.machines.link import why_not
from cluster.machines.machine import Machine
from cluster.machines.peers import FACTS_SECONDS, Facts, ask
from cluster.redundancy import Risk

STATUS_SECONDS = 60


def facts_of(machine: Machine, host: Host) -> Facts | None:
    return machine.facts() if host == machine.settings.host else ask(host, "/facts", FACTS_SECONDS)


def outdated_on(machine: Machine, host: Host) -> list[Risk]:
    if host == machine.settings.host:
        return machine.outdated()
    answer, subject = ask(host, "/configuration", STATUS_SECONDS), f"configuration of {host.name}"
    if isinstance(answer, dict):
        return [Risk(**risk) for risk in answer["risks"]]
    return [Risk("unknown", subject, "its service gives no answer", "Run the status there")]


def print_status(machine: Machine) -> int:
    """Returns the exit code."""
    settings = machine.settings

    def table_of(host: Host) -> list[list[object]] | str:
        if host == settings.host:
            return list(status.table_of(machine.select([])))
        if not machine.link.running():
            return "unknown, because this machine's link is not running"
        return ask(host, "/status", STATUS_SECONDS) or f"cannot reach {why_not(settings, host)}"

    hosts, unwell = settings.bundle.hosts, []
    health: dict[str, bool] = {}
    tables = {}
    with ThreadPoolExecutor(len(hosts)) as pool:
        for host, table in zip(hosts, pool.map(table_of, hosts), strict=True):
            facts = None if isinstance(table, str) else facts_of(machine, host)
            bundle = f", bundle of {facts['bundle_made_at']}" if facts else ""
            print(f"{host.name} ({host.address}){', this machine' * (host == settings.host)}{bundle}")
            if isinstance(table, str):
                print(table)
                health |= {f"api-{host.number}": False, f"worker-{host.number}": False}
            else:
                health |= status.health_in(table)
                tables[host.name] = table
            if isinstance(table, str) or not status.print_table(table):
                unwell.append(host.name)
            print()
        well = [host for host in hosts if host.name not in unwell]
        outdated = [risk for risks in pool.map(partial(outdated_on, machine), well) for risk in risks]
    names = f"; not: {', '.join(unwell)}" * bool(unwell)
    print(f"{len(hosts) - len(unwell)} of {len(hosts)} machines are healthy{names}")
    health["machines"] = not unwell  # Each machine has its own "haproxy", "nginx" and "link".
    others = outdated + floating_address.risks(tables)
    if machine.settings.host.has_servers:
        others += status.dead_letters(machine)
    return redundancy.report(lambda: machine.all_risks(health.get), health, others)


def require_servers(machine: Machine) -> None:
    if not machine.settings.host.has_servers:
        raise ValueError(f"this needs a machine with servers, such as {machine.settings.server(1).name}.")


def back_up(machine: Machine, file: Path) -> None:
    require_servers(machine)
    dumps.require_new(file)
    reached = filter(None, (facts_of(machine, host) for host in machine.settings.bundle.hosts))
    running = {name.partition("-")[0] for facts in reached for name in facts["processes"]}
    if not running:
        raise RuntimeError(f"{backup.NO_WORKER}; start this machine, and stop only its API.")
    if "api" not in running:
        backup.wait_for_empty_queue(partial(backup.queued, machine), print, "armazem-cluster status")
    queued, primary = partial(backup.queued, machine), partial(backup.primary, machine)
    backup.write_backup(queued, primary, backup.nodes_of(machine), file, partial(print, flush=True))


def require_no_processes(machine: Machine) -> None:
    for host in machine.settings.bundle.hosts:
        facts = facts_of(machine, host)
        if facts is None:
            raise RuntimeError(f"a restore needs all machines, and cannot reach {why_not(machine.settings, host)}.")
        if facts["processes"]:
            raise RuntimeError(
                f"{host.name} still runs {' and '.join(facts['processes'])}. No data was changed. "
                "On every machine, first run: armazem-cluster stop api worker"
            )


def archive_of(machine: Machine) -> Tool:
    require_servers(machine)
    return Tool(machine.settings.data, machine.settings.archive())


def back_up_from_archive(machine: Machine, file: Path, at: float | None) -> None:
    restoring.write_backup(archive_of(machine), at, machine.store.primary(), machine.store.own, file)


def restore_from_archive(machine: Machine, at: float | None) -> None:
    tool = archive_of(machine)
    require_no_processes(machine)
    primary = machine.store.require_primary()
    with restoring.past_state(tool, at, primary if machine.settings.is_complete() else None) as past:
        restore(machine, past.file, past)


def restore(machine: Machine, file: Path, past: PastState | None = None) -> None:
    require_servers(machine)
    dumps.check(machine.store.own, file)
    require_no_processes(machine)
    server = machine.store.require_primary()
    if restoring.confirm(server, file, past):
        print(f"Loading {past or file} into a second database …", flush=True)
        backup.fill_staging(server, backup.migration_of(machine, server), file, past)
        require_no_processes(machine)
        start_workers, stop_workers = partial(machine.start, "worker"), partial(machine.stop, "worker")
        with backup.without_processes(partial(backup.ask_broker, machine), start_workers, stop_workers, print, past):
            machine.cache.empty()
            # Machines whose first start is not complete keep setting the database up, which would fail the swap.
            with machine.store.turn():
                backup.swap_in(machine.store.require_primary(), print, past)
    archive_state.print_after_start(machine.store.primary(), machine.settings.choices.values)
    print("Now run on every machine: armazem-cluster start")
