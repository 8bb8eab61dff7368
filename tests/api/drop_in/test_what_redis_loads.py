"""What Redis loads, we load."""

import os
import random
import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from support.commands import url_of
from support.doctor import doctor
from support.redis_content import content_of
from support.redis_volume import Volume, send
from support.resp import Error, encode
from support.server import Server, run_to_exit
from support.small_disk import small_disk
from support.wait import until

AOF = ("--appendonly", "yes")


def write_log(volume: Volume, commands: list[str]) -> None:
    (volume.path / "appendonly.aof").write_bytes(b"".join(encode(*command.split()) for command in commands))


def test_a_small_volume_takes_writes(volume: Volume) -> None:
    with small_disk(volume.path, 64 * 1024) as disk:
        volume.prefix = disk.enter
        with volume.ours("--dir", str(volume.path)) as redis:
            send(redis, "SET a 1; RPUSH jobs a; SAVE")
            assert redis("BLPOP", "jobs", 1) == [b"jobs", b"a"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", [(), AOF], ids=["dump", "aof"])
@pytest.mark.parametrize(("megabytes", "free"), [(64, 16), (300, 60)])
def test_a_volume_that_the_load_fills_takes_writes(
    volume: Volume, kind: tuple[str, ...], megabytes: int, free: int
) -> None:
    with volume.theirs(*kind) as redis:
        redis.pipeline([("RPUSH", "jobs", os.urandom(10_000)) for _ in range(20)])
    with small_disk(volume.path, megabytes * 1024) as disk:
        volume.prefix, flags = disk.enter, ("--dir", str(volume.path), *kind)
        shutil.copytree(volume.path, disk.seen, dirs_exist_ok=True)
        (disk.seen / "other").write_bytes(bytes((megabytes - free) << 20))
        with volume.ours(*flags) as redis:
            assert redis("RPUSH", "jobs", os.urandom(1_000_000)) == 21
            send(redis, "SET a 1; SET b 1; SAVE")
        assert "problem store space" not in doctor("--data", volume.path / "armazem", prefix=disk.enter).wrong
        # A restart on the full volume gives away none of the reserve.
        volume.may_lack_room = True
        for key in "ab":
            with volume.ours(*flags) as redis:
                until(lambda: isinstance(redis("RPUSH", "jobs", os.urandom(500_000)), Error), 60, "a full volume", 0)
                assert redis("DEL", key) == 1
                # A flush or a compaction borrows from the reserve while it runs.
                until(lambda: shutil.disk_usage(disk.seen).free > free / 3 * 2**20, 60, "a free reserve")


def test_a_load_that_leaves_no_room_for_writes_stops(volume: Volume) -> None:
    volume.fill("SET a 1")
    with small_disk(volume.path, 6 * 1024) as disk:
        volume.prefix = disk.enter
        shutil.copy(volume.dump, disk.seen)
        assert "Make room" in volume.refusal("--dir", str(volume.path))
        assert sorted(path.name for path in disk.seen.iterdir()) == ["armazem.lock", "dump.rdb"]


def test_a_piped_dump(volume: Volume, server: Server) -> None:
    with volume.theirs("--repl-diskless-sync-delay", "0") as redis:
        send(redis, "SET piped 1")
        command = ["redis-cli", "-p", str(volume.address[1]), "--rdb", "-"]
        piped = subprocess.run(command, capture_output=True, check=True).stdout
    assert bytes.fromhex(piped[-40:].decode())
    volume.dump.write_bytes(piped[:-1])
    assert "more follows" in volume.refusal()
    volume.dump.write_bytes(piped)
    with volume.ours() as redis:
        assert redis("GET", "piped") == b"1"
    assert run_to_exit("import", "--url", url_of(server), volume.dump)[0] == 0


def test_relative_times_count_from_the_load(volume: Volume) -> None:
    day = ["SETEX a 86400 v", "PSETEX b 86400000 v", "SET c ex EX 86400", "SET d v NX px 86400000"]
    day += ["SET e v", "EXPIRE e 86400 NX", "SET f v", "PEXPIRE f 86400000", "SET g v", "GETEX g EX 86400"]
    write_log(volume, [*day, "SET gone v", "EXPIRE gone -1", "XADD events * a 1", "XADD events * a 2"])
    with volume.ours(*AOF) as redis:
        assert all(80_000 < redis("TTL", key) <= 86_400 for key in "abcdefg") and redis("EXISTS", "gone") == 0
        assert len(redis("XRANGE", "events", (int(redis("TIME")[0]) - 6400) * 1000, "+")) == 2


def test_many_small_edits_give_the_same_strings(volume: Volume, seeded: random.Random) -> None:
    def draw() -> str:
        key, other, number = seeded.choice("abc"), seeded.choice("abc"), seeded.randrange(400)
        edits = [f"SETBIT {key} {number} {number % 2}", f"SETRANGE {key} {number} xy", f"APPEND {key} {number}"]
        edits += [f"BITFIELD {key} {seeded.choice(['', 'OVERFLOW SAT'])} INCRBY u4 {number % 3} 7"] * 2
        others = [
            f"DEL {key}",
            f"COPY {key} {other}2 REPLACE",
            f"BITOP XOR {key} {other} {key}",
            f"SELECT {number % 2}",
        ]
        others += [f"PEXPIREAT {key} 9999999999999", f"PFMERGE union{number} counter-{key}", "FLUSHDB"]
        return seeded.choice([*edits, f"PFADD counter-{key} {number}"] if seeded.random() < 0.9 else others)

    def observe() -> list[object]:
        counters = {key for key in content_of(volume.address) if key[1].startswith((b"counter", b"union"))}
        counts = [redis.pipeline([["SELECT", database], ["PFCOUNT", name]]) for database, name in sorted(counters)]
        return [counts, {key: value for key, value in content_of(volume.address).items() if key not in counters}]

    write_log(volume, [draw() for _ in range(3000)])
    with volume.ours(*AOF) as redis:
        ours = observe()
    with volume.theirs(*AOF) as redis:
        assert ours == observe()


def test_a_start_that_fails_for_its_port_converts_nothing(volume: Volume) -> None:
    volume.fill("SET a 1")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = str(taken.getsockname()[1])
        assert "cannot listen" in volume.refusal("--port", port) and list(volume.path.iterdir()) == [volume.dump]
        with volume.ours():
            store = volume.path / "armazem"
        before = {path: path.read_bytes() for path in store.iterdir()}
        for flags in ("--port", port), ("--port", 0, "--redis-port", port):
            assert "cannot listen" in run_to_exit("serve", "--data", store, *flags)[1]
        assert {path: path.read_bytes() for path in store.iterdir()} == before


@pytest.mark.parametrize("name", ["appendonlydir", "appendonlydir/appendonly.aof.manifest"])
def test_an_import_of_a_log_folder_gets_advice(volume: Volume, server: Server, name: str) -> None:
    volume.fill("SET a 1", *AOF)
    code, printed = run_to_exit("import", "--url", url_of(server), Path(volume.path, name))
    assert code != 0 and "armazem redis-server --appendonly yes" in printed, printed
