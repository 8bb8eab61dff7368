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


def commands_of(folder: Path, *options: str) -> set[str]:
    output_of("cmake", "--fresh", "-B", folder, "--preset", *options)
    return {one["command"] for one in json.loads((folder / "compile_commands.json").read_text())}


def test_start_compiles_like_the_tests(tmp_path: Path) -> None:
    of_start = commands_of(tmp_path, "release", "-DARMAZEM_TESTS=OFF", "-DARMAZEM_BENCH=OFF")
    assert set() < of_start <= commands_of(tmp_path, "release", "-DARMAZEM_WERROR=ON")


def test_the_package_keeps_all_hardening(tmp_path: Path) -> None:
    def options_of_every_source(preset: str) -> set[str]:
        commands = commands_of(tmp_path / preset, preset, "-DARMAZEM_TESTS=OFF", "-DARMAZEM_BENCH=OFF")
        options = set.intersection(*(set(command.split()) for command in commands))
        return {option for option in options if option.startswith(("-f", "-D"))}

    only_for_speed = {"-finline-small-functions", "-fipa-sra", "-foptimize-sibling-calls"}  # -O2 has them.
    hardening = options_of_every_source("release") - only_for_speed
    assert "-fstack-protector-strong" in hardening
    assert hardening | {"-fprofile-use", "-flto"} <= options_of_every_source("package")


@pytest.mark.parametrize(("strict", "body", "code"), [("1", "", 0), ("1", "int unused;", 1), ("0", "int unused;", 0)])
def test_a_warning_fails_only_a_strict_build(strict: str, body: str, code: int) -> None:
    compiler = ["sh", "cmake/compile.sh", strict, "c++", "-Wall", "-fsyntax-only", "-x", "c++", "-"]
    done = subprocess.run(compiler, cwd=ROOT, input=f"int main() {{ {body} }}", text=True, timeout=120 * SCALE)
    assert done.returncode == code
