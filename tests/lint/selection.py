"""Chooses the files of one run of lint.py: all of them, or those that have changed since a commit."""

import dataclasses
from pathlib import Path

from lint_run import run
from new_files import fields, git, new_files

# Each work tree has its own reference of this name. Git neither pushes nor clones it.
LAST_PASSED = "refs/worktree/linted"


@dataclasses.dataclass(frozen=True)
class Selection:
    """All paths are relative to the repository."""

    present: frozenset[Path]
    new: frozenset[Path]
    wanted: list[Path]  # The latest change comes first, because it most likely has a finding. Some may be deleted.
    is_everything: bool


def listed(repository: Path, command: str, *arguments: str) -> list[Path]:
    return [Path(name) for name in fields(git(repository, command, "-z", *arguments)) if name]


def changed_since(repository: Path, commit: str) -> list[Path]:
    """Includes changes that are not committed, and untracked files."""
    untracked = listed(repository, "ls-files", "--others", "--exclude-standard")
    return untracked + listed(repository, "diff", "--name-only", "--no-renames", commit, "--")


def common_ancestor(repository: Path, *commits: str) -> str:
    """The answer is empty if one of the commits does not exist."""
    return run(["git", "merge-base", *commits], repository, statuses=(0, 1, 128)).stdout.strip()


def default_base(repository: Path) -> str:
    """This is the last commit that passed. A first run checks what is not pushed, and at least the last commit."""
    candidates = (("HEAD", LAST_PASSED), ("HEAD~1", "@{upstream}"), ("HEAD~1", "main"), ("HEAD~1", "HEAD"))
    return next(filter(None, (common_ancestor(repository, *commits) for commits in candidates)), "HEAD")


def clean_head(repository: Path) -> str | None:
    """Returns the commit that the work tree holds, or None if it has changes, which could hide a fault of HEAD."""
    return None if changed_since(repository, "HEAD") else git(repository, "rev-parse", "HEAD").strip()


def remember_pass(repository: Path, commit: str) -> None:
    git(repository, "update-ref", LAST_PASSED, commit)


def select(repository: Path, baseline: str, since: str | None, paths: list[Path]) -> Selection:
    new = frozenset(new_files(repository, baseline))
    names = listed(repository, "ls-files", "--cached", "--others", "--exclude-standard")
    present = [name for name in names if (repository / name).is_file()]
    wanted = set(changed_since(repository, since) if since else present)
    if paths:
        wanted = {name for name in wanted if any((repository / name).is_relative_to(path) for path in paths)}
    history = listed(repository, "log", "--format=", "--name-only", "--no-renames", f"{since or baseline}..")
    by_age = dict.fromkeys([*changed_since(repository, "HEAD"), *history, *sorted(wanted)])
    return Selection(frozenset(present), new, [name for name in by_age if name in wanted], not since and not paths)
