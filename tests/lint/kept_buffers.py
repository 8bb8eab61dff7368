"""Finds strings that are emptied by `text = std::string()`: that keeps their memory. core/text.h gives it back.

Usage: python3 tests/lint/kept_buffers.py
"""
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# An assignment, not a definition: nothing but the beginning of a statement stands before the name.
KEPT = re.compile(r"(?:^|[;{)])\s*\*?[\w.()>\[\]-]+ = std::string(?:\(\)|\{\});")


def main():
    bad = 0
    files = subprocess.run(["git", "ls-files", "src/*.cc", "src/*.h"], cwd=ROOT, check=True, capture_output=True, text=True).stdout.split()
    for name in files:
        for number, line in enumerate((ROOT / name).read_text().splitlines(), 1):
            if KEPT.search(line.partition("//")[0]):
                bad += 1
                print(f"{name}:{number}: this keeps the string's memory. Use free_buffer (core/text.h).")
    sys.exit(1 if bad else 0)


if __name__ == "__main__":
    main()
