"""Writes the fixtures of one commit with that commit's program. README.md says when and how.

python3 tests/compatibility/make_fixtures.py COMMIT PROGRAM
"""

import argparse
import base64
import contextlib
import gzip
import io
import json
import os
import re
import sys
import tarfile
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts"))

from compatibility import redis_sample, sample
from compatibility.recorded import FIXTURES, WRITTEN_AT, clock, expected_file
from compatibility.servers import Schema, Unavailable, VirtualHost, armazem, worker
from support.client import Client
from support.commands import url_of
from support.resp import RespConnection
from support.server import Server
from support.wait import until

HOST_NAME = "fixture"
BEFORE_TRANSACTIONS = ("44e551d", "83bf367", "631de3c", "8fe25fe")


def disguise():
    """A command prefix that sets the clock to WRITTEN_AT, and hides the host name, which RocksDB puts into tables."""
    library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
    if library is None:
        raise Unavailable("libfaketime is missing; install the Debian package libfaketime")
    return [
        "unshare",
        "--uts",
        "--map-root-user",
        "sh",
        "-c",
        f'hostname {HOST_NAME} && exec "$@"',
        "sh",
        "env",
        f"LD_PRELOAD={library}",
        f"FAKETIME={int(WRITTEN_AT - time.time()):+}",
        "DONT_FAKE_MONOTONIC=1",
    ]


def as_json(content):
    return (json.dumps(content, indent=1, ensure_ascii=False) + "\n").encode()


def assert_anonymous(name, content):
    for private in (tempfile.gettempdir() + "/", str(FIXTURES.parents[2]), "127.0.0.1:"):
        assert private.encode() not in content, f"{name} contains {private}"


def archive_of(directory):
    """Without LOG, which is RocksDB's diary and names paths."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for path in sorted(directory.iterdir()):
            if not path.name.startswith("LOG"):
                member = tarfile.TarInfo(path.name)
                member.size, member.mtime, member.mode = path.stat().st_size, WRITTEN_AT, 0o600
                archive.addfile(member, io.BytesIO(path.read_bytes()))
    return packed.getvalue()


class Maker:
    """Each public method writes one kind of fixture."""

    def __init__(self, folder, scratch):
        self.has_transactions = folder.name not in BEFORE_TRANSACTIONS
        self.folder = folder
        self.scratch = scratch
        self.prefix = disguise()

    def _save(self, name, content, expected=None):
        assert_anonymous(name, content)
        path = self.folder / name
        path.write_bytes(gzip.compress(content, mtime=0) if name.endswith(".gz") else content)
        if expected:
            expected_file(path).write_bytes(as_json(expected))
        print(name)

    def _run(self, *arguments):
        return armazem(*arguments, prefix=self.prefix)

    @contextlib.contextmanager
    def _server(self, *arguments):
        with contextlib.closing(Server(*arguments, prefix=self.prefix)) as server:
            yield server.start()

    @contextlib.contextmanager
    def _filled_server(self, *arguments):
        """The restart moves the first half into tables, so that a data directory has both tables and a log."""
        with self._server(*arguments) as server:
            with contextlib.closing(Client(server.address)) as client:
                replaced = sample.write_first_half(client, {})
            server.stop()
            server.restart()
            with contextlib.closing(Client(server.address)) as client:
                expected = sample.observe(client, replaced, sample.write_second_half(client, {}))
                if self.has_transactions:
                    expected = sample.write_transactions(client, expected)
            yield server, expected

    def _clock_beside_sql(self):
        """From 0.2.0 on, a server takes its time from the database, which is not disguised."""
        return [] if self.folder.name in (*BEFORE_TRANSACTIONS, "92ee061") else clock(hours=0)

    def data_directories(self):
        for name, end in (("data-stopped", Server.stop), ("data-killed", Server.kill)):
            with self._filled_server() as (server, expected):
                end(server)
                self._save(f"{name}.tar.gz", archive_of(server.data), expected)

    def backup(self):
        with self._filled_server() as (server, expected):
            self._run("backup", "--data", server.data, "--to", self.scratch / "backup")
        self._save("backup.tar.gz", archive_of(self.scratch / "backup"), expected)

    def export(self):
        with self._filled_server() as (server, expected):
            lines = self._run("export", "--url", url_of(server))
        self._save("export.ndjson", lines.encode(), {"entries": expected["entries"]})

    def sql_dump(self):
        with Schema() as schema:
            self._run("migrate", "--store", schema.url)
            schema.trust_time(WRITTEN_AT)
            with self._filled_server("--store", schema.url, *self._clock_beside_sql()) as (server, expected):
                server.stop()
            self._save("dump.sql", schema.dump().encode(), expected)

    def redis_data(self):
        """It is in a folder of its own, because HTTP alone cannot check it."""
        (self.folder / "redis").mkdir()
        with self._server("--redis-port", "0") as server:
            redis_sample.write(server)
            expected = redis_sample.observe(server)
            self._save("redis/export.ndjson", self._run("export", "--url", url_of(server)).encode(), expected)
            server.kill()
            self._save("redis/data-killed.tar.gz", archive_of(server.data), expected)
            server.restart().stop()
            self._save("redis/data-stopped.tar.gz", archive_of(server.data), expected)

    def redis_sql_dump(self):
        """The database's clock decides when values expire, and is not disguised. So no value has a time to live."""
        with Schema() as schema:
            self._run("migrate", "--store", schema.url)
            schema.trust_time(WRITTEN_AT)
            with self._server("--store", schema.url, "--redis-port", "0", *self._clock_beside_sql()) as server:
                redis_sample.write(server)
                with RespConnection(server.redis_address) as redis:
                    assert redis("PERSIST", "expires") == 1
                expected = redis_sample.observe(server)
                server.stop()
            self._save("redis/dump.sql", schema.dump().encode(), expected)

    def queued_messages(self):
        """The writes are accepted while no worker runs. The old worker then shows what they must lead to."""
        with Schema() as schema, VirtualHost() as host:
            tiers = ["--store", schema.url, "--queue", host.url]
            self._run("migrate", *tiers)
            schema.trust_time(WRITTEN_AT)
            with self._server(*tiers) as server, contextlib.closing(Client(server.address)) as client:
                until(lambda: has_healthy_queue(client), 60, "the server to reach the queue")
                later = {"Prefer": "respond-async"}
                versions = sample.write_first_half(client, later), sample.write_second_half(client, later)
                assert client.request("GET", "/store").json()["entries"] == [], "a write went past the queue"
                messages = host.take_all()
                host.publish(messages)
                # The worker compares the age of a message with the database's clock, which is not disguised.
                with worker(*tiers, "--port", 0, "--lanes", 1, "--retention", f"{36_500 * 24}h", prefix=self.prefix):
                    last = f"/operations/{versions[1]}?key=deleted"
                    until(lambda: "effect" in client.request("GET", last).json(), 60, "the last write")
                    expected = sample.observe(client, *versions)
        self._save("messages.base64", b"".join(base64.b64encode(message) + b"\n" for message in messages), expected)

    def key_file(self):
        file = self.scratch / "keys"
        options = {
            "everything": ["--allow", "read,write,delete", "--note", "Olá"],
            "two scopes": ["--scope", "read,write:orders/", "--scope", "read:public/"],
            "importer": ["--allow", "write,admin"],
            "for 90 days": ["--allow", "read", "--expires", f"{90 * 24}h"],
            "revoked": ["--allow", "read"],
        }
        keys = {name: self._run("keys", "create", "--keys", file, *more).strip() for name, more in options.items()}
        self._run("keys", "revoke", "--keys", file, keys["revoked"].partition(".")[0])
        self._save("keys.ndjson", file.read_bytes(), keys)

    def configuration(self):
        """Every setting that has a default, with that default; and a limit whose effect a test can see."""
        table = self._run("settings", "--markdown")
        rows = re.findall(r"^\| `--([\w-]+)` \| `\w+` \| ([^|]+) \| `([^`]*)` \|", table, re.M)
        values = {
            name: default if kind in ("number", "flag") else json.dumps(default)
            for name, kind, default in rows
            if default != "none"
        } | {"value-max": '"2KiB"'}
        file = self.scratch / "armazem.toml"
        file.write_text("".join(f"{name} = {value}\n" for name, value in values.items()))
        with self._server("--config", file):
            self._save("armazem.toml", file.read_bytes())


def has_healthy_queue(client):
    checks = client.request("GET", "/health/ready?verbose").json()["checks"]
    return any(check["name"] == "queue" and check["status"] == "ok" for check in checks)


# The commit that introduced a format, or released it, writes its fixture.
KINDS = {
    "44e551d": [Maker.data_directories],  # data directory 1
    "83bf367": [Maker.sql_dump],  # SQL schema 1
    "631de3c": [
        Maker.data_directories,
        Maker.backup,
        Maker.sql_dump,
        Maker.queued_messages,
        Maker.export,
        Maker.key_file,
        Maker.configuration,
    ],  # data directory 2, SQL schema 2, exports without an end line
    "8fe25fe": [Maker.export],  # exports with an end line
    "92ee061": [Maker.data_directories, Maker.backup, Maker.sql_dump],  # data directory 3, lanes, receipts
    "a593ab0": [
        Maker.data_directories,
        Maker.backup,
        Maker.sql_dump,
        Maker.export,
        Maker.configuration,
        Maker.redis_data,
        Maker.redis_sql_dump,
    ],  # Version 0.2.0 has Redis key names, scripts, and hashes and sets of one record.
}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("commit", choices=KINDS)
    parser.add_argument("program", type=Path, help="armazem, built from this commit")
    options = parser.parse_args()
    folder = FIXTURES / options.commit
    if folder.exists():
        parser.error(f"{folder} exists. Fixtures stand for users' data, so they are never rewritten")
    os.environ["ARMAZEM_BIN"] = str(options.program)
    version = armazem("--version").strip()
    if options.commit not in version:
        parser.error(f"{options.program} was not built from {options.commit}: it says '{version}'")
    FIXTURES.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch, tempfile.TemporaryDirectory(dir=FIXTURES) as beside:
        made = Path(beside) / options.commit  # gets its place when it is complete
        made.mkdir()
        try:
            maker = Maker(made, Path(scratch))
            for make in KINDS[options.commit]:
                make(maker)
        except Unavailable as missing:
            sys.exit(str(missing))
        made.rename(folder)


if __name__ == "__main__":
    main()
