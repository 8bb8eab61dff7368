"""plan.py chooses by what the last commits changed, and by nothing else."""

import os
import re
import subprocess
import sys

import pytest

from ci import plan


class Repository:
    def __init__(self, folder):
        self.folder = folder
        self.git("init", "-q")

    def git(self, *arguments, **variables):
        identity = ["-c", "user.name=test", "-c", "user.email=test@armazem.example", "-c", "commit.gpgSign=false"]
        subprocess.run(["git", *identity, *arguments], cwd=self.folder, env=os.environ | variables, check=True)

    def change(self, *paths, **variables):
        for path in paths:
            file = self.folder / path
            file.parent.mkdir(parents=True, exist_ok=True)
            with file.open("a") as text:
                text.write("changed\n")
        self.git("add", ".")
        self.git("commit", "-q", "-m", "a change", **variables)

    def plan(self, minutes=1000):
        """[(stage, verdict), …]"""
        command = [sys.executable, plan.__file__, "--repository", self.folder, "--minutes", str(minutes)]
        printed = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout
        return [(name, verdict) for name, _, verdict in map(str.split, printed.splitlines())]


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path)


def test_the_newest_change_comes_first(repository):
    repository.change(".dockerignore")
    repository.change("deploy/grafana/a dashboard é.json")
    assert repository.plan() == [("deploy", "run"), ("docker", "run")]


def test_documents_need_no_further_stage(repository):
    repository.change("docs/use/api.md", "deploy/kubernetes/README.md")
    assert repository.plan() == []


@pytest.mark.parametrize("date", ["2001-01-01T00:00:00Z", "2090-06-01T00:00:00Z"])
def test_the_date_does_not_count(repository, date):
    repository.change(".dockerignore", GIT_AUTHOR_DATE=date, GIT_COMMITTER_DATE=date)
    assert repository.plan() == [("docker", "run")]


def test_old_changes_do_not_count(repository):
    repository.change(".dockerignore")
    for _ in range(plan.RECENT_COMMITS - 1):
        repository.change("README.md")
    assert repository.plan() == [("docker", "run")]
    repository.change("README.md")
    assert repository.plan() == []


def test_a_stage_that_does_not_fit_is_named_and_smaller_ones_run(repository):
    repository.change("deploy/grafana/armazem.json")
    repository.change(".dockerignore")
    repository.change(".clang-tidy")
    minutes = sum(stage.minutes for stage in plan.STAGES if stage.name in ("deploy", "hygiene"))
    assert repository.plan(minutes) == [("hygiene", "run"), ("docker", "left"), ("deploy", "run")]


def test_the_stage_of_the_newest_change_runs_however_long_it_is(repository):
    repository.change("deploy/single-server.sh")
    assert repository.plan(minutes=1) == [("docker", "run")]
    assert repository.plan(minutes=0) == [("docker", "left")]


@pytest.mark.parametrize("stage", plan.STAGES, ids=lambda stage: stage.name)
def test_the_table_names_what_exists(stage):
    assert re.search(rf"^stage_{stage.name}\(\)", (plan.ROOT / "test.sh").read_text(), re.MULTILINE)
    assert [pattern for pattern in stage.paths.split() if not any(plan.ROOT.glob(pattern))] == []
