"""Adds what is new to the files in lists/: flags, routes, metrics and all else that users' programs rely on.

    python3 tests/compatibility/surface.py

It never removes a line. ARMAZEM_BIN names the program. The metrics of a cluster need a test cluster (README.md).
"""

import sys
from pathlib import Path

if __name__ == "__main__":
    checkout = Path(__file__).resolve().parents[2]
    sys.path[:1] = [str(checkout / folder) for folder in ("tests", "scripts", "clients/python/src")]

from compatibility import surface_clients, surface_program
from compatibility.servers import Unavailable

LISTS = Path(__file__).parent / "lists"
PARTS = {
    "commands": surface_program.commands,
    "settings": surface_program.settings,
    "scripts": surface_program.scripts,
    "exit-codes": surface_program.exit_codes,
    "routes": surface_program.routes,
    "problems": surface_program.problems,
    "server-metrics": surface_program.server_metrics,
    "cluster-metrics": surface_program.cluster_metrics,
    "python": surface_clients.python,
    "typescript": surface_clients.typescript,
}


def recorded(file):
    return set(file.read_text("utf-8").splitlines()) if file.exists() else set()


def complaints(file, today):
    before = recorded(file)
    return [f"removed, but users' programs rely on it: {item}" for item in sorted(before - today)] + [
        f"new; record it with `python3 tests/compatibility/surface.py`: {item}" for item in sorted(today - before)
    ]


def record(file, today):
    """Returns the new items."""
    before = recorded(file)
    file.write_text("".join(f"{item}\n" for item in sorted(before | today)), "utf-8")
    return sorted(today - before)


def main():
    for name, collect in PARTS.items():
        try:
            for item in record(LISTS / f"{name}.txt", set(collect())):
                print(f"added {item}")
        except Unavailable as missing:
            print(f"skipped {name}: {missing}")


if __name__ == "__main__":
    main()
