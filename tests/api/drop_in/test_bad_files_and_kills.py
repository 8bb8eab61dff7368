"""A bad file, a full disk or a kill stops a load or a SAVE, and loses nothing."""

import contextlib
import itertools
import random
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from support.redis_volume import Volume, send
from support.resp import RespConnection, encode
from support.small_disk import small_disk
from support.wait import until

AOF = ("--appendonly", "yes")


def test_a_damaged_dump(volume: Volume) -> None:
    volume.fill("SET name value")
    whole = volume.dump.read_bytes()
    for damaged, words in [
        (b"", "signature"),
        (whole[:-3], "ends too early"),
        (whole.replace(b"value", b"other"), "checksum"),
        (whole.replace(b"\0\4name", b"\x63\4name"), "unknown type 99"),
        (whole + encode("DEL", "name"), "more follows"),
    ]:
        volume.dump.write_bytes(damaged)
        said = volume.refusal(ARMAZEM_ALLOW_INCOMPLETE="true")
        assert "dump.rdb: at byte" in said and words in said and not (volume.path / "armazem").exists()


@pytest.mark.parametrize("end", [encode("DEL", "a")[:-1], encode("MULTI") + encode("DEL", "a")], ids=["torn", "multi"])
def test_the_end_of_a_log_after_a_crash(volume: Volume, end: bytes) -> None:
    (volume.path / "appendonly.aof").write_bytes(encode("SET", "a", 1) + end)
    assert "ends too early" in volume.refusal(*AOF, "--aof-load-truncated", "no")
    with volume.ours(*AOF) as redis:
        assert redis("GET", "a") == b"1" and "was dropped" in volume.log()


def test_a_log_that_cannot_be_replayed(volume: Volume) -> None:
    volume.fill("SET a 1; SWAPDB 0 1", *AOF)
    said = volume.refusal(*AOF)
    assert "swapdb" in said and "BGREWRITEAOF" in said
    next(volume.path.glob("*/*.incr.aof")).unlink()
    assert "which is missing" in volume.refusal(*AOF)


@pytest.mark.slow
@pytest.mark.parametrize("server", ["redis-8.8", "valkey-9.1"])
@pytest.mark.parametrize("kind", [(), AOF], ids=["dump", "aof"])
def test_losses_need_consent(volume: Volume, server: str, kind: tuple[str, ...]) -> None:
    with volume.theirs(*kind, server=server) as redis:
        for name, value in ("small", "v"), ("large", "v" * 100):
            send(redis, f"HSET {name} a {value} b 2; HEXPIRE {name} 9999 FIELDS 1 a")
        redis("FUNCTION", "LOAD", "#!lua name=own\nredis.register_function('f', function() end)")
    said = volume.refusal(*kind)
    assert all(words in said for words in ("'small'", "'large'", "functions", "ARMAZEM_ALLOW_INCOMPLETE")), said
    with volume.ours(*kind, ARMAZEM_ALLOW_INCOMPLETE="true") as redis:
        assert [redis("HGET", "small", "a"), redis("HLEN", "large")] == [b"v", 2]


@pytest.mark.slow
@pytest.mark.parametrize("megabytes", [1, 5, 22])
def test_a_full_disk_at_the_load(volume: Volume, tmp_path: Path, megabytes: int, seeded: random.Random) -> None:
    with volume.theirs() as redis:
        redis.pipeline([("SET", number, seeded.randbytes(10_000)) for number in range(1500)])
    (tmp_path / "disk").mkdir()
    with small_disk(tmp_path / "disk", megabytes * 1024) as disk:
        volume.prefix = disk.enter
        assert "Make room" in volume.refusal("--dir", str(volume.path), ARMAZEM_DATA=f"{disk.folder}/store")
        assert [path.name for path in disk.seen.iterdir()] == ["store.lock"]


def test_a_save_that_fails_keeps_the_last_dump(volume: Volume, tmp_path: Path) -> None:
    with small_disk(volume.path, 256) as disk:
        volume.prefix = disk.enter
        with volume.ours("--dir", str(volume.path), ARMAZEM_DATA=str(tmp_path / "store")) as redis:
            send(redis, "SET a 1; SAVE; SETRANGE large 500000 x")
            before = {path: path.read_bytes() for path in disk.seen.iterdir()}
            assert "No space left" in redis("SAVE").text and b"rdb_last_bgsave_status:err" in redis("INFO")
            assert {path: path.read_bytes() for path in disk.seen.iterdir()} == before
            send(redis, "DEL large; SAVE")


def test_the_dump_lacks_what_follows_the_answer_of_bgsave(volume: Volume) -> None:
    with volume.ours() as redis:
        for _ in range(50):
            send(redis, "SET precious 1; BGSAVE; DEL precious")
            until(lambda: b"rdb_bgsave_in_progress:0" in redis("INFO", "persistence"), 60, "the dump", 0.005)
            assert b"precious" in volume.dump.read_bytes()


def test_a_backup_script(volume: Volume) -> None:
    volume.fill("SET a 1")
    subprocess.run(["touch", "-d", "@1000", volume.dump], check=True)
    with volume.ours() as redis:
        assert redis.pipeline([["LASTSAVE"], ["INCR", "a"], ["BGSAVE"]]) == [1000, 2, "Background saving started"]
        until(lambda: redis("LASTSAVE") > 1000, 60, "the dump")
        assert {b"rdb_saves:1", b"rdb_bgsave_in_progress:0", b"rdb_last_bgsave_status:ok"} < set(redis("INFO").split())
    with volume.theirs() as redis:
        assert redis("GET", "a") == b"2"


@pytest.mark.slow
@pytest.mark.parametrize("kind", [(), AOF], ids=["dump", "aof"])
def test_kills_at_random_moments(volume: Volume, seeded: random.Random, kind: tuple[str, ...]) -> None:
    """Each round kills one load and one SAVE. The real server then finds the old state or the new one."""
    keys, load_seconds, save_seconds = 30_000, 0.2, 0.05
    with volume.theirs(*kind) as redis:
        redis("EVAL", "for i = 1, ARGV[1] do redis.call('set', i, i) redis.call('rpush', 'jobs', i) end", 0, keys)

    def let_run(seconds: float) -> None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            volume.process.wait(seeded.uniform(0, seconds))

    def count_rounds(redis: RespConnection) -> int:
        assert redis("DBSIZE") == keys + 1
        return int(redis("LLEN", "jobs") - keys)

    for done in range(13):
        with volume.starting(*kind):
            let_run(load_seconds)
        begun = time.monotonic()
        with volume.starting(*kind):
            volume.wait_until_ready()
            load_seconds = time.monotonic() - begun if "loading" in volume.log() else load_seconds
            with RespConnection(volume.address) as redis:
                assert count_rounds(redis) == done
                send(redis, "RPUSH jobs one; BGSAVE")
                let_run(1.2 * save_seconds)
        copy = shutil.copytree(
            volume.path, volume.path.parent / f"copy-{done}", ignore=shutil.ignore_patterns("*armazem*")
        )
        with volume.theirs(*kind, "--dir", str(copy)) as redis:
            assert count_rounds(redis) in (done, done + 1)
        with volume.ours(*kind) as redis:
            assert count_rounds(redis) == done + 1
            begun = time.monotonic()
            send(redis, "SAVE")
            save_seconds = time.monotonic() - begun
        volume.fill("INCR 1", *kind)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("server", "is_shared"),
    [("debian", True), ("valkey-9.1", False), pytest.param("redis-8.8", True, marks=pytest.mark.repeats)],
)
def test_a_kill_at_each_step_of_a_save(volume: Volume, tmp_path: Path, server: str, is_shared: bool) -> None:
    """Redis may adopt a stray part of a log, which shows only at its second start."""
    neighbour = (*AOF, "--appendfilename", "cache.aof", "--dbfilename", "cache.rdb")
    volume.fill("RPUSH jobs old", *AOF, server=server)
    if is_shared:
        volume.fill("SET a neighbour", *neighbour, server=server)
    with volume.ours(*AOF) as redis:
        send(redis, "RPUSH jobs new")
    begun = volume.path.rename(tmp_path / "begun")

    def assert_redis_finds(*states: list[bytes]) -> None:
        copy = shutil.copytree(volume.path, tmp_path / "copy", ignore=shutil.ignore_patterns("armazem*"))
        with volume.theirs(*AOF, "--dir", str(copy), server=server) as redis:
            assert (jobs := redis("LRANGE", "jobs", 0, -1)) in states
            send(redis, "RPUSH jobs later")
        with volume.theirs(*AOF, "--dir", str(copy), server=server) as redis:
            assert redis("LRANGE", "jobs", 0, -1) == [*jobs, b"later"]
        shutil.rmtree(copy)

    for step in itertools.count(1):
        shutil.copytree(begun, volume.path)
        with volume.starting(*AOF):
            volume.wait_until_ready()
            if volume.save_until_sync(step):
                break
        assert_redis_finds([b"old"], [b"old", b"new"])
        for commands in "RPUSH jobs newer", "SAVE":
            with volume.ours(*AOF) as redis:
                send(redis, commands)
        assert_redis_finds([b"old", b"new", b"newer"])
        assert all(path.name.startswith("cache.aof") for path in volume.path.glob("appendonlydir/*"))
        shutil.rmtree(volume.path)
    assert step > 5 and (volume.path / "appendonlydir").exists() == is_shared
