"""The dump is written as Redis writes it: at the save points, and at a normal stop."""

import contextlib
import shutil
import signal

import pytest

from support.redis_volume import Volume, send
from support.resp import RespConnection
from support.server import STOP_SECONDS
from support.wait import until


def keys_in_redis(volume, *arguments):
    with volume.theirs(*arguments) as redis:
        return redis("DBSIZE")


def test_a_copied_dump_has_what_its_save_point_covers(volume, tmp_path_factory):
    copy = Volume(tmp_path_factory.mktemp("copy"))
    with volume.ours("--save", "3600 1", "--save", "1 1000") as redis:
        assert redis("CONFIG", "GET", "save")[1] == b"3600 1 1 1000"
        redis("MSET", *(word for number in range(1000) for word in (number, "x")))
        until(volume.dump.exists, 30, "the dump")
        shutil.copy(volume.dump, copy.dump)
    assert keys_in_redis(copy) == 1000


def test_config_set_changes_the_points(volume):
    with volume.ours() as redis:
        assert redis("CONFIG", "GET", "save")[1] == b"3600 1 300 100 60 10000"
        send(redis, "SET a 1")
        assert redis("CONFIG", "SET", "save", "0 1") == "OK"
        until(volume.dump.exists, 30, "the dump")


@pytest.mark.parametrize(
    ("arguments", "keys"),
    [
        ([], 3),
        (["--save", "", "--appendonly", "yes"], 3),
        (["--save", "", "--shutdown-on-sigterm", "save"], 3),
        (["--save", ""], 1),
        (["--shutdown-on-sigterm", "nosave"], 1),
    ],
)
def test_the_way_back_after_a_normal_stop(volume, arguments, keys):
    of_files = ["--appendonly", "yes"] if "--appendonly" in arguments else []
    volume.fill("SET old 1", *of_files)
    with volume.ours(*arguments) as redis:
        send(redis, "SET a 1; RPUSH jobs x")
    assert keys_in_redis(volume, *of_files) == keys


def test_a_visit_without_a_write_leaves_the_files_alone(volume):
    volume.fill("SET old 1")
    before = volume.files_of_redis()
    with volume.ours("--save", "0 1") as redis:
        assert redis("GET", "old") == b"1"
    assert volume.files_of_redis() == before


def test_a_dump_that_was_deleted_is_written_at_the_stop(volume):
    with volume.ours() as redis:
        send(redis, "SET a 1; SAVE")
        volume.dump.unlink()
    assert keys_in_redis(volume) == 1


@pytest.mark.parametrize("is_stopped", [True, False], ids=["after the stop", "before the stop"])
def test_a_backup_that_is_put_back_is_not_saved_over(volume, tmp_path, is_stopped):
    backup = tmp_path / "backup.rdb"
    with volume.ours() as redis:
        send(redis, "SET a saved; SAVE; FLUSHALL")
        shutil.copy(volume.dump, backup)
        if not is_stopped:
            backup.rename(volume.dump)
    if is_stopped:
        shutil.copy(backup, volume.dump)
    with volume.ours(ARMAZEM_KEEP="" if is_stopped else volume.choice("redis")) as redis:
        assert redis("GET", "a") == b"saved"


def test_a_trial_leaves_the_log_of_a_running_redis_alone(volume, tmp_path_factory):
    trial = Volume(tmp_path_factory.mktemp("trial"))
    with volume.theirs("--appendonly", "yes", "--appendfsync", "always") as redis:
        send(redis, "SET real 1")
        with trial.ours("--dir", str(volume.path), "--appendonly", "yes") as ours:
            send(ours, "DEL real")
        send(redis, "SET later 1")
    assert keys_in_redis(volume, "--appendonly", "yes") == 2


def test_without_leases_only_a_log_of_ours_is_replaced_unasked(volume):
    with volume.theirs("--appendonly", "yes") as redis:
        send(redis, "SET a 1")
    with volume.ours("--appendonly", "yes") as ours, volume.without_leases():
        send(ours, "SET b 1")
        assert ours("CONFIG", "SET", "save", "0 1") == "OK"
        until(lambda: "a running Redis may be writing" in volume.log(), 30, "the refusal")
        send(ours, "SAVE; SET c 1")
        until(lambda: b"rdb_saves:2" in ours("INFO", "persistence"), 60, "the next save point")
    assert keys_in_redis(volume, "--appendonly", "yes") == 3


@pytest.mark.parametrize(("ignored", "stop"), [("sigterm", signal.SIGINT), ("sigint", signal.SIGTERM)])
@pytest.mark.parametrize("saves", [True, False])
def test_each_signal_has_its_own_directive(volume, ignored, stop, saves):
    name = ignored if saves else stop.name.lower()
    with volume.starting(f"--shutdown-on-{name}", "nosave") as server:
        volume.wait_until_ready()
        with RespConnection(volume.address) as redis:
            send(redis, "SET a 1")
        server.send_signal(stop)
        assert server.wait(STOP_SECONDS) == 0
    assert volume.dump.exists() == saves


def test_a_reader_of_the_log_does_not_hold_up_the_save(volume):
    with contextlib.ExitStack() as backup, volume.ours("--appendonly", "yes") as ours:
        send(ours, "SET a 1; SAVE; SET b 1")
        backup.enter_context((volume.path / "appendonly.aof").open("rb"))
    assert keys_in_redis(volume, "--appendonly", "yes") == 2


def test_a_stop_that_cannot_save_fails(volume):
    with volume.starting():
        volume.wait_until_ready()
        with RespConnection(volume.address) as redis:
            send(redis, "SET a 1")
        (volume.path / "temp-armazem-dump.rdb").mkdir()
        volume.process.terminate()
        assert volume.process.wait(STOP_SECONDS) == 1 and "the store has all writes" in volume.log()
        assert "cannot start" not in volume.log()


def test_points_come_in_pairs(volume):
    assert "pairs of seconds and changes" in volume.refusal("--save", "60")
