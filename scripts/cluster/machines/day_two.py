"""All machines together, as a commands.System."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from cluster import commands, dumps, passwords, status
from cluster.archive import restoring
from cluster.archive import state as archive_state
from cluster.archive.tool import PastState, Tool
from cluster.backup import StillServing
from cluster.dumps import Server
from cluster.machines import floating_address, password_turns
from cluster.machines.hosts import Host
from cluster.machines.link import why_not
from cluster.machines.machine import Machine
from cluster.machines.peers import FACTS_SECONDS, Facts, ask
from cluster.native import Processes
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


def require_servers(machine: Machine) -> None:
    if not machine.settings.host.has_servers:
        raise ValueError(f"this needs a machine with servers, such as {machine.settings.server(1).name}.")


def print_tables(machine: Machine) -> tuple[dict[str, bool], dict[str, Any], list[Host]]:
    """Returns the health of each component, the table of each machine that has answered, and the healthy machines."""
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
    names = f"; not: {', '.join(unwell)}" * bool(unwell)
    print(f"{len(hosts) - len(unwell)} of {len(hosts)} machines are healthy{names}")
    health["machines"] = not unwell  # Each machine has its own "haproxy", "nginx" and "link".
    return health, tables, [host for host in hosts if host.name not in unwell]


class Machines(Processes):
    status_command = "armazem-cluster status"
    workers_remedy = "start this machine, and stop only its API"

    def __init__(self, machine: Machine) -> None:
        super().__init__(machine)
        self.machine = machine
        # The status asks each machine only once, in `print_health`.
        self.tables: dict[str, Any] = {}
        self.well: list[Host] = []

    def print_health(self) -> Mapping[str, bool]:
        health, self.tables, self.well = print_tables(self.machine)
        return health

    def lasting_risks(self) -> list[Risk]:
        with ThreadPoolExecutor() as pool:
            outdated = [risk for risks in pool.map(partial(outdated_on, self.machine), self.well) for risk in risks]
        of_queue = status.dead_letters(self.machine) if self.machine.settings.host.has_servers else []
        return outdated + floating_address.risks(self.tables) + of_queue

    def reader(self) -> Server:
        require_servers(self.machine)
        return self.machine.store.own

    def archive(self) -> Tool:
        require_servers(self.machine)
        return super().archive()

    def running(self) -> set[str]:
        reached = filter(None, (facts_of(self.machine, host) for host in self.machine.settings.bundle.hosts))
        return {name.partition("-")[0] for facts in reached for name in facts["processes"]}

    @contextlib.contextmanager
    def restoring(self, with_queue: bool) -> Iterator[None]:
        """The caller has the turn of the machine's service, which keeps the servers running."""
        self.stop_apis()
        yield

    def stop_apis(self) -> None:
        """No machine can stop the processes of another one."""
        settings = self.machine.settings
        for host in settings.bundle.hosts:
            facts = facts_of(self.machine, host)
            if facts is None:
                raise StillServing(f"a restore needs all machines, and cannot reach {why_not(settings, host)}.")
            if facts["processes"]:
                raise StillServing(
                    f"{host.name} still runs {' and '.join(facts['processes'])}. No data was changed. "
                    "On every machine, first run: armazem-cluster stop api worker"
                )

    def restart_outdated_processes(self) -> None:
        if self.machine.settings.host.has_servers:
            self.machine.migrate.write_settings()
        self.machine.renew(lambda *_: None, new_program=False)

    def start_workers(self) -> None:
        self.machine.start("worker")

    @contextlib.contextmanager
    def swapping(self) -> Iterator[None]:
        self.machine.cache.empty()
        # Machines whose first start is not complete keep setting the database up, which would fail the swap.
        with self.machine.store.turn():
            yield


def continue_password_change(machine: Machine) -> None:
    while turn := password_turns.turn_of(machine.settings):
        passwords.take_step(Machines(machine), turn.change, turn.changes_users)


def restore_from_archive(machine: Machine, at: float | None) -> None:
    system = Machines(machine)
    tool = system.archive()
    system.stop_apis()
    primary = machine.store.require_primary()
    with restoring.past_state(tool, at, primary if machine.settings.is_complete() else None) as past:
        restore(machine, past.file, past)


def restore(machine: Machine, file: Path, past: PastState | None = None) -> None:
    system = Machines(machine)
    dumps.check(system.reader(), file)
    commands.restore(system, file, past)
    archive_state.print_after_start(machine.store.primary(), machine.settings.choices.values)
    print("Now run on every machine: armazem-cluster start")
