"""The committed fixtures, and the checks that a server holds all that their programs had stored."""

import contextlib
import json
import os
import shutil
import tarfile
import time
from pathlib import Path

import pytest

from compatibility.sample import read_entry, repeat, transact
from support.watching import EventStream

FIXTURES = Path(__file__).parent / "fixtures"
# 2024-01-01 00:00 UTC. The programs that write fixtures believe that it is this time. So the fixtures are old from the
# first day, and a fault that comes with age shows at once.
WRITTEN_AT = 1_704_067_200


def fixtures(pattern):
    """Names like 631de3c/backup.tar.gz."""
    found = sorted(str(path.relative_to(FIXTURES)) for path in FIXTURES.glob(f"*/{pattern}"))
    assert found, f"no fixture is called {pattern}"
    return found


def expected_file(fixture):
    return fixture.with_name(fixture.name.partition(".")[0] + ".expected.json")


def expected_of(name):
    return json.loads(expected_file(FIXTURES / name).read_text("utf-8"))


def clock(hours=1):
    """Options that set a server's clock to so many hours after the fixtures were written, whatever the date is."""
    return [f"--test-clock-offset={int(WRITTEN_AT + hours * 3600 - time.time())}s"]


def unpack(name, directory):
    directory.mkdir(mode=0o700)
    with tarfile.open(FIXTURES / name) as archive:
        for member in archive:
            (directory / member.name).parent.mkdir(parents=True, exist_ok=True)
            (directory / member.name).write_bytes(archive.extractfile(member).read())
    return directory


def unpack_cluster_archive(name: str, folder: Path) -> Path:
    """Only the major version of PostgreSQL that wrote an archive replays it, and it refuses to do so as root."""
    if not Path("/usr/lib/postgresql/15/bin/postgres").exists() or not shutil.which("pgbackrest"):
        pytest.skip("the archive of a cluster needs the Debian packages postgresql-15 and pgbackrest")
    archive = unpack(name, folder / "archive")
    if os.geteuid() == 0:
        for path in archive, *archive.rglob("*"):
            shutil.chown(path, "postgres", "postgres")
    return archive


def assert_entries(client, expected):
    """Bytes, types, versions and expiry; and there is no other key."""
    for key, entry in expected["entries"].items():
        assert read_entry(client, key) == entry, key
    listed = client.request("GET", "/store?limit=1000").json()["entries"]
    assert {entry["key"] for entry in listed} == set(expected["entries"])


def assert_history(client, expected):
    """Deleted and expired keys stay away, and repeated writes are recognised."""
    for key in [*expected["expired"], *expected["tombstones"]]:
        assert client.get(key).status == 404, key
    for key, tombstone in expected["tombstones"].items():
        late_copy = {"op": "restore", "key": key, "version": tombstone["replaced"], "value": "late"}
        body = json.dumps({"operations": [late_copy]}).encode()
        client.request("POST", "/batch", {"Content-Type": "application/json"}, body)
        assert client.get(key).status == 404, f"a late copy of an older write brought {key} back"
        operation = client.request("GET", f"/operations/{tombstone['version']}?key={key}").json()
        assert operation["effect"] == "deleted", operation
    for before in expected["repeated"]:
        answer = repeat(client, before["request"])
        assert (answer.status, answer.header("Armazem-Version")) == (before["status"], before["version"]), before
    for before in expected.get("transactions", []):
        assert transact(client, before)[0]["version"] == before["results"][0]["version"], before


def assert_whole(client, expected):
    assert_history(client, expected)
    assert_entries(client, expected)  # last, because it also shows that the repetitions changed nothing


def assert_usable(server, client, expected):
    """An old version works as a condition, and a watch sees the write. Returns what is expected afterwards."""
    old = expected["entries"]["text"]["headers"]["ETag"]
    with contextlib.closing(EventStream(server.address, "key=text")) as watch:
        answer = client.put("text", b"written today", {"If-Match": old})
        assert answer.status == 200 and answer.header("ETag") > old, answer
        assert watch.next().data["version"] == answer.header("Armazem-Version")
    return expected | {"entries": expected["entries"] | {"text": read_entry(client, "text")}}
