"""Finds functions and types that two files of one CMake target define in unnamed namespaces.

The release build compiles the files of a target together, so equal names there are an error or, worse, an overload: a call
then silently chooses the neighbour's function. Usage: python3 tests/lint/unique_names.py
"""
import collections
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TYPE = re.compile(r"(?:struct|class|enum(?: class)?) (\w+)[^;]*$")
FUNCTION = re.compile(r"[\w\[][^=;]*?[\s*&](\w+)\(")


def targets():
    """{target: its own sources}, from the lists in the CMakeLists.txt files. Targets without a unity build are left out."""
    for listing in subprocess.run(["git", "ls-files", "*CMakeLists.txt"], cwd=ROOT, check=True, capture_output=True, text=True).stdout.split():
        folder = (ROOT / listing).parent
        text = (ROOT / listing).read_text()
        for name, body in re.findall(r"^armazem_(?:layer|program|test|test_cases)\((\S+)(.*?)\)$", text, re.S | re.M):
            if f"({name} PROPERTIES UNITY_BUILD OFF)" not in text:
                yield name, [path for path in (folder / word for word in body.split() if word.endswith(".cc")) if path.exists()]


def private_names(path):
    """Of definitions at the top level of unnamed namespaces; our layout starts them in the first column."""
    inside = False
    for line in path.read_text().splitlines():
        if line == "namespace {":
            inside = True
        elif line == "}  // namespace":
            inside = False
        elif inside and (found := TYPE.match(line) or FUNCTION.match(line)) and not line.startswith(("TEST", "INSTANTIATE", "//", "void PrintTo(")):
            yield found[1]


def main():
    bad = 0
    for target, sources in targets():
        files = collections.defaultdict(set)
        for path in sources:
            for name in private_names(path):
                files[name].add(str(path.resolve().relative_to(ROOT)))
        for name, where in files.items():
            if len(where) > 1:
                bad += 1
                print(f"{target}: '{name}' is defined in {' and '.join(sorted(where))}. Rename one, or share it.")
    sys.exit(1 if bad else 0)


if __name__ == "__main__":
    main()
