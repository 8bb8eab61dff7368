"""Lets the real Dockerfile use what this machine or an earlier image has compiled, whichever command builds it.

ccache compares compiler, options, sources and headers, so whatever differs in the container is compiled anew. The
image has its compiler in /opt/gcc, so this machine needs it there, too: `scripts/toolchain.sh /opt`.
"""

import contextlib
import os
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from docker_engine import ROOT, docker
from support.cache import FOR_THE_PACKAGE, LINK_CACHE
from support.scratch import scratch_directory

BUILD_SECONDS = 3600
OBJECTS = FOR_THE_PACKAGE / "objects"
LABEL = "armazem-test=compiler-cache"
LOCALE = ("LANG", "LC_ALL", "LC_CTYPE", "LC_MESSAGES")  # ccache compares these, too.
WITH_OBJECTS = f"""FROM armazem-test/tools
LABEL {LABEL}
COPY . /cache
ENV CCACHE_REMOTE_STORAGE=file:/cache/{OBJECTS.name}|update-mtime ARMAZEM_LINK_CACHE=/cache/{LINK_CACHE.name}
"""


def _add_objects_of_this_machine() -> None:
    """The folder of the build is as deep in the sources as that of the image, so both have the same relative paths."""
    build = ROOT / f"build/for-the-image-{os.getpid()}"
    variables = os.environ | {"CCACHE_REMOTE_STORAGE": f"file:{OBJECTS}", "CCACHE_RESHARE": "1"}
    variables["ARMAZEM_LINK_CACHE"] = str(LINK_CACHE)
    configure = ["--preset", "package", "-B", str(build), "-DARMAZEM_SWAGGER_UI=OFF"]
    try:
        for step in configure, ["--build", str(build), "--target", "armazem"]:
            subprocess.run(["cmake", *step], cwd=ROOT, env=variables, check=True, timeout=BUILD_SECONDS)
    finally:
        shutil.rmtree(build, ignore_errors=True)


def _keep_objects_of(image: str) -> None:
    container = docker("create", image, "true").stdout.strip()
    try:
        docker("cp", f"{container}:/cache/{OBJECTS.name}/.", OBJECTS)
    finally:
        docker("rm", container)
    subprocess.run(["ccache", "--trim-dir", OBJECTS, "--trim-max-size", "400M"], check=True, timeout=300)


def _build_stage(stage: str, name: str, *options: str) -> None:
    dockerfile = ROOT / "deploy/Dockerfile"
    docker("build", "-q", "--target", stage, "-t", name, *options, "-f", dockerfile, ROOT, seconds=BUILD_SECONDS)


@contextlib.contextmanager
def docker_with_compiler_cache(images: dict[str, str]) -> Iterator[Path]:
    """Yields a folder for PATH. Its `docker` adds these base images and the cache to each build of the Dockerfile."""
    tools, built = (f"armazem-test/{name}:{os.getpid()}" for name in ("tools", "build"))
    bases = [f"--build-arg={name}={images[f'{name}_IMAGE']}" for name in ("BASE", "MICROMAMBA")]
    options = [*bases, f"--build-arg=TOOLS={tools}"]
    with ThreadPoolExecutor() as pool:  # Installing the tools takes minutes, and leaves a core idle.
        installing = pool.submit(_build_stage, "tools", "armazem-test/tools", *bases)
        _add_objects_of_this_machine()
        installing.result()
    with scratch_directory() as folder:
        locale = [f"ENV {name}={os.environ[name]}\n" for name in LOCALE if name in os.environ]
        (folder / "Dockerfile").write_text("".join([WITH_OBJECTS, *locale]))
        (folder / "docker").write_text(
            f'#!/bin/sh\ncase "$*" in build*deploy/Dockerfile*) set -- "$@" {shlex.join(options)} ;; esac\n'
            f'exec {shutil.which("docker")} "$@"\n'
        )
        (folder / "docker").chmod(0o755)
        try:
            docker("build", "-q", "-t", tools, "-f", folder / "Dockerfile", FOR_THE_PACKAGE, seconds=BUILD_SECONDS)
            _build_stage("build", built, *options)
            _keep_objects_of(built)
            yield folder
        finally:
            docker("image", "rm", "--no-prune", tools, built, check=False)
            docker("image", "prune", "--force", "--filter", f"label={LABEL}")
