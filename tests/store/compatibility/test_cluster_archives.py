"""The archive of a released cluster gives a whole backup. tests/cluster/servers/test_released_archive.py continues
it."""

import subprocess
import sys
from pathlib import Path

import pytest

from compatibility.collection_sample import assert_usable, observe
from compatibility.recorded import expected_of, fixtures, unpack_cluster_archive
from compatibility.servers import armazem
from support.own_servers import own_database
from support.resp_checks import REDIS_PORT, Start
from support.scratch import scratch_directory
from support.server import ROOT, binary, child_environment
from support.wait import SCALE


@pytest.mark.slow
@pytest.mark.parametrize("name", fixtures("cluster-archive.tar.xz"))
def test_its_newest_state_is_read_without_a_cluster(name: str, start_server: Start, tmp_path: Path) -> None:
    backup = tmp_path / "drill.dump"
    with scratch_directory() as folder:
        options = ["--data", folder / "data", "--archive", unpack_cluster_archive(name, folder), "--at", "now"]
        subprocess.run(
            [sys.executable, "-B", "-m", "cluster", "start", *options, "--backup", backup],
            env=child_environment({"PYTHONPATH": str(ROOT / "scripts"), "ARMAZEM_BIN": binary()}),
            check=True,
            timeout=600 * SCALE,
        )
    with own_database() as database:
        subprocess.run(["pg_restore", "--no-owner", "--dbname", database.url, backup], check=True, timeout=120 * SCALE)
        armazem("migrate", "--store", database.url)
        server = start_server("--store", database.url, *REDIS_PORT)
        assert observe(server) == expected_of(name)
        assert_usable(server)
        server.stop()
