"""Lets the real Dockerfile use what this machine has compiled already, whichever command builds it.

ccache compares compiler, options and sources, so a build that differs from this machine's is compiled anew.
"""

import contextlib
import os
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from docker_engine import ROOT, docker
from support.scratch import scratch_directory

BUILD_SECONDS = 3600
LABEL = "armazem-test=compiler-cache"
LOCALE = ("LANG", "LC_ALL", "LC_CTYPE", "LC_MESSAGES")  # ccache compares these, too.
WITH_CACHE = f"""FROM armazem-test/tools
LABEL {LABEL}
COPY compiled /compiled
ENV CCACHE_REMOTE_STORAGE=file:/compiled|read-only
"""


def _export_objects(into: Path) -> None:
    """The folder of the build is as deep in the sources as that of the image, so both have the same relative paths."""
    build = ROOT / f"build/for-the-image-{os.getpid()}"
    variables = os.environ | {"CCACHE_REMOTE_STORAGE": f"file:{into}", "CCACHE_RESHARE": "1"}
    into.mkdir()
    try:
        for step in (
            ["--preset", "package", "-B", build, "-DARMAZEM_SWAGGER_UI=OFF"],
            ["--build", build, "-t", "armazem"],
        ):
            subprocess.run(["cmake", *step], cwd=ROOT, env=variables, check=True, timeout=BUILD_SECONDS)
    finally:
        shutil.rmtree(build, ignore_errors=True)


@contextlib.contextmanager
def docker_with_compiler_cache(base: str) -> Iterator[Path]:
    """Yields a folder for PATH. Its `docker` adds the base image and the cache to each build of the Dockerfile."""
    name = f"armazem-test/tools:cached-{os.getpid()}"
    with scratch_directory() as folder:
        tools = ("--target", "tools", "-t", "armazem-test/tools", "--build-arg", f"BASE={base}")
        docker("build", "-q", *tools, "-f", ROOT / "deploy/Dockerfile", ROOT, seconds=BUILD_SECONDS)
        _export_objects(folder / "compiled")
        locale = [f"ENV {name}={os.environ[name]}\n" for name in LOCALE if name in os.environ]
        (folder / "Dockerfile").write_text("".join([WITH_CACHE, *locale]))
        docker("build", "-q", "-t", name, folder, seconds=BUILD_SECONDS)
        added = shlex.join(["--build-arg", f"BASE={base}", "--build-arg", f"TOOLS={name}"])
        (folder / "docker").write_text(
            f'#!/bin/sh\ncase "$*" in build*deploy/Dockerfile*) set -- "$@" {added} ;; esac\n'
            f'exec {shutil.which("docker")} "$@"\n'
        )
        (folder / "docker").chmod(0o755)
        try:
            yield folder
        finally:
            docker("image", "rm", "--no-prune", name)
            docker("image", "prune", "--force", "--filter", f"label={LABEL}")
