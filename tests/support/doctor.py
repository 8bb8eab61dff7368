"""Runs `armazem doctor` and reads its report."""

import json
from collections.abc import Mapping, Sequence
from urllib.parse import unquote, urlsplit

from support import commands


class Report:
    def __init__(self, printed: str) -> None:
        self.printed = printed
        self.lines: list[dict[str, str]] = [json.loads(line) for line in printed.splitlines()]

    @property
    def wrong(self) -> set[str]:
        """Warnings and problems, like "problem store fsync"."""
        return {_name(line) for line in self.lines if line["status"] in ("warning", "problem")}

    def text(self, name: str) -> str:
        """What the lines with this status, tier and check say; empty if there is none."""
        return "\n".join(f"{line['found']}. {line['advice']}" for line in self.lines if _name(line) == name)

    def assert_only(self, name: str, *words: str) -> None:
        assert self.wrong == {name}, self.printed
        assert all(word in self.text(name) for word in words), self.printed


def _name(line: Mapping[str, str]) -> str:
    return f"{line['status']} {line['tier']} {line['check']}"


def doctor(*args: object, env: Mapping[str, str] | None = None, prefix: Sequence[str] = ()) -> Report:
    """Also checks what holds for every run: the exit code, advice for all that is wrong, and no password."""
    patience = () if "--timeout" in args else ("--timeout", "30s")
    done = commands.finish(commands.start("doctor", "--json", *patience, *args, env=env, prefix=prefix))
    assert done.err == "", done
    report = Report(done.out)
    statuses = {line["status"] for line in report.lines}
    assert done.code == (1 if "problem" in statuses else 3 if "warning" in statuses else 0), done
    assert all(line["advice"] for line in report.lines if line["status"] in ("warning", "problem")), done
    for url in (str(arg) for arg in args if "://" in str(arg)):
        if password := urlsplit(url).password:
            assert password not in done.out and unquote(password) not in done.out, done
    return report
