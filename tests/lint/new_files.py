"""Tells new files from old ones. A file is old if it exists at the baseline commit, wherever it has moved since.

Git recognises a move if half of the content stays. So commit a move before you rewrite the file.
"""

import os
import shutil
import tempfile
from pathlib import Path

from lint_run import CannotCheck, run

BASELINE = "8fe25fe"
MOVES = ("--find-renames", "-l0", "--diff-filter=R", "--name-status", "-z")


def git(repository: Path, *arguments: str, index: Path | None = None) -> str:
    environment = {**os.environ, "GIT_INDEX_FILE": str(index)} if index else None
    return run(["git", *arguments], repository, environment=environment).stdout


def fields(output: str) -> list[str]:
    return output.split("\0")[:-1]


def after_moves(paths: set[str], moves: str) -> set[str]:
    """`moves` lists status, source and destination. Deleted files stay, because a revert may restore them."""
    words = fields(moves)
    moved = dict(zip(words[1::3], words[2::3], strict=True))
    return {moved.get(path, path) for path in paths}


def baseline_commit(repository: Path, baseline: str) -> str:
    git(repository, "rev-parse", "HEAD")
    ancestry = run(["git", "merge-base", "--is-ancestor", baseline, "HEAD"], repository, statuses=(0, 1, 128))
    if ancestry.returncode != 0:
        raise CannotCheck(
            f"The history lacks commit {baseline}, which tells old files from new ones. "
            "If this is a shallow clone, run: git fetch --unshallow"
        )
    return git(repository, "rev-parse", f"{baseline}^{{commit}}").strip()


def old_at_head(repository: Path, baseline: str) -> set[str]:
    """Follows each commit, because the edits of several commits can add up to more than git accepts as a move."""
    commit = baseline_commit(repository, baseline)
    old = {commit: set(fields(git(repository, "ls-tree", "-r", "--name-only", "-z", commit)))}
    history = git(repository, "rev-list", "--reverse", "--topo-order", "--ancestry-path", "--parents", f"{commit}..")
    for line in history.splitlines():
        commit, *parents = line.split()
        old[commit] = set()
        for parent in old.keys() & parents:
            old[commit] |= after_moves(old[parent], git(repository, "diff-tree", "-r", *MOVES, parent, commit))
    return old[commit]


def new_files(repository: Path, baseline: str) -> list[Path]:
    """Relative to `repository`. Includes untracked files that git does not ignore."""
    old = old_at_head(repository, baseline)
    with tempfile.TemporaryDirectory() as folder:
        # Git sees a move only between files of its index. We use a copy, so that the user's index does not change.
        index = Path(folder) / "index"
        shutil.copy2(repository / git(repository, "rev-parse", "--git-path", "index").strip(), index)
        git(repository, "add", "--all", "--intent-to-add", index=index)
        old = after_moves(old, git(repository, "diff", *MOVES, "HEAD", "--", index=index))
        present = set(fields(git(repository, "ls-files", "-z", index=index)))
    paths = (repository / name for name in sorted(present - old))
    return [path.relative_to(repository) for path in paths if path.is_file() and not path.is_symlink()]
