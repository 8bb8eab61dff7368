"""./start.sh and ./test.sh share their build folder with the commands that the manual gives."""

import json
import subprocess
from pathlib import Path

import pytest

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


def test_the_package_is_compiled_like_the_program_of_the_tests(tmp_path: Path) -> None:
    def commands_of(*options: str) -> set[str]:
        output_of("cmake", "--fresh", "-B", tmp_path, "--preset", *options)
        return {one["command"] for one in json.loads((tmp_path / "compile_commands.json").read_text())}

    of_the_package = commands_of("release", "-DARMAZEM_TESTS=OFF", "-DARMAZEM_BENCH=OFF")
    assert set() < of_the_package <= commands_of("release", "-DARMAZEM_WERROR=ON")


@pytest.mark.parametrize(("strict", "body", "code"), [("1", "", 0), ("1", "int unused;", 1), ("0", "int unused;", 0)])
def test_a_warning_fails_only_a_strict_build(strict: str, body: str, code: int) -> None:
    compiler = ["sh", "cmake/compile.sh", strict, "c++", "-Wall", "-fsyntax-only", "-x", "c++", "-"]
    done = subprocess.run(compiler, cwd=ROOT, input=f"int main() {{ {body} }}", text=True, timeout=120 * SCALE)
    assert done.returncode == code
