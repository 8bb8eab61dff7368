#!/usr/bin/python3
"""Prints which libraries a program needs, with their versions, as CycloneDX 1.5 (JSON).

Usage: scripts/sbom.py VERSION PROGRAM… >armazem.cdx.json

The libraries and their versions come from ldd, dpkg and the list below; Swagger UI, which the program contains, from
web/package.json. libstdc++ and libgcc are those of the compiler.
"""
import json
import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
# A file of each library that is linked statically or has only headers. ldd does not show these.
COMPILED_IN = ("/usr/include/lua5.1/lua.h", "/usr/include/boost/version.hpp", "/usr/include/CLI/CLI.hpp")
OF_GCC = ("libstdc++.so.6", "libgcc_s.so.1")  # They are shipped with the program, and belong to no package of Debian.


def output(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def libraries(program):
    """The files that the dynamic linker loads, by the names under which dpkg may know them."""
    for path in re.findall(r"(/\S+) \(0x", output("ldd", program)):
        if Path(path).name in OF_GCC:
            continue
        real = str(Path(path).resolve())
        yield real, real.removeprefix("/usr")  # older packages install into /lib, which is a link to /usr/lib


def package_of(names):
    for name in names:
        found = subprocess.run(["dpkg", "-S", name], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        if found.returncode == 0:
            return found.stdout.split(": ")[0]
    sys.exit(f"sbom.py: {names[0]} belongs to no package")


def compiled_in():
    return {package_of([file]) for file in COMPILED_IN}


def component(package, release):
    name, version, architecture, source = output(
        "dpkg-query", "-W", "-f", "${Package}\n${Version}\n${Architecture}\n${source:Package}", package).split("\n")
    purl = f"pkg:deb/debian/{name}@{version.replace('+', '%2B')}?arch={architecture}&distro=debian-{release}"
    return {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl,
            "properties": [{"name": "debian:source", "value": source}]}


def main():
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    version, *programs = sys.argv[1:]
    release = re.search(r'VERSION_ID="?([\d.]+)', Path("/etc/os-release").read_text())[1]
    packages = {package_of(names) for program in programs for names in libraries(program)}
    packages |= compiled_in()
    components = [component(package, release) for package in sorted(packages)]
    gcc = output(os.environ.get("CXX", "c++"), "-dumpfullversion").strip()
    for name in "libstdc++", "libgcc":
        purl = f"pkg:generic/{name.replace('+', '%2B')}@{gcc}"
        components.append({"type": "library", "bom-ref": purl, "name": name, "version": gcc, "purl": purl})
    for name, pinned in json.loads((ROOT / "web/package.json").read_text())["dependencies"].items():
        purl = f"pkg:npm/{name}@{pinned}"
        components.append({"type": "library", "bom-ref": purl, "name": name, "version": pinned, "purl": purl})
    program = {"type": "application", "bom-ref": "armazem", "name": "armazem", "version": version}
    document = {"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "metadata": {"component": program},
                "components": components,
                "dependencies": [{"ref": "armazem", "dependsOn": [one["bom-ref"] for one in components]}]}
    print(json.dumps(document, indent=2))


if __name__ == "__main__":
    main()
