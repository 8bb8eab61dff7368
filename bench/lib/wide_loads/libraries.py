"""The loads of both libraries: the name of a method in Python, and its arguments as JSON."""

import json
import re
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from lib.processes import Failed
from lib.wide_loads.command_line import run_checked
from lib.wide_loads.data import Data
from lib.wide_loads.load import Load, Round, process_nanoseconds

CLIENTS = Path(__file__).resolve().parents[3] / "clients"
sys.path.append(str(CLIENTS / "python/src"))

from armazem import Store, Transaction  # noqa: E402

# One server has no queue, and `close` sends nothing.
UNMEASURED = {"put_queued", "delete_queued", "close"}

LOADS = [
    Load('get ["{key}"]'),
    Load('get ["{string}"]', is_whole=True),
    Load('put ["{key}", "{value}"]'),
    Load('delete ["{new}"]'),
    Load('add ["{counter}"]'),
    Load('touch ["{key}", 9000]'),
    Load('update ["{key}"]'),
    Load('get_many [["{key}", "{other_key}"]]'),
    Load('put_many [{{"{key}": "{value}", "{other_key}": "{value}"}}]'),
    Load('delete_many [["{new}"]]'),
    Load('transact ["{key}", "{value}"]'),
    Load('lock ["{new}"]'),
    Load('watch ["{keys}"]'),
    Load('keys ["{keys}"]', is_whole=True),
    Load('items ["{keys}"]', is_whole=True),
    Load('members ["{zset}"]', is_whole=True),
]


class PythonLibrary:
    def __init__(self, data: Data, url: str) -> None:
        self._data = data
        self._store = Store(url)

    def offered(self) -> set[str]:
        return {name for name in dir(Store) if not name.startswith("_")} - UNMEASURED

    def covered_by(self, load: Load) -> Iterable[str]:
        return load.text.split()[:1]

    def prepare(self, load: Load) -> Round:
        method, _, text = self._data.expand(load.text).partition(" ")
        arguments = json.loads(text)

        def call() -> int:
            if method == "update":
                self._store.update(arguments[0], lambda old: old)
            elif method == "transact":
                self._store.transact(Transaction().put(*arguments))
            elif method == "lock":
                with self._store.lock(*arguments):
                    pass
            elif method == "watch":
                with self._store.watch(*arguments) as changes:
                    next(changes)
            elif isinstance(result := getattr(self._store, method)(*arguments), Iterator):
                list(result)
            return 1

        return call

    def client_nanoseconds(self) -> int:
        return time.process_time_ns()

    def close(self) -> None:
        self._store.close()


class TypeScriptLibrary:
    """A process of Node.js makes one call for each line that it gets."""

    def __init__(self, data: Data, url: str) -> None:
        self._data = data
        folder = CLIENTS / "typescript"
        if not (folder / "node_modules").exists():
            run_checked(["npm", "--prefix", str(folder), "ci"])
        run_checked(["npm", "--prefix", str(folder), "run", "build"])
        command = ["node", str(Path(__file__).with_name("library_calls.mts")), str(folder / "dist/store.js"), url]
        self._node = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self._methods = self._answer().split()

    def offered(self) -> set[str]:
        names = {re.sub("[A-Z]", lambda capital: "_" + capital[0].lower(), name) for name in self._methods}
        return {"items" if name == "entries" else name for name in names} - UNMEASURED

    def covered_by(self, load: Load) -> Iterable[str]:
        return load.text.split()[:1]

    def prepare(self, load: Load) -> Round:
        method, _, arguments = self._data.expand(load.text).partition(" ")
        method = "entries" if method == "items" else re.sub("_(.)", lambda letter: letter[1].upper(), method)

        def call() -> int:
            print(f'["{method}", {arguments}]', file=self._node.stdin, flush=True)
            self._answer()
            return 1

        return call

    def _answer(self) -> str:
        line = self._node.stdout.readline() if self._node.stdout else ""
        if not line:
            raise Failed("Node.js has ended")
        return line

    def client_nanoseconds(self) -> int:
        return process_nanoseconds(self._node.pid)

    def close(self) -> None:
        self._node.kill()
        self._node.communicate()
