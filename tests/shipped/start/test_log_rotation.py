"""Logs have a bound, and the programs go on writing to them."""

import stat

from cluster import Cluster, log_rotation
from support.scratch import scratch_directory
from support.wait import until


def test_a_large_log_moves_and_its_program_continues(tmp_path):
    log, small = tmp_path / "api-1.log", tmp_path / "api-2.log"
    small.write_bytes(b"x" * 100)
    with log.open("ab", buffering=0) as program:
        for letter in b"a", b"b":
            program.write(letter * 150)
            log_rotation.rotate(tmp_path, 100)
        program.write(b"next")
    earlier = tmp_path / "api-1.log.1"
    assert (earlier.read_bytes(), log.read_bytes(), small.stat().st_size) == (b"b" * 150, b"next", 100)
    assert stat.S_IMODE(earlier.stat().st_mode) == 0o600


def test_only_the_end_of_a_huge_log_is_kept(tmp_path):
    (tmp_path / "nginx.log").write_bytes(b"a" * 5000 + b"b" * 200)
    log_rotation.rotate(tmp_path, 100)
    assert (tmp_path / "nginx.log.1").read_bytes() == b"b" * 200


def test_a_cluster_rotates_its_logs_until_its_last_component_stops(monkeypatch):
    monkeypatch.setattr(log_rotation, "LOG_BYTES_MAX", 100)
    with scratch_directory() as folder:
        cluster = Cluster.make(folder / "data", free_ports=True, sql="single")
        try:
            cluster.start("redis")
            earlier = cluster.components["redis-1"].daemon.log.with_suffix(".log.1")
            until(earlier.exists, 60, "the log to move")
            cluster.stop("redis-1")
            assert cluster.rotation.running()
        finally:
            cluster.stop()
        assert not cluster.rotation.running()
