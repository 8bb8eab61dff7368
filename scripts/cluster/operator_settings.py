"""Which settings of `armazem` the operator of a cluster may choose, and who gets them.

A setting either has its effect or is refused. A test compares the lists with the program.
"""

from __future__ import annotations

import argparse
import ipaddress
import os
import re
import subprocess
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from arguments import not_empty
from cluster import settings_file
from cluster.archive import options as archive
from cluster.settings_file import Entry

Values = dict[str, str]
PASSWORD_FILE = "redis-password-file"
CHANGELOG_HINT = "If an earlier release had it, CHANGELOG.md says what to use now."

# NGINX and HAProxy apply them. The APIs also count the connections of each Redis client's address.
OF_FRONT = ("listen", "tls-certificate", "tls-key", "without-keys", "connections-per-address")
# `armazem deadletters` reads the same file. By the retention it tells which writes need new versions.
OF_MIGRATE = ("queue-partitions", "retention")
OF_BOTH = (
    *OF_MIGRATE,
    *"cache-ttl cache-timeout store-connections threads store-timeout purge-interval".split(),
    *"redis-store-timeout max-connections clock-trusted-after log-level log-format".split(),
)
OF_WORKERS = (*OF_BOTH, "lanes")
OF_APIS = (
    *OF_BOTH,
    *"keys peer-key value-max redis-allow-flush slow-log cors-origins rate-per-address rate-per-key".split(),
    *"bad-keys-per-minute queue-in-flight queue-wait confirm-timeout session-wait script-time".split(),
    "script-time-between-commands",
    "failover-wait",
    "memory-budget",
    *"watch-heartbeat connections-per-address store-confirm-reads page-size".split(),
    "redis-pop-at-most-once",
    "length-metrics",
    PASSWORD_FILE,
)
ACCEPTED = {*OF_FRONT, *OF_APIS, *OF_WORKERS, *archive.NAMES}
OWN_OPTIONS = ("port", "redis-port", "hosts", "queue-when", "data")
WITHOUT_EFFECT = {
    name: reason
    for names, reason in (
        ("store cache queue socket admin-listen peers balancer-stats drain grace", "the cluster sets it itself"),
        ("patroni etcd queue-management queue-management-user", "the cluster sets it itself"),
        (
            "block-cache write-buffer store-reserve key-filter check-key-filter commit-pipeline",
            "only the embedded store has it",
        ),
        ("archive-every restore-if-empty", "only the embedded store has it"),
        ("maxmemory maxmemory-policy evict-existing sync", "only the embedded store has it"),
        ("header-timeout body-timeout idle-timeout send-timeout", "NGINX has the connections of the clients"),
        ("trusted-proxies", "NGINX has the connections of the clients"),
        ("redis-socket", "HAProxy has the connections of the clients; use redis-port"),
        ("test-clock-offset", "it is for tests of one process"),
    )
    for name in names.split()
}
KNOWN = {*ACCEPTED, *OWN_OPTIONS, *WITHOUT_EFFECT}
FILES = ("keys", PASSWORD_FILE, "tls-certificate", "tls-key", archive.CREDENTIALS)
FLAGS = (
    "without-keys",
    "redis-allow-flush",
    "redis-pop-at-most-once",
)
OPTIONS = ("listen", "keys", PASSWORD_FILE, "without-keys", "tls-certificate", "tls-key", "value-max", *archive.NAMES)

UNITS = {"": 1, "b": 1, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "kb": 10**3, "mb": 10**6, "gb": 10**9}
VALUE_BYTES_MAX = 64 << 20
CONNECTIONS_PER_ADDRESS_MAX = 65535  # NGINX accepts no more.


def value_bytes(values: Mapping[str, str]) -> int:
    """Returns the most that a value can have. Without the setting, an API with little memory allows less."""
    text = values.get("value-max", "auto")
    if text == "auto":
        return VALUE_BYTES_MAX
    size = re.fullmatch(r"([0-9]+) ?([a-z]*)", text.lower())
    if not size or size[2] not in UNITS or not 0 < int(size[1]) * UNITS[size[2]] <= VALUE_BYTES_MAX:
        raise ValueError(f"value-max: '{text}' is not a size of up to 64MiB; write for example 4MiB.")
    return int(size[1]) * UNITS[size[2]]


def connections_per_address(values: Mapping[str, str]) -> int:
    """0 stands for the default of each proxy."""
    text = values.get("connections-per-address", "0")
    if not re.fullmatch(r"[0-9]{1,5}", text) or int(text) > CONNECTIONS_PER_ADDRESS_MAX:
        raise ValueError(f"connections-per-address: '{text}' is not a number from 0 to {CONNECTIONS_PER_ADDRESS_MAX}.")
    return int(text)


def password_in(file: Path) -> str:
    password = settings_file.text_of(file).rstrip("\r\n")
    if not password.strip() or re.search(r"[\x00-\x1f\x7f]", password):
        raise ValueError(f"{PASSWORD_FILE}: {file} must have one line, with a password that is not empty.")
    return password


def checked(name: str, value: str, folder: Path) -> str:
    """Paths start at `folder`."""
    if name in WITHOUT_EFFECT:
        raise ValueError(f"'{name}' would have no effect in a cluster: {WITHOUT_EFFECT[name]}.")
    if name in OWN_OPTIONS:
        raise ValueError(f"'{name}' would have no effect here; the start has its own options (--help).")
    if name not in ACCEPTED:
        hint = f"{settings_file.suggestion(name, [*ACCEPTED, *OWN_OPTIONS])} {CHANGELOG_HINT}"
        raise ValueError(f"there is no setting '{name}'.{hint}")
    if value == "auto" and name in (*FLAGS, "connections-per-address", archive.KEEP):
        return "none"
    if name in FLAGS and value not in ("true", "false"):
        raise ValueError(f"{name}: '{value}' is neither true nor false.")
    if name == archive.ARCHIVE:
        return archive.checked_url(value, folder)
    if value == "none" or (name in FLAGS and value == "false"):
        return "none"
    if name == archive.KEEP:
        archive.keep_seconds(value)
    if name == "value-max":
        value_bytes({name: value})
    if name == "connections-per-address":
        connections_per_address({name: value})
    if name == "listen":
        try:
            return str(ipaddress.ip_address(value))
        except ValueError:
            raise ValueError(f"listen: '{value}' is not an IP address.") from None
    if name in FILES:
        file = (folder / value).absolute()
        if not file.is_file() or not os.access(file, os.R_OK):
            raise ValueError(f"{name}: {file} is no file that this user can read.")
        if name == PASSWORD_FILE:
            password_in(file)
        return str(file)
    return value


def of_entries(entries: Iterable[Entry]) -> Values:
    values = {}
    for entry in entries:
        try:
            values[entry.name] = checked(entry.name, entry.value, entry.file.parent)
        except ValueError as error:
            raise entry.refused(str(error)) from None
    return values


def in_force(values: Values) -> Values:
    return {name: value for name, value in values.items() if value != "none"}


def migrated(remembered: Mapping[str, str], *others: str) -> Values:
    """Returns the settings that an earlier release has saved, without those that this one no longer has.

    `others` are further names that the caller saves among them.
    """
    values = {name: value for name, value in remembered.items() if name in (*KNOWN, *others)}
    if values.get("memory-budget") == "fit":
        del values["memory-budget"]
    return values


def chosen(config: str, options: Values) -> Values:
    """Options have priority over the file, which is read at each start."""
    entries = settings_file.entries(Path(config)) if config else []
    if entries and entries[-1].section:
        raise next(entry for entry in entries if entry.section).refused("this file has no sections.")
    of_options = {name: checked(name, value, Path.cwd()) for name, value in options.items()}
    return in_force(of_entries(entries) | of_options)


def update(saved_config: str, saved: Values, given: Mapping[str, str]) -> tuple[str, Values]:
    """The file and the options to remember. `given` is from `given_options`."""
    options = {**saved}
    if "listen" in given or "keys" in given or PASSWORD_FILE in given:
        options.pop("without-keys", None)  # It must be said again for another address.
    options |= {name: checked(name, value, Path.cwd()) for name, value in given.items() if name != "config"}
    config = given.get("config", saved_config or "none")
    return ("", in_force(options)) if config == "none" else (str(Path(config).absolute()), options)


def add_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group("settings of the service", "They are remembered; the value 'none' removes one.")
    for option, kind, text in (
        ("--listen", "ADDRESS", "IP address for clients (default 127.0.0.1); others need --keys or --without-keys"),
        ("--keys", "FILE", "API keys, from 'armazem keys create'; requests without a key are refused"),
        ("--redis-password-file", "FILE", "a password of your own, which counts as a key with all permissions"),
        ("--tls-certificate", "FILE", "clients need TLS, also on the Redis port (PEM, with its chain)"),
        ("--tls-key", "FILE", "the private key of the certificate"),
        ("--value-max", "SIZE", "largest value (default 64MiB)"),
        ("--archive", "URL", "a directory or s3://BUCKET/PREFIX that gets all changes, for --at"),
        ("--archive-credentials", "FILE", "the bucket's AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"),
        ("--archive-keep", "DURATION", "how far back --at reaches (default 7d)"),
        ("--config", "FILE", "more settings of APIs and workers, as for 'armazem serve'; read at each start"),
    ):
        group.add_argument(option, type=not_empty, metavar=kind, help=text)
    group.add_argument(
        "--without-keys", action="store_const", const="true", help="with --listen: your own proxy checks the clients"
    )


def given_options(parsed: argparse.Namespace) -> Values:
    values = {name: getattr(parsed, name.replace("-", "_")) for name in (*OPTIONS, "config")}
    return {name: value for name, value in values.items() if value is not None}


def as_words(config: str, options: Values) -> list[str]:
    """The command line for these."""
    pairs = {**options, **({"config": config} if config else {})}
    return [f"--{name}" if name in FLAGS else f"--{name}={value}" for name, value in pairs.items()]


def refuse_variables(advice: str, own: Mapping[str, str] | None = None) -> None:
    """The processes of a cluster see no variable of its starter. `own` are those that the start sets itself."""
    for name in sorted({*KNOWN, "config", "redis-password"}):
        variable = "ARMAZEM_" + name.upper().replace("-", "_")
        value = os.environ.get(variable)
        if value is not None and value != (own or {}).get(variable) and not value.startswith("tcp://"):
            raise ValueError(f"{variable} would have no effect on a cluster; unset it, and {advice}.")


def share(values: Mapping[str, str], names: Iterable[str]) -> Values:
    """As arguments for `write_config`."""
    return {name.replace("-", "_"): values[name] for name in names if name in values}


def variables_of(values: Mapping[str, str]) -> Values:
    return {f"ARMAZEM_{name.upper()}": value for name, value in share(values, {*OF_APIS, *OF_WORKERS}).items()}


def complaint_of_program(program: str, values: Mapping[str, str], runner: Sequence[str] = ()) -> str | None:
    """Only the program knows the range of each setting. `runner` is a command that runs it in a container."""
    if not values:
        return None
    variables = (dict(os.environ) if runner else {}) | variables_of(values)
    for command in ["settings", "--memory"], *([["keys", "list"]] if "keys" in values else []):
        words = [*runner, program, *command]
        done = subprocess.run(words, env=variables, input="", capture_output=True, text=True, timeout=120)
        if done.returncode:
            return done.stderr.strip().removeprefix("armazem: ")
    return None
