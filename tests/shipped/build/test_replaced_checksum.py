"""RocksDB calls our function for its checksums. Otherwise all would still work, but more slowly."""

import os
import platform
import subprocess

import pytest

from support.server import binary


def test_rocksdb_gets_its_checksums_from_the_program() -> None:
    if platform.machine() != "x86_64":
        pytest.skip("the function is only replaced on x86-64")
    environment = os.environ | {"LD_BIND_NOW": "1", "LD_DEBUG": "bindings"}
    done = subprocess.run([binary(), "--version"], env=environment, capture_output=True, check=True, timeout=60)
    bindings = [line for line in done.stderr.decode().splitlines() if "rocksdb6crc32c6Extend" in line]
    assert any("librocksdb" in line and f" to {binary()} " in line for line in bindings), bindings
