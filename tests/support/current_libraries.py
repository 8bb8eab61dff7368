"""Builds one server, without the cluster's drivers, with the newest compiler and libraries of conda-forge."""

import os
import shutil
import subprocess
import sys
import sysconfig
import time
from pathlib import Path

from support.server import ROOT

# The lower bounds keep the solver from choosing old versions that fit each other more easily.
PACKAGES = (
    "gxx_linux-64>=15",
    "libboost-devel>=1.91",
    "rocksdb>=11",
    "spdlog>=1.15",
    "cli11",
    "fmt",
    "jemalloc",
    "libcurl",
    "liblzf",
    "zstd",
    "openssl",
    "prometheus-cpp",
    "tomlplusplus",
    "zlib",
)
FOLDER = ROOT / "build/current-libraries"
KEPT_SECONDS = 7 * 24 * 3600
STEP_SECONDS_MAX = 3600


def _run(*command: str | Path, env: dict[str, str] | None = None) -> None:
    subprocess.run(command, check=True, env=env, stdin=subprocess.DEVNULL, stdout=sys.stderr, timeout=STEP_SECONDS_MAX)


def _add_lua(prefix: Path) -> None:
    """conda-forge has no Lua that is built as C++. Its compiler does not look into /usr, so these are copied."""
    architecture = sysconfig.get_config_var("MULTIARCH")
    shutil.copytree("/usr/include/lua5.1", prefix / "include/lua5.1")
    shutil.copy(f"/usr/include/{architecture}/lua5.1-deb-multiarch.h", prefix / "include/lua5.1")
    shutil.copy(f"/usr/lib/{architecture}/liblua5.1-c++.a", prefix / "lib")
    (prefix / "lib/pkgconfig/lua5.1-c++.pc").write_text(
        "Name: Lua\nDescription: Lua, built as C++\nVersion: 5.1\n"
        f"Libs: -L{prefix}/lib -llua5.1-c++\nCflags: -I{prefix}/include/lua5.1\n"
    )


def install() -> Path:
    """Returns the prefix. After a week it starts anew, with what is the newest then."""
    prefix = FOLDER / "prefix"
    complete = prefix / ".complete"
    has_all = complete.exists() and complete.read_text() == " ".join(PACKAGES)
    if has_all and time.time() - complete.stat().st_mtime < KEPT_SECONDS:
        return prefix
    shutil.rmtree(FOLDER, ignore_errors=True)
    channel = ("--override-channels", "--channel", "conda-forge")
    _run("micromamba", "create", "--yes", "--quiet", "--prefix", prefix, *channel, *PACKAGES)
    _add_lua(prefix)
    complete.write_text(" ".join(PACKAGES))
    return prefix


def build(prefix: Path) -> Path:
    """Returns the build folder. Without optimisation, which would take most of the time."""
    folder = FOLDER / "build"
    settings = {
        "ARMAZEM_CLUSTER_DRIVERS": "OFF",
        "ARMAZEM_SWAGGER_UI": "OFF",
        "ARMAZEM_MOLD": "OFF",  # this compiler brings its own linker
        "CMAKE_BUILD_TYPE": "Debug",
        "CMAKE_CXX_FLAGS_DEBUG": "-O0",
        "CMAKE_C_COMPILER": prefix / "bin/x86_64-conda-linux-gnu-gcc",
        "CMAKE_CXX_COMPILER": prefix / "bin/x86_64-conda-linux-gnu-g++",
        "CMAKE_PREFIX_PATH": prefix,
    }
    only_its_packages = {**os.environ, "PKG_CONFIG_LIBDIR": str(prefix / "lib/pkgconfig")}
    definitions = [f"-D{name}={value}" for name, value in settings.items()]
    _run("cmake", "-S", ROOT, "-B", folder, "-G", "Ninja", *definitions, env=only_its_packages)
    jobs = str(len(os.sched_getaffinity(0)))
    _run("cmake", "--build", folder, "--target", "armazem", "--parallel", jobs, "--", "-k", "0", env=only_its_packages)
    return folder
