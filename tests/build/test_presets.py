"""./start.sh and ./test.sh share their build folder with the commands that the manual gives."""

import subprocess
from pathlib import Path

from support.server import ROOT
from support.wait import SCALE


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True, timeout=120 * SCALE).stdout


def test_the_documented_build_has_tests_and_benchmarks_after_a_build_without_them(tmp_path: Path) -> None:
    def programs_after(*options: str) -> set[str]:
        output_of("cmake", "--preset", "release", "-B", tmp_path, *options)
        targets = output_of("ninja", "-C", tmp_path, "-t", "targets", "all").splitlines()
        return {target.partition(":")[0] for target in targets} & {"core_test", "armazem_store_bench"}

    assert programs_after("-DARMAZEM_TESTS=OFF", "-DARMAZEM_BENCH=OFF") == set()
    assert programs_after() == {"core_test", "armazem_store_bench"}
