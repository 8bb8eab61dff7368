"""The loads of the command line. Each call is a whole process, and valkey-cli is its peer."""

import json
import resource
import subprocess
from collections.abc import Iterable
from pathlib import Path

from lib.armazem import clean_environment
from lib.processes import Failed, wait_until
from lib.wide_loads.data import Data
from lib.wide_loads.load import Load, Round
from support.resp import encode

TIMEOUT_SECONDS = 120
WRITE_INTERVAL_SECONDS = 0.1
IMPORT_RATIO_MAX = 1.5

LOADS = [
    Load("get {key}", "GET {key}"),
    Load("get {string}", "GET {string}", is_whole=True),
    Load("get {hash}", "HGETALL {hash}", is_whole=True),
    Load("put {key} {value}", "SET {key} {value}"),
    Load("add {counter}", "INCR {counter}"),
    Load("touch {key} --ttl 9000", "EXPIRE {key} 9000"),
    Load("lock {new} -- true"),
    Load("list {keys} --limit 50", "SCAN 0 COUNT 50"),
    Load("list {keys}", "KEYS {keys}*", is_whole=True),
    Load("watch {target} --count 1"),
    Load("export --prefix {keys}", is_whole=True),
    Load("import --format jsonl FILE", "--pipe FILE", is_whole=True, ratio_max=IMPORT_RATIO_MAX),
    Load("delete --prefix {doomed_keys} --yes", is_whole=True, refills="doomed_keys"),
]


def run_checked(command: list[str], given: bytes = b"") -> bytes:
    done = subprocess.run(
        command, input=given, capture_output=True, env=clean_environment(), timeout=TIMEOUT_SECONDS, check=False
    )
    if done.returncode != 0:
        raise Failed(f"{' '.join(command)}: {done.stderr.decode(errors='replace')[-300:]}")
    return done.stdout


class ChildProcesses:
    def client_nanoseconds(self) -> int:
        used = resource.getrusage(resource.RUSAGE_CHILDREN)
        return round((used.ru_utime + used.ru_stime) * 1e9)

    def covered_by(self, load: Load) -> Iterable[str]:
        return load.text.split()[:1]

    def close(self) -> None:
        """Each process has ended with its call."""


class CommandLine(ChildProcesses):
    def __init__(self, data: Data, program: Path, url: str, folder: Path) -> None:
        self._data = data
        self._program = str(program)
        self._url = url
        self._file = folder / "entries.jsonl"

    def offered(self) -> set[str]:
        section = run_checked([self._program, "--help"]).decode().partition("Keys and values:\n")[2]
        return {line.split()[0] for line in section.partition("\n\n")[0].splitlines()}

    def prepare(self, load: Load) -> Round:
        name, *words = self._data.expand(load.text).split()
        if name == "import":
            prefix = self._data.key_of("imported:")
            lines = (json.dumps({"key": prefix + key, "value": value}) + "\n" for key, value in self._data.entries())
            self._file.write_text("".join(lines), "utf-8")
            words[-1] = str(self._file)

        def run() -> int:
            command = [self._program, name, "--url", self._url, *words]
            if name == "watch":
                self._write_until_seen(command, words[0])
            else:
                run_checked(command)
            return 1

        return run

    def _write_until_seen(self, command: list[str], key: str) -> None:
        quiet = subprocess.DEVNULL
        with subprocess.Popen(command, stdout=quiet, stderr=quiet, env=clean_environment()) as watch:

            def has_ended() -> bool:
                self._data.redis("SET", key, 1)
                return watch.poll() is not None

            try:
                wait_until(has_ended, TIMEOUT_SECONDS, "the end of the watch", WRITE_INTERVAL_SECONDS)
            finally:
                watch.kill()
        if watch.returncode != 0:
            raise Failed(f"{' '.join(command)}: exit code {watch.returncode}")


class ValkeyCommandLine(ChildProcesses):
    def __init__(self, data: Data, program: Path, port: int) -> None:
        self._data = data
        self._command = [str(program), "-e", "-h", "127.0.0.1", "-p", str(port)]

    def offered(self) -> set[str]:
        return set()

    def prepare(self, load: Load) -> Round:
        words, given = self._data.expand(load.text).split(), b""
        if words[0] == "--pipe":
            prefix = self._data.key_of("imported:")
            words, given = (
                words[:1],
                b"".join(encode("SET", prefix + key, value) for key, value in self._data.entries()),
            )

        def run() -> int:
            run_checked([*self._command, *words], given)
            return 1

        return run
