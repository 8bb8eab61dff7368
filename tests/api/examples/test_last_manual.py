"""A program that follows the manual of the last release keeps working, unless the changelog names its upgrade step."""

import json
import re
import sys

import pytest

from api.clients.test_typescript_client import project, tsc  # noqa: F401 (fixtures)
from last_manual import CHANGED, RECORD, WITH_COMMANDS, blocks, is_kept, outcomes, run
from support import npm
from support.resp_checks import REDIS_PORT
from support.server import ROOT


def only_known(found, known):
    """An answer may gain fields."""
    if isinstance(found, dict) and isinstance(known, dict):
        return {name: only_known(found[name], known[name]) for name in found.keys() & known.keys()}
    if isinstance(found, list) and isinstance(known, list) and len(found) == len(known):
        return list(map(only_known, found, known))
    return found


@pytest.mark.parametrize("page", WITH_COMMANDS)
def test_commands_give_what_they_gave(page, start_server, tmp_path):
    recorded = json.loads(RECORD.read_text("utf-8"))[page]
    for found, known in zip(outcomes(page, start_server(*REDIS_PORT), tmp_path), recorded, strict=True):
        if is_kept(known["command"]):
            assert only_known(found, known) == known


def assert_prints_its_comments(page, language, server, command, comment, folder):
    code = "\n".join(filter(is_kept, blocks(page, language, server)))
    (file := folder / f"example.{language}").write_text(code, "utf-8")
    done = run([*command, file], server, folder)
    expected = re.findall(comment, code)
    assert expected and (done.returncode, done.stderr, done.stdout.splitlines()) == (0, "", expected)


@pytest.mark.parametrize("page", ["clients/python/README.md", "docs/use/clients.md", "docs/use/recipes.md"])
def test_python(page, start_server, tmp_path):
    assert_prints_its_comments(page, "python", start_server(), [sys.executable, "-B"], r"print\(.*\)  # (.+)", tmp_path)


def test_shell(start_server, tmp_path):
    assert_prints_its_comments("docs/use/recipes.md", "sh", start_server(), ["sh"], r"  # (.+)", tmp_path)


@pytest.mark.skipif(npm.MISSING is not None, reason=str(npm.MISSING))
@pytest.mark.parametrize("page", ["clients/typescript/README.md", "docs/use/clients.md"])
def test_typescript(page, start_server, project):  # noqa: F811
    assert_prints_its_comments(page, "ts", start_server(), ["node"], r"console\.log\(.*\);  // (.+)", project)


def test_the_changelog_has_each_exception():
    newest = " ".join((ROOT / "CHANGELOG.md").read_text("utf-8").split("\n## ")[1].split())
    assert [words for words in CHANGED.values() if words not in newest] == []
