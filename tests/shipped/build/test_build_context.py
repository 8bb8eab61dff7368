"""The files that .dockerignore admits are enough to build the image. Needs no Docker and compiles nothing."""

import os
import re
import shlex
import shutil
import subprocess

import pytest

from build_context import admitted, instructions
from support.server import ROOT

DOCKERFILE = instructions(ROOT / "deploy/Dockerfile")
IGNORE = (ROOT / ".dockerignore").read_text()
SECONDS = 300


def run(command, folder):
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=SECONDS, check=False)
    assert done.returncode == 0, f"{shlex.join(command)}\n{done.stderr}"
    return done.stdout


def cmake_calls():
    """The Dockerfile's calls of cmake: those that configure, and those that build."""
    commands = [part for keyword, rest in DOCKERFILE if keyword == "RUN" for part in rest.split("&&")]
    calls = [shlex.split(re.sub(r"\$\w+", "", part)) for part in commands if part.split()[0] == "cmake"]
    calls = [call for call in calls if "--install" not in call]
    return [call for call in calls if "--build" not in call], [call for call in calls if "--build" in call]


def copy(files, folder):
    for file in files:
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / file, folder / file)


def with_includes(files, folder, checkout):
    """Adds the project's files that these include, directly or not. A unity build also includes its sources."""
    include_paths = re.findall(r" -I(\S+)", next(folder.glob("build/*/compile_commands.json")).read_text())
    include_paths = {os.path.relpath(path, folder) for path in include_paths}
    found = files & checkout
    waiting = [file for file in files if file.endswith((".cc", ".cxx")) and (folder / file).exists()]
    while waiting:
        file = waiting.pop()
        for name in re.findall(r'^#include "(.+)"', (folder / file).read_text("utf-8"), re.MULTILINE):
            places = {os.path.relpath(folder / path / name, folder) for path in (os.path.dirname(file), *include_paths)}
            waiting += (places & checkout) - found
            found |= places & checkout
    return found


@pytest.fixture(scope="module")
def checkout():
    """All files of the project, as paths below its root."""
    if not (ROOT / ".git").exists():
        pytest.skip("this is no Git checkout, so the files of the project are not known")
    listed = run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], ROOT).split("\0")
    return {file for file in listed if (ROOT / file).is_file()}


@pytest.fixture(scope="module")
def context(checkout, tmp_path_factory):
    """A folder with exactly the admitted files, configured as the Dockerfile does it."""
    folder = tmp_path_factory.mktemp("context").resolve()
    copy(admitted(checkout, IGNORE), folder)
    for call in cmake_calls()[0]:
        run(call, folder)
    return folder


@pytest.fixture(scope="module")
def needed(checkout, context):
    """The files that the same build reads in a whole checkout. A glob finds fewer in the context, without an error."""
    copy(checkout - admitted(checkout, IGNORE), context)
    configures, builds = cmake_calls()
    run(configures[-1], context)
    inputs = set()
    for call in builds:
        build = context / call[call.index("--build") + 1]
        targets = call[call.index("--target") + 1 :]
        lines = run(["ninja", "-t", "inputs", *targets], build).splitlines()
        inputs |= {os.path.relpath(build / shlex.split(line)[0], context) for line in lines}
    copied = [rest.split()[:-1] for keyword, rest in DOCKERFILE if keyword == "COPY" and "--from" not in rest]
    return with_includes(inputs, context, checkout) | ({file for files in copied for file in files} & checkout)


def test_cmake_accepts_the_context(context):
    for call in cmake_calls()[1]:
        assert (context / call[call.index("--build") + 1] / "build.ninja").exists()


def test_the_context_has_every_file_that_the_build_reads(checkout, needed):
    missing = sorted(needed - admitted(checkout, IGNORE))
    assert missing == [], "admit these files in .dockerignore"


@pytest.mark.parametrize(
    "left_out",
    [
        "docs",
        "src/app/main.cc",
        "src/core/limits.h",
        "bench/load/*.h",
        "web/console/*.js",
        "web/cmake/embed.cmake",
        "deploy/single-server.sh",
    ],
)
def test_a_file_that_is_left_out_is_noticed(checkout, needed, left_out):
    noticed = needed & (admitted(checkout, IGNORE) - admitted(checkout, f"{IGNORE}\n{left_out}"))
    assert noticed


def test_data_and_passwords_stay_out_of_the_context():
    private = {"data/CURRENT", "data-docker/secrets/etcd", "data-cluster/secrets/etcd", ".git/config", "keys.jsonl"}
    assert admitted(private | {"build/release/bin/armazem", "web/node_modules/marked/index.js"}, IGNORE) == set()


def test_an_image_without_build_arguments_has_the_version_of_the_project():
    version = re.search(r"project\(armazem VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    assert ("ARG", f"VERSION={version}") in DOCKERFILE
