"""mypy and tsc. They read the files that a new file imports, but report only on the files that they are given."""

import json
import os
import re
import tempfile
from collections import defaultdict
from pathlib import Path

from lint_run import ROOT, findings_of
from lint_tools import NODE_PACKAGE, from_npm, from_pypi
from support.cache import CACHE


def import_root(path: Path) -> Path:
    """The folder that Python must have on its path to import this file."""
    return next(folder for folder in path.parents if not (folder / "__init__.py").exists())


def mypy(repository: Path, files: list[Path]) -> list[str]:
    # One run cannot have two modules of one name, such as bench/cluster.py and scripts/cluster/.
    groups = defaultdict(list)
    for file in files:
        groups[import_root(repository / file)].append(file)
    command: list[str | Path] = [from_pypi("mypy"), "--config-file", ROOT / "mypy.ini", "--no-error-summary"]
    findings = []
    for folder, group in groups.items():
        # The cache knows modules by name, too.
        cache = CACHE / "mypy" / os.path.relpath(folder, repository).replace("/", "-")
        findings += findings_of([*command, "--cache-dir", cache, "--", *group], repository, statuses=(1, 2))
    return findings


def tsc(repository: Path, files: list[Path]) -> list[str]:
    program = from_npm("tsc")
    project = {
        "extends": str(ROOT / "jsconfig.json"),
        "compilerOptions": {"typeRoots": [str(NODE_PACKAGE / "node_modules/@types")]},
        "files": [str(repository / file) for file in files],
        "include": [],
    }
    with tempfile.TemporaryDirectory() as folder:
        project_file = Path(folder) / "tsconfig.json"
        project_file.write_text(json.dumps(project))
        lines = findings_of([program, "--project", project_file, "--pretty", "false"], repository, statuses=(1, 2))
    return without_imported_files(lines, files)


def without_imported_files(lines: list[str], files: list[Path]) -> list[str]:
    """Keeps errors that belong to no source file, such as those in the configuration."""
    kept, wanted = [], True
    for line in lines:
        if found := re.match(r"(\S.*?\.[cm]?[jt]s)\((\d+),(\d+)\): (.*)", line):
            # tsc checks no types at all while any file has a syntax error. These have the numbers 1000 to 1999.
            wanted = Path(found[1]) in files or bool(re.match(r"error TS1\d{3}:", found[4]))
            line = "{}:{}:{}: {}".format(*found.groups())
        elif not line.startswith(" "):
            wanted = True
        if wanted:
            kept.append(line)
    return kept
