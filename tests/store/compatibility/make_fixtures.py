"""Writes the fixtures of one commit with that commit's program. README.md says when and how.

python3 tests/store/compatibility/make_fixtures.py COMMIT PROGRAM
"""

import argparse
import base64
import contextlib
import gzip
import io
import json
import lzma
import os
import re
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cluster"))
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "scripts"))

from cluster import Cluster
from cluster.archive.state import catch_up
from cluster.ports import pick_base
from compatibility import cluster_sample, collection_sample, flush_sample, redis_sample, sample, volume_sample
from compatibility.recorded import FIXTURES, WRITTEN_AT, expected_file
from compatibility.servers import Schema, Unavailable, VirtualHost, armazem, worker
from released.history import extract
from support.archives import ask, until_archived
from support.client import Client
from support.commands import url_of
from support.doctor import doctor
from support.large_collections import page_counts
from support.own_network import own_network
from support.redis_volume import Volume, send
from support.resp import RespConnection
from support.scratch import scratch_directory
from support.server import ROOT, Server, binary, child_environment, run_to_exit
from support.slow_disk import slow_syncs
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
    for private in (tempfile.gettempdir() + "/", str(ROOT), "127.0.0.1:"):
        assert private.encode() not in content, f"{name} contains {private}"


def archive_of(directory):
    """Without LOG, which is RocksDB's diary and names paths."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for path in sorted(directory.rglob("*")):
            if path.is_file() and not path.name.startswith("LOG"):
                member = tarfile.TarInfo(str(path.relative_to(directory)))
                member.size, member.mtime, member.mode = path.stat().st_size, WRITTEN_AT, 0o600
                archive.addfile(member, io.BytesIO(path.read_bytes()))
    return packed.getvalue()


def archive_with_owners(directory):
    """It keeps owners, modes and empty folders. The equal files of several nodes are neighbours, so they compress."""
    packed = io.BytesIO()
    paths = [path.relative_to(directory) for path in directory.rglob("*") if not path.is_socket()]
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for path in sorted(paths, key=lambda path: (path.parts[1:], path.parts[0])):
            if path.parent.name not in ("logs", "log"):
                archive.add(directory / path, str(path), recursive=False)
    return lzma.compress(packed.getvalue(), preset=9)


@contextlib.contextmanager
def sql_tier(folder: Path, *options: object) -> Iterator[tuple[Cluster, list[str]]]:
    """Starts the PostgreSQL nodes of a cluster with the scripts in `folder`. Yields it with the options of a server."""
    data = folder / "data"
    if not data.exists():
        options += "--port-base", (base := pick_base()), "--port", base
    command = [sys.executable, "-m", "cluster", "start", "--data", str(data), "--only", "sql", *map(str, options)]
    environment = child_environment({"PYTHONPATH": str(folder / "scripts"), "ARMAZEM_BIN": binary()})
    try:
        subprocess.run(command, env=environment, check=True, timeout=600)
        cluster = Cluster.load(data)
        armazem("migrate", "--store", cluster.store_url())
        yield cluster, ["--store", cluster.store_url(), "--redis-port", "0"]
    finally:
        if started := Cluster.load(data):
            started.stop()


class Maker:
    """Each public method writes one kind of fixture."""

    def __init__(self, folder, scratch):
        self.has_transactions = folder.name not in BEFORE_TRANSACTIONS
        self.is_since_0_6_0 = list(KINDS).index(folder.name) >= list(KINDS).index("1ab7a35b")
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

    @contextlib.contextmanager
    def _sql_store(self, schema: Schema) -> Iterator[list[str]]:
        """Yields a server's options. Versions and leases come from the database's clock, so that is disguised, too."""
        self._run("migrate", "--store", schema.url)
        schema.trust_time(WRITTEN_AT)
        with schema.clock_from(WRITTEN_AT) as url:
            self.prefix = disguise()
            yield ["--store", url]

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
            with self._sql_store(schema) as store, self._filled_server(*store) as (server, expected):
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
        """In the tests, the database's real clock decides when values expire. So no value has a time to live."""
        with Schema() as schema:
            with self._sql_store(schema) as store, self._server(*store, "--redis-port", "0") as server:
                redis_sample.write(server)
                with RespConnection(server.redis_address) as redis:
                    assert redis("PERSIST", "expires") == 1
                expected = redis_sample.observe(server)
                server.stop()
            self._save("redis/dump.sql", schema.dump().encode(), expected)

    @contextlib.contextmanager
    def _server_with_collections(self, *store: str) -> Iterator[tuple[Server, dict[str, str]]]:
        options = [*store, "--redis-port", "0"]
        with self._server(*options, *collection_sample.SMALL_PAGES) as server:
            collection_sample.write_deep(server)
            server.stop()
            server.args = options
            collection_sample.write(server.restart())
            report = doctor(*(store or ("--data", server.data)), prefix=self.prefix)
            assert page_counts(report)[0] == collection_sample.PAGED_COUNT, report.printed
            yield server, collection_sample.observe(server)

    def collections(self) -> None:
        """The killed directory and its backup hold unconfirmed pops. In the stopped one, their jobs have returned."""
        (self.folder / "collections").mkdir()
        backup = self.scratch / "backup of collections"
        with self._server_with_collections() as (server, expected):
            collection_sample.kill_during_hand_over(server)
            self._save("collections/data-killed.tar.gz", archive_of(server.data), expected)
            self._run("backup", "--data", server.data, "--to", backup)
            self._save("collections/backup.tar.gz", archive_of(backup), expected)
            server.restart()
            until(lambda: collection_sample.observe(server) == expected, 30, "the jobs to return")
            server.stop()
            self._save("collections/data-stopped.tar.gz", archive_of(server.data), expected)
            server.args += ["--value-max", "1KiB"]  # An export has larger collections in parts.
            lines = self._run("export", "--url", url_of(server.restart()))
            assert "part_base64" in lines and "value_base64" in lines
            self._save("collections/export.ndjson.gz", lines.encode(), expected)

    def archive(self) -> None:
        """It has a full copy of some collections, and the rest as changes. The data directory continues it."""
        (self.folder / "archive").mkdir()
        (objects := self.scratch / "objects").mkdir()
        with self._server("--redis-port", "0", *collection_sample.SMALL_PAGES) as server:
            collection_sample.write_deep(server)
            server.stop()
            server.args = ["--redis-port", "0", "--archive", str(objects)]
            collection_sample.write(server.restart())
            expected = collection_sample.observe(server)
            server.stop()
            self._save("archive/objects.tar.gz", archive_of(objects), expected)
            self._save("archive/data.tar.gz", archive_of(server.data))

    def collections_sql_dump(self) -> None:
        with Schema() as schema:
            with self._sql_store(schema) as store, self._server_with_collections(*store) as (server, expected):
                collection_sample.kill_during_hand_over(server)
            self._save("collections/dump.sql.gz", schema.dump().encode(), expected)

    def cluster_archive(self) -> None:
        """The commit's own scripts write it, with the real clock. PostgreSQL records the names of its folders."""
        with scratch_directory() as folder:
            extract(self.folder.name, folder, "scripts", "deploy")
            (objects := folder / "objects").mkdir()
            with sql_tier(folder) as (_, store), contextlib.closing(Server(*store)) as server:
                server.args += collection_sample.SMALL_PAGES
                collection_sample.write_deep(server.start())
            with sql_tier(folder, "--archive", objects) as (cluster, store):
                assert catch_up(cluster.patroni_primary(), 55), "the full copy has the first collections"
                if self.is_since_0_6_0:
                    paths = os.pathsep.join(map(str, [folder / "scripts", ROOT / "tests", ROOT / "tests/random"]))
                    script = Path(__file__).with_name("step_the_clock.py")
                    variables = child_environment({"PYTHONPATH": paths, "ARMAZEM_BIN": binary()})
                    subprocess.run([sys.executable, "-B", script, folder / "data", objects], env=variables, check=True)
                with contextlib.closing(Server(*store)) as server:
                    collection_sample.write(server.start())
                    expected = collection_sample.observe(server)
                assert catch_up(cluster.patroni_primary(), 55), "the log has the others"
            path = self.folder / "cluster-archive.tar.xz"
            path.write_bytes(lzma.compress(archive_of(objects), preset=9))  # Unlike gzip, it finds the equal files.
            expected_file(path).write_bytes(as_json(expected))

    def volumes(self) -> None:
        """Redis has left a dump or an append-only file. The last writes of `redis-server` are only in its store."""
        (self.folder / "volume").mkdir()
        for name, options in volume_sample.KINDS.items():
            (scratch := self.scratch / name).mkdir()
            volume = Volume(scratch)
            volume.prefix = self.prefix
            volume.fill(volume_sample.OF_REDIS, *options)
            with volume.ours(*options) as redis:
                send(redis, volume_sample.AFTER_THE_MOVE[name])
                expected = volume_sample.observe(volume)
            self._save(f"volume/{name}.tar.gz", archive_of(volume.path), expected)

    def replaced_stores(self) -> None:
        """The volume has gone back to Redis three times. Two of its stores had writes."""
        (self.folder / "replaced").mkdir()
        (scratch := self.scratch / "replaced").mkdir()
        volume = Volume(scratch)
        volume.prefix = self.prefix
        for number, ours in enumerate(["APPEND visits +a; SAVE", "APPEND visits +b; SAVE", "PING", "APPEND visits +c"]):
            volume.fill(f"APPEND visits {number}")
            with volume.ours() as redis:
                send(redis, ours)
        stores = {"armazem.previous": "0+a", "armazem.previous.2": "0+a1+b", "armazem.unwritten": "0+a1+b2"}
        assert all((volume.path / name / "CURRENT").exists() for name in stores)
        self._save("replaced/volume.tar.gz", archive_of(volume.path), stores | {"armazem": "0+a1+b23+c"})

    def unfinished_flush(self) -> None:
        (self.folder / "flush").mkdir()
        with self._server("--redis-port", "0", "--redis-allow-flush") as server:
            ask(server, "MSET", *(word for name in flush_sample.FLUSHED for word in (name, "")))
            flush_sample.poll(server)
            with slow_syncs(server, 500), RespConnection(server.redis_address) as redis:
                assert redis.pipeline([["FLUSHDB"], ["SET", flush_sample.FLUSHED[-1], "again"]]) == ["OK", "OK"]
                assert flush_sample.flushed_ranges(server) > 0
                server.kill()
            packed = archive_of(server.data)
            self._save("flush/data-killed.tar.gz", packed, flush_sample.observe(server.restart()))

    def poll_and_settings_in_sql(self) -> None:
        with Schema() as schema:
            with self._sql_store(schema) as store, self._server(*store, "--redis-port", "0") as server:
                flush_sample.poll(server)
                settings = {"notify-keyspace-events": "xE", "timeout": "777"}
                ask(server, "CONFIG", "SET", *(word for pair in settings.items() for word in pair))
                server.stop()
                expected = {"poll": flush_sample.observe(server.restart()), "settings": settings}
                server.stop()
            dump = schema.dump()
            assert b"redis-settings".hex() in dump and b"\xffpoll ".hex() in dump
            self._save("flush/dump.sql", dump.encode(), expected)

    def refused_directory(self) -> None:
        """A second server has asked for the archive of a running owner, whose objects include the notes of both."""
        (self.folder / "refused").mkdir()
        (objects := self.scratch / "owned").mkdir()
        options, data = ["--archive", objects, "--restore-if-empty"], self.scratch / "refused"
        with self._server("--redis-port", "0", *options) as owner:
            ask(owner, "SET", "key", "production")
            until_archived(owner)
            code, printed = run_to_exit("serve", "--port", 0, "--data", data, *options, prefix=self.prefix, seconds=120)
            assert code == 2 and (data / "REFUSED").exists(), printed
            owner.stop()
        self._save("refused/data.tar.gz", archive_of(data))
        self._save("refused/objects.tar.gz", archive_of(objects))

    def cluster_folder(self) -> None:
        """The commit's own scripts make it, with the real clock. The reads leave the values in the cache."""
        with scratch_directory() as folder, own_network():
            extract(self.folder.name, folder, "scripts", "deploy")
            (settings := folder / "settings.toml").write_text(cluster_sample.SETTINGS_OF_0_6_0)
            data = folder / "data"
            try:
                options = ["--data", data, "--config", settings, *cluster_sample.OPTIONS]
                cluster_sample.run_script(folder, "cluster", "start", *options)
                store = Cluster.load(data).store_url()
                with contextlib.closing(Server("--store", store, "--redis-port", "0")) as server:
                    server.args += collection_sample.SMALL_PAGES
                    collection_sample.write_deep(server.start())
                    server.stop()
                    server.args = ["--store", store, "--redis-port", "0"]
                    collection_sample.write(server.restart())
                with contextlib.closing(Client(cluster_sample.FRONT.address)) as client:
                    assert client.put("greeting", b"hello", {"Prefer": "wait=30"}).status == 201
                    entry = sample.read_entry(client, "greeting")
                expected = {"collections": collection_sample.observe(cluster_sample.FRONT), "greeting": entry}
            finally:
                cluster_sample.run_script(folder, "cluster", "stop", "--data", data)
            path = self.folder / "cluster-folder.tar.xz"
            path.write_bytes(archive_with_owners(data))
            expected_file(path).write_bytes(as_json(expected))

    def bundles(self) -> None:
        (self.folder / "machines").mkdir()
        (folder := self.scratch / "machines").mkdir()
        extract(self.folder.name, folder, "scripts", "deploy")
        (folder / "cluster.toml").write_text(cluster_sample.MACHINES + cluster_sample.SETTINGS_OF_0_6_0)
        cluster_sample.run_script(folder, "cluster.machines", "bundle", "cluster.toml", cwd=folder)
        (self.folder / "machines/bundles.tar.xz").write_bytes(lzma.compress(archive_of(folder / "bundles")))

    def deployment(self) -> None:
        """It is what `./start.sh --docker` remembers. Its servers store the same as those of the cluster's folder."""
        (folder := self.scratch / "containers").mkdir()
        extract(self.folder.name, folder, "scripts", "deploy")
        (folder / "settings.toml").write_text(cluster_sample.SETTINGS_OF_0_6_0)
        make = "Deployment.make('.', {'config': 'settings.toml'}, port=8001, redis_port=6379, net='172.30.7').save()"
        variables = child_environment({"PYTHONPATH": "scripts", "ARMAZEM_BIN": binary()})
        command = [sys.executable, "-B", "-c", f"from containers.layout import Deployment; {make}"]
        subprocess.run(command, cwd=folder, env=variables, check=True)
        self._save("deployment.json", (folder / "deployment.json").read_bytes().replace(bytes(folder), b"/srv/armazem"))

    def queued_messages(self):
        """The writes are accepted while no worker runs. The old worker then shows what they must lead to."""
        with Schema() as schema, VirtualHost() as host, self._sql_store(schema) as store:
            tiers = [*store, "--queue", host.url]
            self._run("migrate", *tiers)
            with self._server(*tiers) as server, contextlib.closing(Client(server.address)) as client:
                until(lambda: has_healthy_queue(client), 60, "the server to reach the queue")
                later = {"Prefer": "respond-async"}
                versions = sample.write_first_half(client, later), sample.write_second_half(client, later)
                assert client.request("GET", "/store").json()["entries"] == [], "a write went past the queue"
                messages = host.take_all()
                host.publish(messages)
                with worker(*tiers, "--port", 0, "--lanes", 1, prefix=self.prefix):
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
        if self.is_since_0_6_0:
            options["scripts"] = ["--allow", "read,script"]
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
    "f91dfdf": [
        Maker.data_directories,
        Maker.backup,
        Maker.sql_dump,
        Maker.export,
        Maker.configuration,
        Maker.redis_data,
        Maker.redis_sql_dump,
        Maker.collections,
        Maker.collections_sql_dump,
    ],  # Version 0.3.0 has data directory 4, SQL schema 3, paged collections, streams and blocking pops.
    "41e7196": [Maker.archive],  # It has archive 1 and data directory 5.
    "0028973": [
        Maker.data_directories,
        Maker.backup,
        Maker.sql_dump,
        Maker.export,
        Maker.configuration,
        Maker.redis_data,
        Maker.redis_sql_dump,
        Maker.collections,
        Maker.collections_sql_dump,
        Maker.archive,
    ],  # Version 0.4.0 releases data directory 5 and archive 1.
    "e125e88": [Maker.archive],  # It has archive 2 and data directory 6.
    "eb32ec2a": [
        Maker.data_directories,
        Maker.backup,
        Maker.sql_dump,
        Maker.export,
        Maker.configuration,
        Maker.redis_data,
        Maker.redis_sql_dump,
        Maker.collections,
        Maker.collections_sql_dump,
        Maker.archive,
        Maker.volumes,
        Maker.cluster_archive,
    ],  # Version 0.5.0 releases data directory 6, archive 2, a cluster's archive and the volume of `redis-server`.
    "1ab7a35b": [
        Maker.data_directories,
        Maker.backup,
        Maker.sql_dump,
        Maker.queued_messages,
        Maker.export,
        Maker.key_file,
        Maker.configuration,
        Maker.redis_data,
        Maker.redis_sql_dump,
        Maker.collections,
        Maker.collections_sql_dump,
        Maker.archive,
        Maker.volumes,
        Maker.replaced_stores,
        Maker.unfinished_flush,
        Maker.poll_and_settings_in_sql,
        Maker.refused_directory,
        Maker.bundles,
        Maker.deployment,
        Maker.cluster_archive,
        Maker.cluster_folder,
    ],  # Version 0.6.0 adds files to the data directory, the archives and the volume.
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
