#!/usr/bin/python3
"""Packs programs with their libraries and licences, so that they run from any folder.

Usage: scripts/portable_archive.py VERSION FOLDER PROGRAM…

The C library stays the system's, because it loads that system's modules for host names and character sets.
"""

import platform
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from sbom import OF_GCC, ROOT, compiled_in, output, package_of


def add_program(program: Path, tree: Path) -> None:
    copy = shutil.copy(program, tree / "bin")
    subprocess.run(["strip", copy], check=True)
    # Unlike RUNPATH, RPATH also applies to the libraries of libraries. Child processes do not inherit it.
    subprocess.run(["patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/../lib", copy], check=True)


def add_libraries(programs: list[Path], tree: Path) -> set[str]:
    """Returns their Debian packages."""
    packages = set()
    for name, path in set(re.findall(r"(\S+) => (/\S+)", output("ldd", *programs))):
        real = str(Path(path).resolve())
        if name in OF_GCC:
            shutil.copy(real, tree / "lib" / name)
            continue
        package = package_of([real, real.removeprefix("/usr")])
        if package.partition(":")[0] != "libc6":
            shutil.copy(real, tree / "lib" / name)
            packages.add(package)
    return packages


def add_licences(packages: set[str], build: Path, tree: Path) -> None:
    folder = tree / "licences"
    shutil.copy(ROOT / "LICENSE", tree)
    shutil.copytree("/usr/share/common-licenses", folder / "common-licenses")  # Debian's files refer to these texts.
    shutil.copy(ROOT / "deploy/package/copyright.libstdc++", folder / "libstdc++")
    for package in packages:
        name = package.partition(":")[0]
        shutil.copy(f"/usr/share/doc/{name}/copyright", folder / name)
    for name in "LICENSE", "NOTICE", "swagger-ui-bundle.js.LICENSE.txt":
        shutil.copy(build / "web/npm/node_modules/swagger-ui-dist" / name, folder / f"swagger-ui.{name}")
    line = "${Package}: https://snapshot.debian.org/package/${source:Package}/${source:Version}/\n"
    (folder / "SOURCES").write_text(output("dpkg-query", "-W", "-f", line, *packages))


def main(version: str, folder: str, *paths: str) -> None:
    programs = [Path(path) for path in paths]
    name = f"armazem-{version}-linux-{platform.machine()}"
    with tempfile.TemporaryDirectory() as scratch:
        tree = Path(scratch, name)
        for part in "bin", "lib":
            (tree / part).mkdir(parents=True)
        for program in programs:
            add_program(program, tree)
        add_licences(add_libraries(programs, tree) | compiled_in(), programs[0].parent.parent, tree)
        for_everybody = ["--owner=0", "--group=0", "--mode=go=rX"]
        subprocess.run(["tar", *for_everybody, "-czf", Path(folder, f"{name}.tar.gz"), "-C", scratch, name], check=True)


if __name__ == "__main__":
    if not sys.argv[3:]:
        sys.exit(__doc__)
    main(*sys.argv[1:])
