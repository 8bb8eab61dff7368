"""The linters and formatters that need no build. Each returns its findings as lines that start with `file:line`."""

import json
import os
import re
from pathlib import Path

from lint_run import ROOT, CannotCheck, findings_of, run
from lint_tools import from_debian, from_npm, from_pypi


def clang_format(repository: Path, files: list[Path], fix: bool) -> list[str]:
    command: list[str | Path] = [from_debian("clang-format-22"), f"--style=file:{ROOT / '.clang-format'}"]
    lines = findings_of([*command, *(["-i"] if fix else ["--dry-run", "--Werror"]), "--", *files], repository)
    # It reports every misplaced space. The first one of each file is enough.
    first: dict[str, str] = {}
    for line in lines:
        if found := re.match(r"(.+):\d+:\d+: error: ", line):
            first.setdefault(found[1], line)
    return list(first.values()) or lines


def ruff(subcommand: str, repository: Path, files: list[Path], *options: str) -> list[str]:
    common = ["--config", str(ROOT / "ruff.toml"), "--no-cache", "--output-format=concise"]
    return findings_of([from_pypi("ruff"), subcommand, *common, *options, "--", *files], repository, statuses=(1, 2))


def ruff_check(repository: Path, files: list[Path], fix: bool) -> list[str]:
    return ruff("check", repository, files, "--quiet", "--fix" if fix else "--no-fix")


def ruff_format(repository: Path, files: list[Path], fix: bool) -> list[str]:
    return ruff("format", repository, files, *([] if fix else ["--check"]))


def shellcheck(repository: Path, files: list[Path]) -> list[str]:
    return findings_of([from_debian("shellcheck"), "--format=gcc", "--", *files], repository)


def eslint(repository: Path, files: list[Path]) -> list[str]:
    options = ["--config", str(ROOT / "eslint.config.mjs"), "--format=json"]
    done = run([from_npm("eslint"), *options, "--", *files], repository, statuses=(0, 1))
    try:
        results = json.loads(done.stdout)
    except ValueError:
        raise CannotCheck(f"eslint failed:\n{done.stdout}{done.stderr}") from None
    return [
        f"{os.path.relpath(result['filePath'], repository)}:{message.get('line', 1)}:{message.get('column', 1)}: "
        f"{message['message']} [{message.get('ruleId') or 'eslint'}]"
        for result in results
        for message in result["messages"]
    ]
