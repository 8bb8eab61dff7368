"""Reads the operator's file of machines. Every error names its line, and nothing is written here."""

from __future__ import annotations

import argparse
import ipaddress
import re
from dataclasses import dataclass
from pathlib import Path

from arguments import host_names
from cluster import operator_settings, settings_file
from cluster.archive import options as archive
from cluster.armazem import binary
from cluster.front import Front
from cluster.machines.hosts import DEFAULT_LINK_PORT, FLOATING_ADDRESS, MACHINES_MAX, SERVERS, Host
from cluster.ports import DEFAULT_BASE, DEFAULT_NGINX, SPAN
from cluster.settings_file import Entry

SECTIONS = ("machines", "api-machines", "settings")
NAME = re.compile(r"[a-z]([a-z0-9-]{0,30}[a-z0-9])?")
DEFAULT_PORTS = {"port": DEFAULT_NGINX, "redis-port": 0, "link-port": DEFAULT_LINK_PORT}
OWN_SETTINGS = (*DEFAULT_PORTS, "hosts", "queue-when", FLOATING_ADDRESS)
# armazem-cluster.service hides these folders, or makes them read-only.
CLOSED_TO_THE_SERVICE = ("/home/", "/root/", "/tmp/", "/var/tmp/", "/usr/", "/etc/", "/boot/")
REFUSED = {
    "without-keys": "a cluster on several machines always has API keys",
    **dict.fromkeys(
        ("api", "apis", "workers"), "each machine runs one API and one worker; add more under [api-machines]"
    ),
    **dict.fromkeys(("sql", "store"), "the store of several machines is always patroni"),
    "peer-key": "the cluster makes its own key",
    "data": "each machine keeps its data in /var/lib/armazem-machine; mount a disk there",
}


@dataclass
class Plan:
    hosts: list[Host]
    ports: dict[str, int]
    host_names: str
    queue_when: str
    values: dict[str, str]  # the operator's settings of the program
    tls: bool  # for clients


def read(file: Path, numbers: dict[str, int]) -> Plan:
    """`numbers` are those that the machines had in the last bundles."""
    entries = settings_file.entries(file)
    for entry in entries:
        if not entry.section:
            raise entry.refused(f"'{entry.name}' is in no section; write [machines] or [settings] above it.")
        if entry.section not in SECTIONS:
            hint = settings_file.suggestion(entry.section, SECTIONS) or f" There are {', '.join(SECTIONS)}."
            raise entry.refused(f"there is no section [{entry.section}].{hint}")
    servers, others, settings = ([one for one in entries if one.section == name and one.name] for name in SECTIONS)
    addresses = checked_addresses(servers + others)
    heading = next((entry for entry in entries if entry.section == "machines"), Entry(file, 1, "", "", ""))
    require_counts(heading, servers, others, numbers)
    numbered = number(servers, range(1, SERVERS + 1), numbers)
    numbered |= number(others, range(SERVERS + 1, MACHINES_MAX + 1), numbers)
    hosts = sorted((Host(name, addresses[name], at) for name, at in numbered.items()), key=lambda host: host.number)
    return with_settings(hosts, {entry.name: entry for entry in settings})


def checked_addresses(machines: list[Entry]) -> dict[str, str]:
    seen: dict[str, Entry] = {}
    for entry in machines:
        if entry.name in (*OWN_SETTINGS, *operator_settings.ACCEPTED):
            raise entry.refused(f"'{entry.name}' is a setting; write [settings] above it.")
        if not NAME.fullmatch(entry.name):
            raise entry.refused(f"'{entry.name}' is no name for a machine: up to 32 letters, digits and hyphens.")
        try:
            address = ipaddress.ip_address(entry.value)
        except ValueError:
            raise entry.refused(
                f'{entry.name} needs an IP address without a port: {entry.name} = "10.0.0.1".'
            ) from None
        if (
            "%" in entry.value
            or address.is_loopback
            or address.is_unspecified
            or address.is_multicast
            or address.is_link_local
        ):
            raise entry.refused(f"other machines cannot reach {entry.name} at {entry.value!r}.")
        for known, other in seen.items():
            if other.name == entry.name:
                raise entry.refused(f"'{entry.name}' is already in line {other.line}.")
            if known == str(address):
                raise entry.refused(
                    f"{entry.name} has the address {address}, as {other.name} has in line {other.line}."
                )
            if ipaddress.ip_address(known).version != address.version:
                raise entry.refused(f"{entry.name} and {other.name} must both have IPv4, or both IPv6.")
        seen[str(address)] = entry
    return {entry.name: address for address, entry in seen.items()}


def require_counts(heading: Entry, servers: list[Entry], others: list[Entry], numbers: dict[str, int]) -> None:
    if len(servers) < SERVERS:
        raise heading.refused(
            f"[machines] has {len(servers)} and needs three, so that a majority is left when one is lost."
        )
    if len(servers) > SERVERS:
        raise servers[SERVERS].refused("[machines] takes three. List further ones under [api-machines].")
    if len(others) > MACHINES_MAX - SERVERS:
        raise others[MACHINES_MAX - SERVERS].refused(f"a cluster has at most {MACHINES_MAX} machines.")
    new = [entry for entry in servers if numbers.get(entry.name, MACHINES_MAX) > SERVERS]
    if numbers and len(new) > 1:
        raise new[1].refused(
            f"{new[0].name} and {new[1].name} are both new. Replace one machine at a time; "
            "for another cluster, choose another folder with --out."
        )


def number(machines: list[Entry], possible: range, before: dict[str, int]) -> dict[str, int]:
    """A machine keeps its number, wherever its line moves. A new one gets the first that is free."""
    kept = {entry.name: before[entry.name] for entry in machines if before.get(entry.name) in possible}
    free = (at for at in possible if at not in kept.values())
    return {entry.name: kept.get(entry.name) or next(free) for entry in machines}


def checked_ports(settings: dict[str, Entry]) -> dict[str, int]:
    ports = dict(DEFAULT_PORTS)
    given = [
        entry for name, entry in settings.items() if name in ports and (name, entry.value) != ("redis-port", "none")
    ]
    for entry in given:
        if not re.fullmatch(r"[0-9]{1,5}", entry.value) or not 1 <= int(entry.value) <= 65535:
            raise entry.refused(f"{entry.name}: '{entry.value}' is no port from 1 to 65535.")
        ports[entry.name] = port = int(entry.value)
        if DEFAULT_BASE <= port < DEFAULT_BASE + SPAN and port != DEFAULT_PORTS[entry.name]:
            raise entry.refused(f"the cluster uses the ports {DEFAULT_BASE} to {DEFAULT_BASE + SPAN - 1} itself.")
    for entry in given:
        if twins := [name for name, port in ports.items() if name != entry.name and port == ports[entry.name]]:
            raise entry.refused(f"{entry.name} and {twins[0]} are both {ports[entry.name]}.")
    return ports


def checked_floating_address(entry: Entry, hosts: list[Host], listen: str | None) -> str:
    try:
        address = ipaddress.ip_address(entry.value)
    except ValueError:
        raise entry.refused(f'{entry.name} needs an IP address without a port or a mask: "10.0.0.50".') from None
    if "%" in entry.value or address.version != ipaddress.ip_address(hosts[0].address).version:
        raise entry.refused(f"{entry.name}: {entry.value} is not in the network of the machines.")
    if owners := [host.name for host in hosts if host.address == str(address)]:
        raise entry.refused(f"{entry.name}: {address} is taken by {owners[0]}; choose a free address.")
    every = "0.0.0.0" if address.version == 4 else "::"
    if listen not in (every, "::"):
        raise entry.refused(f'{entry.name} needs listen = "{every}", so that each machine can serve on it.')
    return str(address)


def check_archive(settings: dict[str, Entry], values: dict[str, str]) -> None:
    try:
        place = archive.place_of(values)
    except ValueError as error:
        raise next(settings[name] for name in archive.NAMES if name in values).refused(str(error)) from None
    if place.is_set and not place.bucket:
        entry = settings[archive.ARCHIVE]
        if not entry.value.startswith("/") or f"{place.path}/".startswith(CLOSED_TO_THE_SERVICE):
            raise entry.refused("archive: name the whole path of a shared directory, such as /mnt/backup/shop.")


def with_settings(hosts: list[Host], settings: dict[str, Entry]) -> Plan:
    # The other ways to start a cluster choose their store in these words.
    settings = {name: one for name, one in settings.items() if name not in ("sql", "store") or one.value != "patroni"}
    for name, entry in settings.items():
        if name in REFUSED or (name, entry.value) == ("keys", "none"):
            raise entry.refused(f"'{name}' would have no effect: {REFUSED.get(name, REFUSED['without-keys'])}.")
        if name not in OWN_SETTINGS and name not in operator_settings.KNOWN:
            hint = settings_file.suggestion(name, [*OWN_SETTINGS, *operator_settings.ACCEPTED])
            raise entry.refused(f"there is no setting '{name}'.{hint}")
    ports = checked_ports(settings)
    given = operator_settings.of_entries(entry for name, entry in settings.items() if name not in OWN_SETTINGS)
    values = operator_settings.in_force(given)
    if values.get("listen") not in (None, "0.0.0.0", "::", "127.0.0.1", "::1"):
        raise settings["listen"].refused("all machines get this address, so it must be 0.0.0.0, :: or loopback.")
    queue_when = settings["queue-when"].value if "queue-when" in settings else "always"
    if queue_when not in ("always", "slow"):
        raise settings["queue-when"].refused("queue-when is always or slow.")
    try:
        names = host_names(settings["hosts"].value) if "hosts" in settings else ""
    except argparse.ArgumentTypeError as error:
        raise settings["hosts"].refused(f"hosts: {error}.") from None
    for group in ("redis-allow-flush",), ("tls-certificate", "tls-key"):
        try:
            Front({name: values[name] for name in group if name in values}).check(ports["redis-port"])
        except ValueError as error:
            raise next(settings[name] for name in group if name in values).refused(str(error)) from None
    for name, value in values.items():
        if complaint := operator_settings.complaint_of_program(binary(), {name: value}):
            raise settings[name].refused(complaint)
    check_archive(settings, values)
    if FLOATING_ADDRESS in settings and settings[FLOATING_ADDRESS].value != "none":
        values[FLOATING_ADDRESS] = checked_floating_address(settings[FLOATING_ADDRESS], hosts, values.get("listen"))
    return Plan(hosts, ports, names, queue_when, values, tls=given.get("tls-certificate") != "none")
