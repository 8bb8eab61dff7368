"""Builds the programs of these tests, each once, in a folder of the user's cache. Lock files fix the versions."""

import fcntl
import functools
import hashlib
import json
import os
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from support import cache
from support.server import ROOT
from support.wait import SCALE

PROGRAMS = Path(__file__).resolve().parent / "programs"
CACHE = cache.CACHE / "applications"
BUILD_SECONDS = 900 * SCALE
LEFT_BY_TOOLS = {"target", "node_modules", "__pycache__"}
LOCKED = ["--require-hashes", "--requirement", "requirements.txt"]
# The optimizing compiler costs a short run more than it saves.
JAVA_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m"]


def need(*programs: str) -> None:
    for program in programs:
        if not shutil.which(program):
            pytest.skip(f"{program} is not installed")


def need_version(least: tuple[int, ...], *command: str) -> None:
    """`command` prints the version of its program."""
    need(command[0])
    version = re.findall(r"\d+(?:\.\d+)*", step(PROGRAMS, *command))[0]
    if tuple(map(int, version.split("."))) < least:
        pytest.skip(f"{command[0]} {version} is too old: the libraries need {'.'.join(map(str, least))}")


def step(folder: Path, *command: str | Path) -> str:
    environment = {**os.environ, "MAVEN_OPTS": " ".join([*JAVA_OPTIONS, os.environ.get("MAVEN_OPTS", "")])}
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, check=False, timeout=BUILD_SECONDS
    )
    assert done.returncode == 0, f"{command} failed:\n{done.stdout}{done.stderr}"
    return done.stdout


def built(source: Path, build: Callable[[Path], object], inputs: str = "*", tool: str = "") -> Path:
    """A copy of the files of `source` that match `inputs`, in which `build` has run.

    New contents, or another `tool`, get a new folder.
    """
    found = (path.relative_to(source) for path in source.rglob(inputs) if path.is_file() and path.suffix != ".md")
    files = {path: (source / path).read_bytes() for path in sorted(found) if LEFT_BY_TOOLS.isdisjoint(path.parts)}
    folder = CACHE / f"{source.name}-{hashlib.sha256((repr(files) + tool).encode()).hexdigest()[:16]}"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / f"{source.name}.lock", "w") as shared:
        fcntl.flock(shared, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            shutil.rmtree(folder, ignore_errors=True)
            for path, content in files.items():
                (folder / path).parent.mkdir(parents=True, exist_ok=True)
                (folder / path).write_bytes(content)
            build(folder)
            (folder / "complete").touch()
    return folder


@functools.cache
def project_python() -> str:
    """The path of the Python that .python-version names. CI needs it, so its absence fails a test."""
    name = f"python{(ROOT / '.python-version').read_text().strip()}"
    assert shutil.which(name), f"{name} is not installed, and .python-version asks for it"
    return step(ROOT, name, "-c", "import os, sys; print(os.path.realpath(sys.executable))").strip()


def install_requirements(folder: Path) -> None:
    step(folder, project_python(), "-m", "venv", "venv")
    step(folder, "venv/bin/pip", "install", "--only-binary=:all:", "--no-compile", *LOCKED)


def with_venv(name: str, install: Callable[[Path], object] = install_requirements) -> Path:
    """A virtual environment works only with the Python that made it."""
    interpreter = project_python() + step(ROOT, project_python(), "-VV")
    return built(PROGRAMS / name, install, "requirements.txt", interpreter)


def python_folder() -> Path:
    """It has the libraries in venv/, and the tests of redis-py's source package in tests/."""

    def install(folder: Path) -> None:
        install_requirements(folder)
        step(folder, "venv/bin/pip", "download", "--no-binary=redis", "--dest", "packages", *LOCKED)
        (source,) = folder.glob("packages/redis-*.tar.gz")
        step(folder, "tar", "--extract", "--file", source, "--strip-components=1", "--wildcards", "redis-*/tests")
        shutil.rmtree(folder / "packages")

    return with_venv("python", install)


def python() -> list[str | Path]:
    return [python_folder() / "venv/bin/python", "-I"]


def python_jobs(program: str) -> list[str | Path]:
    """The program runs from the checkout, so that only a change of the libraries installs them again."""
    folder = with_venv("python-jobs")
    return [folder / "venv/bin/python", PROGRAMS / "python-jobs" / program]


def node(program: str, source: Path = PROGRAMS / "node") -> list[str | Path]:
    need("npm")
    need_version((26,), "node", "--version")
    folder = built(source, lambda folder: step(folder, "npm", "ci", "--ignore-scripts", "--no-audit"))
    return ["node", folder / program]


def node_jobs(program: str) -> list[str | Path]:
    return node(program, PROGRAMS / "node-jobs")


def sidekiq(program: str) -> list[str | Path]:
    """The library is the distribution's."""
    need("ruby", "sidekiq")
    return ["ruby", PROGRAMS / "ruby" / program]


def node_dashboard(program: str) -> list[str | Path]:
    return node(program, PROGRAMS / "node-dashboards")


def python_dashboards() -> Path:
    return with_venv("python-dashboards") / "venv/bin/python"


def prefect() -> list[str | Path]:
    folder = with_venv("prefect")
    return [folder / "venv/bin/python", PROGRAMS / "prefect/consumers.py"]


def gitea() -> Path:
    """It is conda-forge's build, and uses the system's git."""

    def install(folder: Path) -> None:
        channel = ["--override-channels", "--channel=conda-forge"]
        step(folder, "micromamba", "create", "--yes", "--no-deps", "--prefix=./prefix", *channel, "--file=packages.txt")

    need("micromamba", "git")
    return built(PROGRAMS / "gitea", install) / "prefix/bin/gitea"


def laravel(program: str = "laravel.php") -> list[str | Path]:
    """The libraries are the distribution's."""
    need("php")
    probe = "echo extension_loaded('redis') && stream_resolve_include_path('Illuminate/autoload.php');"
    if step(PROGRAMS, "php", "-r", probe) != "1":
        pytest.skip("phpredis or Laravel is not installed (Debian packages php-redis and php-laravel-framework)")
    return ["php", PROGRAMS / "php" / program]


def php() -> list[str | Path]:
    """The libraries are the distribution's."""
    need("php")
    probe = "echo extension_loaded('redis') && stream_resolve_include_path('Symfony/Component/Cache/autoload.php');"
    if step(PROGRAMS, "php", "-r", probe) != "1":
        pytest.skip("phpredis or Symfony's cache is not installed (Debian packages php-redis and php-symfony-cache)")
    return ["php", PROGRAMS / "php/checks.php"]


def go(source: Path = PROGRAMS / "go") -> list[str | Path]:
    need_version((1, 27), "go", "version")
    return [built(source, lambda folder: step(folder, "go", "build", "-o", "checks", ".")) / "checks"]


def asynq() -> list[str | Path]:
    return go(PROGRAMS / "asynq")


def download_or_skip(folder: Path, *modules: str) -> None:
    """For old modules, which not every proxy serves. A module that differs from go.sum fails the test."""
    command = ["go", "mod", "download", *modules]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=BUILD_SECONDS)
    assert "checksum mismatch" not in done.stderr, done.stderr
    if done.returncode != 0:
        pytest.skip(f"a Go module cannot be downloaded: {done.stderr.strip()}")


def go_ycsb() -> Path:
    """A folder with go-ycsb and its workloads. Its drivers for other databases would take minutes to compile."""

    def build(folder: Path) -> None:
        download_or_skip(folder, "github.com/pingcap/go-ycsb", "github.com/go-redis/redis/v9")
        module = Path(json.loads(step(folder, "go", "mod", "download", "-json", "github.com/pingcap/go-ycsb"))["Dir"])
        for source in (module / "cmd/go-ycsb").glob("*.go"):
            (folder / source.name).write_text(re.sub(r'_ "\S+/db/(?!redis")\w+"', "", source.read_text()))
        for workload in (module / "workloads").glob("workload?"):
            shutil.copyfile(workload, folder / workload.name)
        step(folder, "go", "build", "-o", "go-ycsb", ".")

    need_version((1, 27), "go", "version")
    return built(PROGRAMS / "ycsb", build)


def spring_boot(source: Path, jar: str) -> list[str | Path]:
    need("java")
    need_version((25,), "javac", "--version")
    need_version((3, 10), "mvn", "--version")
    folder = built(source, lambda folder: step(folder, "mvn", "--batch-mode", "--strict-checksums", "-q", "package"))
    return ["java", *JAVA_OPTIONS, "-jar", folder / "target" / jar]


def java() -> list[str | Path]:
    return spring_boot(PROGRAMS / "java", "checks.jar")


def spring_session_example() -> list[str | Path]:
    return spring_boot(ROOT / "examples/spring-session", "shop.jar")


# Bull has its version in its name, so that pytest's -k can tell it from BullMQ.
LONG_WEEKENDS: dict[str, Callable[[], list[str | Path]]] = {
    "sidekiq": lambda: sidekiq("weekend.rb"),
    "bullmq": lambda: node_jobs("bullmq-weekend.mjs"),
    "bull4": lambda: node_jobs("bull-weekend.mjs"),
    "celery": lambda: python_jobs("celery_weekend.py"),
    "rq": lambda: python_jobs("rq_weekend.py"),
    "laravel": lambda: laravel("laravel_weekend.php"),
}
