"""The build with a profile, on a small program: it is found in any checkout, and a bad one is only reported."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from support.server import ROOT
from support.wait import SCALE

PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(small CXX)
set(ARMAZEM_UNITY ON)
list(APPEND CMAKE_MODULE_PATH "${CMAKE_SOURCE_DIR}/cmake")
foreach(part IN ITEMS cxx_library toolchain hardening profile)
  include(${part})
endforeach()
add_library(sums STATIC src/sums.cc)
target_link_libraries(sums PRIVATE armazem_flags)
target_precompile_headers(sums PRIVATE <cstddef>)
add_executable(armazem src/main.cc)
target_link_libraries(armazem PRIVATE sums armazem_flags)
"""
MAIN = "int sum(int count);\nint main(int count, char**) { return sum(count * 10); }\n"
# GCC identifies a local function by its path.
SUMS = """
namespace {
[[gnu::noinline]] int term(int number) { return number % 3 == 0 ? number : 1; }
}
int sum(int count) {
  int total = 0;
  for (int number = 0; number < count; ++number) total += term(number);
  return total;
}
"""
SUM = 24
ARCHIVE = "cmake/profile.tar.xz"


class Checkout:
    def __init__(self, folder: Path, profile: bytes | None = None, **variables: str) -> None:
        self.folder = folder
        self.variables = os.environ | {"CCACHE_DIR": str(folder / "ccache")} | variables
        shutil.copytree(ROOT / "cmake", folder / "cmake", ignore=shutil.ignore_patterns("*.xz"))
        (folder / "src").mkdir()
        for name, text in {"CMakeLists.txt": PROJECT, "src/main.cc": MAIN, "src/sums.cc": SUMS}.items():
            (folder / name).write_text(text)
        if profile is not None:
            (folder / ARCHIVE).write_bytes(profile)

    def build(self, mode: str = "use", *options: str, into: str = "build/one") -> subprocess.CompletedProcess[str]:
        self.program = self.folder / into / "bin/armazem"
        self._cmake("-G", "Ninja", "-B", into, f"-DARMAZEM_PROFILE={mode}", *options).check_returncode()
        return self._cmake("--build", into)

    def run(self, folder: Path | None = None) -> int:
        return subprocess.run(self.program, cwd=folder, timeout=60 * SCALE, check=False).returncode

    def _cmake(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            ["cmake", *arguments],
            cwd=self.folder,
            env=self.variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=300 * SCALE,
            check=False,
        )
        print(done.stdout)
        return done


@pytest.fixture(scope="module")
def profile(tmp_path_factory: pytest.TempPathFactory) -> bytes:
    checkout, counts = Checkout(tmp_path_factory.mktemp("training")), tmp_path_factory.mktemp("counts")
    checkout.build("generate").check_returncode()
    assert checkout.run(counts) == SUM
    return subprocess.run(["tar", "cJ", "."], cwd=counts, capture_output=True, check=True, timeout=60 * SCALE).stdout


@pytest.mark.parametrize("variables", [{}, {"CCACHE_DISABLE": "1"}], ids=["with-ccache", "without-ccache"])
def test_the_profile_fits_in_another_checkout(tmp_path: Path, profile: bytes, variables: dict[str, str]) -> None:
    checkout = Checkout(tmp_path / "any folder", profile, **variables)
    done = checkout.build("use", "-DARMAZEM_REQUIRE_PROFILE=ON")
    assert "The profile fits: 0 of 2 objects and 0 other functions" in done.stdout
    assert (done.returncode, checkout.run()) == (0, SUM)


def test_other_paths_are_reported(tmp_path: Path, profile: bytes) -> None:
    assert "0 of 2 objects and 1 other functions" in Checkout(tmp_path, profile).build(into="less-deep").stdout


def test_changed_functions_are_counted_and_correct(tmp_path: Path, profile: bytes) -> None:
    checkout = Checkout(tmp_path, profile)
    (tmp_path / "src/sums.cc").write_text(SUMS.replace("number % 3 == 0 ? number : 1", "number"))
    assert "The profile fits: 0 of 2 objects and 1 other functions" in checkout.build().stdout
    assert checkout.run() == 45

    with (tmp_path / "src/sums.cc").open("a") as file:
        file.writelines(f"int added_{number}(int value) {{ return value + {number}; }}\n" for number in range(100))
    done = checkout.build()
    assert "The profile is stale: 0 of 2 objects and 101 other functions" in done.stdout
    assert (done.returncode, checkout.run()) == (0, 45)


@pytest.mark.parametrize("bad_profile", [None, b"no archive"], ids=["missing", "damaged"])
def test_only_a_release_needs_the_profile(tmp_path: Path, profile: bytes, bad_profile: bytes | None) -> None:
    checkout = Checkout(tmp_path, bad_profile)
    done = checkout.build()
    assert "The profile is stale: 2 of 2 objects" in done.stdout
    assert (done.returncode, checkout.run()) == (0, SUM)
    assert checkout.build("use", "-DARMAZEM_REQUIRE_PROFILE=ON").returncode != 0

    (tmp_path / ARCHIVE).write_bytes(profile)
    done = checkout.build()
    assert (done.returncode, "The profile fits" in done.stdout) == (0, True)


def test_another_checkout_finds_the_objects_and_the_generated_code(tmp_path: Path, profile: bytes) -> None:
    """So CI compiles once for the image and the package."""
    links, objects = tmp_path / "links", tmp_path / "objects"

    def cached_after(name: str, **variables: str) -> set[str]:
        caches = {"ARMAZEM_LINK_CACHE": str(links), "CCACHE_DIR": str(objects)}
        Checkout(tmp_path / name, profile, **caches, **variables).build().check_returncode()
        return {file.name for file in links.rglob("*.o")}

    log = tmp_path / "statistics"
    assert (
        set()
        < cached_after("first")
        == cached_after("second", CCACHE_STATSLOG=str(log), CMAKE_BUILD_PARALLEL_LEVEL="1")
    )
    assert "cache_hit" in log.read_text()
    assert "cache_miss" not in log.read_text().split()


def test_a_link_succeeds_after_one_that_was_interrupted(tmp_path: Path, profile: bytes) -> None:
    checkout = Checkout(tmp_path, profile)
    checkout.build().check_returncode()
    (cache,) = tmp_path.glob("build/one/link-cache/*")
    interrupted = [
        "bash",
        "cmake/cached_link.sh",
        str(cache),
        "sh",
        "-c",
        'rm "$0"/code/*.ltrans.o; kill $PPID',
        str(cache),
    ]
    assert subprocess.run(interrupted, cwd=tmp_path, timeout=60 * SCALE, check=False).returncode != 0
    checkout.program.unlink()
    assert (checkout.build().returncode, checkout.run()) == (0, SUM)
