"""The steps of a backup and of a restore. commands.py has their order.

A restore fills a second database while the service runs. Only when that one has proved whole do the two swap their
names, in one transaction. So an error or an interruption at any moment leaves either the old data or the new. Queued
writes that a restore undoes go into the old database before that, or else to the dead letters. So the swap comes last.
"""

from __future__ import annotations

import contextlib
import math
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from cluster import dumps, spare_standby
from cluster.archive import restoring
from cluster.archive.tool import PastState
from cluster.armazem import MIGRATE_SECONDS, binary
from cluster.cluster import Cluster, StartFailed
from cluster.component import base_environment
from cluster.postgres import DATABASE, Postgres, PostgresTier, disown_twins
from cluster.rabbitmq import RabbitMQ
from cluster.redundancy import Risk
from cluster.waiting import TimedOut, until

Say = Callable[[str], None]
# Messages in each queue, or None if no broker can tell.
Queued = Callable[[], "dict[str, int] | None"]
# It calls the management API with a method, a path and perhaps a body, and raises one of BROKER_FAILURES.
AskBroker = Callable[..., Any]
BROKER_FAILURES = (OSError, ValueError, KeyError)
# Command and environment of `armazem migrate` on the staging database.
Migration = tuple[list[str], dict[str, str]]
# It waits for the primary.
FindPrimary = Callable[[], dumps.Server]
STAGING = f"{DATABASE}_restoring"
DEAD_LETTERS = "store-events.dead"
REJECTED_AT_ONCE = 32  # The broker has these messages in its memory.
COUNT_SECONDS = 11  # The broker counts the messages every 5 s.
DRAIN_SECONDS = 300
STALL_SECONDS = 90  # A failover takes less.
NO_WORKER = "no API and no worker runs, so the backup could lack writes that are still in the queue"
PRIMARY_SECONDS = 60
ONLY_POSTGRES = (
    "--backup and --restore need PostgreSQL; docs/cluster/cluster-operations.md has the commands for CockroachDB."
)


class StillServing(RuntimeError):
    """A restore has found a process that the operator must stop."""


def store_of(cluster: Cluster) -> PostgresTier:
    tier = cluster.tiers["sql"]
    if not isinstance(tier, PostgresTier):
        raise ValueError(ONLY_POSTGRES)
    return tier


def primary(cluster: Cluster) -> Postgres:
    if not any(part.running() for part in store_of(cluster).servers):
        raise RuntimeError("PostgreSQL is not running; start the cluster first.")
    try:
        return until(store_of(cluster).primary, PRIMARY_SECONDS, "a primary of PostgreSQL")
    except TimedOut as late:
        raise RuntimeError(f"{late}; see the cluster's status.") from None


def ask_broker(cluster: Cluster, method: str, path: str, body: object = None) -> Any:
    for node in cluster.tiers["rabbitmq"].components:
        if isinstance(node, RabbitMQ) and node.takes_part():
            with contextlib.suppress(*BROKER_FAILURES):
                return node.api(method, path, body)
    raise OSError("no broker answers")


def counts_of(ask: AskBroker) -> dict[str, int] | None:
    """Messages in each queue of writes, with those that workers hold. None if no broker can tell."""
    with contextlib.suppress(*BROKER_FAILURES):
        queues = ask("GET", "/queues/armazem")
        return {queue["name"]: queue["messages"] for queue in queues if queue["name"].startswith("store-events")}
    return None


def queued(cluster: Cluster) -> dict[str, int] | None:
    return counts_of(partial(ask_broker, cluster))


def dead_letter_risks(ask: AskBroker) -> list[Risk]:
    """Starts and the status show them, because a restore that was given up can leave such letters."""
    look = partial(ask, "GET", f"/queues/armazem/{DEAD_LETTERS}")
    try:
        until(lambda: "messages" in look(), COUNT_SECONDS, "a count", every=0.5)
        dead = look()["messages"]
    except (TimedOut, *BROKER_FAILURES):
        return [Risk("note", "queue", "its dead letters cannot be counted", "Ask the status again", is_by_design=True)]
    cause = f"the data may lack acknowledged writes that are dead letters ({dead})"
    remedy = "Replay them, or drop them if a restore has undone them (docs/reference/operations.md#armazemdeadletters)"
    return [Risk("note", "queue", cause, remedy, is_by_design=True)] if dead else []


def waiting_in(counts: dict[str, int] | None) -> float:
    return math.inf if counts is None else sum(count for name, count in counts.items() if name != DEAD_LETTERS)


def await_no_messages(count_messages: Queued, stall_seconds: int = DRAIN_SECONDS) -> None:
    """An empty queue must be seen for two counts. Raises TimedOut if the queue does not get shorter."""
    last_seen_busy, least = time.monotonic(), math.inf

    def stays_empty() -> bool:
        return time.monotonic() - last_seen_busy > COUNT_SECONDS

    def has_progress() -> bool:
        nonlocal last_seen_busy, least
        if waiting := waiting_in(count_messages()):
            last_seen_busy = time.monotonic()
        is_shorter, least = waiting < least, min(waiting, least)
        return is_shorter or stays_empty()

    while not stays_empty():
        until(has_progress, stall_seconds, "an empty queue", every=0.5)


def apply_queued_writes(ask: AskBroker, start_workers: Callable[[], None], say: Say) -> bool:
    """No API may run. Returns false if the store does not take them, which may be the reason for the restore."""
    has_started = False

    def count_and_work() -> dict[str, int] | None:
        nonlocal has_started
        counts = counts_of(ask)
        if counts and waiting_in(counts) and not has_started:
            say("Writing the queue to the earlier data …")
            has_started = True
            with contextlib.suppress(StartFailed, RuntimeError, subprocess.SubprocessError):
                start_workers()
        return counts

    with contextlib.suppress(TimedOut):
        await_no_messages(count_and_work, STALL_SECONDS)
        return True
    return False


def set_queued_writes_aside(ask: AskBroker, say: Say) -> None:
    """No worker may run. The broker makes a dead letter of each message that is rejected. The messages of a stopped
    worker need a moment to return to their queue, so it looks again and again."""
    rejection = {"count": REJECTED_AT_ONCE, "ackmode": "reject_requeue_false", "encoding": "base64", "truncate": 1}

    def reject_and_count() -> dict[str, int] | None:
        counts = counts_of(ask)
        try:
            for name in counts or {}:
                if name != DEAD_LETTERS:
                    while ask("POST", f"/queues/armazem/{name}/get", rejection):
                        pass
        except BROKER_FAILURES:
            return None
        return counts

    say("The earlier data does not take the writes that wait in the queue. Moving them to the dead letters …")
    say("If you give this restore up from now on, that data lacks them until you replay them.")
    try:
        await_no_messages(reject_and_count)
    except TimedOut as late:
        raise RuntimeError(f"nothing is restored, because queued writes would reach that data: {late}.") from None


@contextlib.contextmanager
def without_processes(
    ask: AskBroker,
    start_workers: Callable[[], None],
    stop_workers: Callable[[], None],
    say: Say,
    past: PastState | None,
    stop_apis: Callable[[], None],
) -> Iterator[None]:
    """It stops APIs and workers. The block swaps the databases. Before it, the queue has no write that this undoes."""
    undoes = past is not None and not past.is_newest
    try:
        stop_apis()
        has_rest = undoes and not apply_queued_writes(ask, start_workers, say)
        stop_workers()
        if has_rest:
            set_queued_writes_aside(ask, say)
        yield
    except StillServing:
        raise
    except BaseException:
        say("The APIs are stopped. Repeat the command, or start without a restore to keep the present data.")
        raise
    if undoes and (dead := (counts_of(ask) or {}).get(DEAD_LETTERS)):
        say(f"The dead letters ({dead}) stay. Replaying them can bring back writes that are now undone.")


def wait_for_empty_queue(count_messages: Queued, say: Say, status_command: str) -> None:
    say("No API runs. Waiting until the workers have emptied the queue …")
    try:
        await_no_messages(count_messages)
    except TimedOut as late:
        raise RuntimeError(f"no backup was written: {late}; see {status_command}.") from None
    say("The queue is empty.")


def nodes_of(cluster: Cluster) -> dict[str, dumps.Server]:
    return {node.name: node for node in store_of(cluster).servers}


def dump_standby(server: dumps.Server, nodes: Mapping[str, dumps.Server], file: Path, say: Say) -> str | None:
    """`server` is the primary. It returns None after a dump, and otherwise why no standby could give one."""
    name = next((name for name in spare_standby.names(server) if name in nodes), None)
    if name is None:
        return "No standby is spare"
    acknowledged = server.sql("SELECT pg_current_wal_flush_lsn()").strip()
    say(f"Dumping the standby {name}. Its replay waits, so a failover takes longer meanwhile …")
    try:
        dumps.write(nodes[name], file, spare_standby.reserved(nodes[name], acknowledged))
    except spare_standby.Unavailable as reason:
        return f"{name} cannot be dumped: {reason}"
    return None


def write_backup(
    count_messages: Queued, find_primary: FindPrimary, nodes: Mapping[str, dumps.Server], file: Path, say: Say
) -> None:
    if obstacle := dump_standby(find_primary(), nodes, file, say):
        say(f"{obstacle}. Dumping the primary, which slows busy queues meanwhile …")
        dumps.write(find_primary(), file)
    say(f"Wrote and checked {file} ({file.stat().st_size:,} bytes).")
    counts = count_messages() or {}
    if dead := counts.pop(DEAD_LETTERS, 0):
        say(f"It does not have the dead letters ({dead}); 'armazem deadletters' shows and replays them.")
    if waiting := sum(counts.values()):
        say(f"It does not have the writes that wait in the queue (about {waiting} messages).")


def migration_of(cluster: Cluster, server: Postgres) -> Migration:
    store = store_of(cluster).url(through=server.port).removesuffix(DATABASE) + STAGING
    return [binary(), "migrate"], {**base_environment(), "ARMAZEM_STORE": store}


def fault_of_staging(server: dumps.Server, migration: Migration) -> str | None:
    """`armazem migrate` upgrades an older schema, and refuses a newer one."""
    for table in dumps.TABLES:
        keys = server.sql(f"SELECT 1 FROM pg_index WHERE indisprimary AND indrelid = to_regclass('{table}')", STAGING)
        if not keys.strip():
            return f"its table {table} has no primary key"
    if not server.sql("SELECT 1 FROM armazem_meta WHERE name = 'schema'", STAGING).strip():
        return "it does not name its schema"
    command, environment = migration
    try:
        done = subprocess.run(
            [*command, "--log-format", "text", "--log-level", "error"],
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=MIGRATE_SECONDS,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return f"armazem migrate did not end within {MIGRATE_SECONDS} s"
    return f"armazem migrate refuses it: {done.stdout.strip()}" if done.returncode else None


def load(server: dumps.Server, file: Path) -> str | None:
    """Returns the fault, if the file does not load into the staging database."""
    options = ["--single-transaction", "--no-owner", "--no-privileges", "--no-comments", "--no-tablespaces"]
    done = dumps.run(server, "pg_restore", *options, f"--dbname={STAGING}", source=file)
    return dumps.complaint_of(done) if done.returncode else None


def fill_staging(server: dumps.Server, migration: Migration, file: Path, past: PastState | None = None) -> None:
    drop, kept = f"DROP DATABASE IF EXISTS {STAGING} WITH (FORCE);", dumps.names_kept_database(file)
    create = f"CREATE DATABASE {STAGING} OWNER armazem TEMPLATE {file.name if kept else 'template1'};"
    server.sql(f"{drop} {create} REVOKE CONNECT ON DATABASE {STAGING} FROM PUBLIC;")
    try:
        if fault := (None if kept else load(server, file)) or fault_of_staging(server, migration):
            raise dumps.BadDump(file, fault)
        disown_twins(server.sql)
        restoring.refuse_other_writes(server, past, STAGING)
    except RuntimeError:
        with contextlib.suppress(RuntimeError):  # The server may be the cause. The next restore drops it, too.
            server.sql(drop)
        raise


def swap(server: dumps.Server, kept_as: str, also: str = "") -> None:
    server.sql(
        f"SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE datname IN ('{DATABASE}', '{STAGING}');"
        f"BEGIN; ALTER DATABASE {DATABASE} RENAME TO {kept_as}; ALTER DATABASE {STAGING} RENAME TO {DATABASE};"
        f"{also} COMMIT;"
    )


def swap_in(server: dumps.Server, say: Say, past: PastState | None = None) -> None:
    kept_as = time.strftime(f"{DATABASE}_before_%Y%m%d_%H%M%S", time.gmtime())
    restoring.refuse_other_writes(server, past, STAGING)
    swap(server, kept_as, restoring.permission_to_continue(past) if past else "")
    result = f"Restored {past}." if past else "Restored. Writes that wait in the queue are applied on top."
    say(f"{result} The earlier data is in the database {kept_as}.")
    say("To undo this, restore that name in place of a file.")
    say(
        "When you no longer need it, run this as 'operator' (docs/reference/cluster-parts.md#users): "
        f"DROP DATABASE {kept_as};"
    )
