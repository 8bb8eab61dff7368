"""The examples of the last release's manual, and what the commands among them gave on that release.

After a release, record them again:

    ARMAZEM_BIN=PROGRAM PYTHONPATH=tests:tests/cluster python3 tests/api/examples/last_manual.py
"""

import contextlib
import json
import os
import re
import subprocess
import tempfile
from pathlib import Path

from released.history import LAST_RELEASE, extract
from support.commands import url_of
from support.server import ROOT, Server, binary, child_environment
from support.wait import SCALE

RECORD = Path(__file__).with_name("last_manual.json")
WITH_COMMANDS = ["README.md", "docs/use/api.md", "docs/use/command-line.md", "docs/reference/http.md"]
# The examples with these words have changed on purpose. Each has words of the changelog that give the upgrade step.
CHANGED: dict[str, str] = {}
# These differ from run to run, or are meant for people.
UNPROMISED = {"version", "commit", "written_at", "expires_at", "next", "request_id", "title", "detail"}
VERSION = r"[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}"


def is_kept(example):
    return not any(words in example for words in CHANGED)


def blocks(page, language, server):
    with tempfile.TemporaryDirectory() as folder:
        extract(LAST_RELEASE, Path(folder), page)
        text = (Path(folder) / page).read_text("utf-8")
    text = re.sub(r"http://127\.0\.0\.1:8000|localhost:8000", url_of(server), text)
    found = re.findall(rf"(?ms)^```{language}\n(.*?)^```$", text)
    assert found, f"{page} has no examples in {language}"
    return found


def run(command, server, folder):
    variables = {
        "ARMAZEM_URL": url_of(server),
        "PATH": f"{Path(binary()).parent}:{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT / "clients/python/src"),
        "no_proxy": "*",
    }
    return subprocess.run(
        command,
        cwd=folder,
        env=child_environment(variables),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=120 * SCALE,
        check=False,
    )


def commands(page, server):
    """It leaves out the watches, which have no end. The examples of the libraries have some."""
    session = "".join(blocks(page, "console", server))
    found = re.findall(r"(?m)^\$ (.*(?:\n    .*)*)", session)
    return [command for command in found if not re.search(r"^armazem watch|/watch", command)]


def promised(value):
    if isinstance(value, dict):
        return {name: None if name in UNPROMISED else promised(member) for name, member in value.items()}
    return list(map(promised, value)) if isinstance(value, list) else value


def line_of(output):
    with contextlib.suppress(ValueError):
        return promised(json.loads(output))
    return re.sub(VERSION, "VERSION", output)


def outcome(command, server, folder):
    """Of the head of an HTTP answer, it has the status and the headers that the manual shows."""
    line = command.replace("curl ", "curl -w '\\n%{http_code}' ")
    line = line.replace("-p 6379", f"-p {server.redis_address[1]}")
    done = run(["bash", "-c", line], server, folder)
    is_other_header = re.compile(r"(?!ETag|Location|Armazem-Version)[A-Z][\w-]+: ").match
    return [done.returncode, *(line_of(one) for one in done.stdout.splitlines() if one and not is_other_header(one))]


def outcomes(page, server, folder):
    return [
        {"command": command.replace(url_of(server), "URL"), "outcome": outcome(command, server, folder)}
        for command in commands(page, server)
    ]


def record():
    pages = {}
    for page in WITH_COMMANDS:
        with contextlib.closing(Server("--redis-port", "0")) as server, tempfile.TemporaryDirectory() as folder:
            assert LAST_RELEASE in server.start().log(), f"ARMAZEM_BIN must be the program of {LAST_RELEASE}"
            pages[page] = outcomes(page, server, folder)
    RECORD.write_text(json.dumps(pages, indent=1, ensure_ascii=False) + "\n", "utf-8")


if __name__ == "__main__":
    record()
