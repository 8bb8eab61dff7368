"""Makes the tables of docs/reference/metrics.md from the program's /metrics. Run this file to write them."""

import contextlib
import re
import socket
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from support import api_keys
from support.certificate import Certificate
from support.http_raw import RawConnection, request_bytes
from support.metrics import parse
from support.server import ROOT, START_SECONDS, Server, binary, child_environment
from support.wait import until

PAGE = ROOT / "docs/reference/metrics.md"
# The heading of each table, and how the names of its metrics begin.
SUBJECTS = {
    "Requests": ("armazem_http_",),
    "Redis protocol": ("armazem_resp_", "armazem_key_length"),
    "Memory and limits": ("armazem_memory_", "armazem_limit_"),
    "API keys and TLS": ("armazem_access_", "armazem_keys", "armazem_tls_"),
    "Store": (
        *("armazem_store_", "armazem_batcher_", "armazem_purged_"),
        *("armazem_expired_", "armazem_evicted_", "armazem_sweep_"),
    ),
    "Archive": ("armazem_archive_",),
    "Watches": ("armazem_watch",),
    "Feed and leases": ("armazem_feed_", "armazem_lease_"),
    "SQL store": ("armazem_sql_",),
    "Cache": ("armazem_cache_", "armazem_reader_", "armazem_redis_"),
    "Queue": ("armazem_enqueuer_", "armazem_queue_"),
    "Workers": ("armazem_worker_",),
    "Redundancy": ("armazem_redundancy_",),
    "Process": ("armazem_build_", "armazem_clock_", "process_"),
}
# The values of these labels depend on the requests or on the build.
OPEN_LABELS = ("route", "method", "status", "version", "commit", "command", "check", "db", "key")
OPEN_METRICS = ("armazem_resp_command_refusals_total",)
# Instead of help texts that are clear only beside their neighbour in the source.
MEANINGS = {
    "armazem_enqueuer_mutations_total": "Mutations in the messages given to the queue.",
    "armazem_queue_reply_messages_total": "Reply messages that an API received, or that a worker sent or dropped.",
    "armazem_redis_command_seconds_total": "Time spent in commands that ended.",
    "armazem_sql_get_round_seconds_total": "Time spent in round trips for reads by key.",
    "armazem_sql_transaction_seconds_total": "Time spent in transactions of batches.",
}


def scrape(address, headers=()):
    """Asks until one request has been counted, because only then are the metrics of requests there."""

    def complete():
        with RawConnection(address) as connection:
            answer = connection.exchange(request_bytes("GET", "/metrics", headers))
        assert answer.status == 200, repr(answer)
        metrics = parse(answer.body.decode())
        return metrics if metrics.total("armazem_http_requests_total") else None

    return until(complete, START_SECONDS, "a request is counted")


def ping(server):
    """The metrics of commands have labels only once there was one."""
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with context.wrap_socket(socket.create_connection(server.redis_address, START_SECONDS)) as connection:
        connection.sendall(b"PING\r\n")
        assert connection.recv(100).startswith(b"-NOAUTH")


def of_server(folder, *options):
    """Starts a server with API keys and TLS, which have metrics of their own."""
    keys = folder / "keys.jsonl"
    key = api_keys.create(keys, "--allow", "metrics")
    server = Server("--keys", keys, "--redis-port", "0", "--length-metrics", "jobs", *options)
    server.certificate = Certificate(folder).make()
    with contextlib.closing(server):
        server.start()
        ping(server)
        return scrape(server.address, api_keys.bearer(key))


def of_worker(folder, *options):
    log = folder / "worker.log"
    command = [binary(), "worker", "--port", "0", *options]
    with log.open("w") as output, subprocess.Popen(command, stderr=output, env=child_environment()) as worker:
        try:
            listening = until(
                lambda: re.search(r'"working".*"port":(\d+)\D', log.read_text()), START_SECONDS, "the worker listens"
            )
            return scrape(("127.0.0.1", int(listening[1])))
        finally:
            worker.kill()


def of_all_processes():
    """Returns {kind of process: its metrics}. The tiers need not run, so their address is a port that refuses."""
    with tempfile.TemporaryDirectory() as scratch, socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        at = f"user:password@127.0.0.1:{refusing.getsockname()[1]}"
        tiers = ("--store", f"postgres://{at}/none", "--cache", f"redis://{at}", "--queue", f"amqp://{at}/none")
        folder = Path(scratch)
        server = of_server(folder, "--archive", folder)
        return {"server": server, "API": of_server(folder, *tiers), "worker": of_worker(folder, *tiers)}


def labels(name, scrapes):
    values = {}
    for metrics in scrapes:
        for sample, pairs in metrics.samples:
            for label, value in pairs if metrics.family_of(sample) == name else ():
                values.setdefault(label, set()).add(value)
    values.pop("le", None)
    return "; ".join(
        f"`{label}`" + ("" if label in OPEN_LABELS or name in OPEN_METRICS else ": " + ", ".join(sorted(values[label])))
        for label in sorted(values)
    )


def row(name, processes):
    having = {kind: metrics for kind, metrics in processes.items() if name in metrics.types}
    scrapes = list(having.values())
    meaning = MEANINGS.get(name, scrapes[0].helps[name])
    where = "all" if len(having) == len(processes) else ", ".join(having)
    return f"| `{name}` | {scrapes[0].types[name]} | {where} | {meaning} | {labels(name, scrapes)} |"


def current_page():
    """Returns the page with its introduction as it is, and with new tables."""
    processes = of_all_processes()
    names = sorted({name for metrics in processes.values() for name in metrics.types})
    left_out = [name for name in names if not any(map(name.startswith, SUBJECTS.values()))]
    assert not left_out, f"add the prefixes of {left_out} to SUBJECTS"
    lines = [PAGE.read_text("utf-8").partition("\n## ")[0].rstrip()]
    for subject, prefixes in SUBJECTS.items():
        lines += ["", f"## {subject}", "", "| metric | type | in | meaning | labels |", "|" + " --- |" * 5]
        lines += [row(name, processes) for name in names if name.startswith(prefixes)]
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    PAGE.write_text(current_page(), "utf-8")
