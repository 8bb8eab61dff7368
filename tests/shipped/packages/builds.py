"""Builds a release once for each Debian, and installs its package."""

import contextlib
import os
import platform
import shutil
import subprocess
from pathlib import Path

import pytest

from support.cache import LINK_CACHE
from support.fresh_system import FreshSystem, NotHere, fresh_system
from support.server import ROOT

RELEASES = ["bookworm", "trixie"]  # those that the README names
MAKE = (
    "scripts/release.sh --dry-run && "
    "cpack --config build/package/CPackConfig.cmake -B build/release/newer -D CPACK_DEBIAN_PACKAGE_RELEASE=9"
)
BUILD_SECONDS = 2400  # packages and a whole build, on a machine that does other things too


def new_system(stack: contextlib.ExitStack, release: str) -> FreshSystem:
    """It lasts as long as the stack."""
    try:
        return stack.enter_context(fresh_system(release))
    except NotHere as why:
        pytest.skip(f"not run: {why}")


def install(system: FreshSystem, package: Path, *others: str) -> None:
    shutil.copy(package, system.root / "tmp")
    system.run(
        "apt-get", "install", "-y", "--no-install-recommends", "--allow-downgrades", f"/tmp/{package.name}", *others
    )


class Builds:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        self._stack = stack
        self._systems: dict[str, FreshSystem] = {}
        self._files: dict[str, Path] = {}

    def system_with_sources(self, release: str) -> FreshSystem:
        """The sources are in /armazem. ./start.sh and scripts/release.sh share the packages that they install."""
        if release not in self._systems:
            self._systems[release] = new_system(self._stack, release)
            self._systems[release].copy_sources()
            self._systems[release].install_toolchain()
        return self._systems[release]

    def files(self, release: str) -> Path:
        """Returns the folder that scripts/release.sh has filled."""
        if release not in self._files:
            packages = self._make(release).glob("build/release/[0-9]*/*.deb")
            self._files[release] = max(packages, key=lambda package: package.stat().st_mtime).parent
        return self._files[release]

    def _make(self, release: str) -> Path:
        if release == platform.freedesktop_os_release().get("VERSION_CODENAME"):
            # Without Docker, because tests/shipped/docker tests the image.
            variables = os.environ | {"DOCKER_HOST": "unix:///nonexistent", "ARMAZEM_SKIP_INSTALL": "1"}
            variables["ARMAZEM_LINK_CACHE"] = str(LINK_CACHE)
            shutil.rmtree(ROOT / "build/release/newer", ignore_errors=True)
            subprocess.run(MAKE, shell=True, cwd=ROOT, env=variables, check=True, timeout=BUILD_SECONDS)
            return ROOT
        system = self.system_with_sources(release)
        system.run("sh", "-c", f"cd /armazem && {MAKE}", seconds=BUILD_SECONDS)
        return system.root / "armazem"
