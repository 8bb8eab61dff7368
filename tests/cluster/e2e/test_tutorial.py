"""A reader types the tutorial. Only the folder, the ports and the versions differ."""

import re

import pytest

from cluster import Cluster
from support.guide import Shell
from support.scratch import scratch_directory
from support.server import ROOT

VERSION = r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"


def steps():
    """Yields each command with the output that the page shows for it, or with None."""
    page = (ROOT / "docs/understand/tutorial.md").read_text("utf-8")
    for kind, block in re.findall(r"(?ms)^```(sh|console)\n(.*?)^```$", page):
        if kind == "sh":
            yield from ((re.sub(r"\s+# .*", "", line), None) for line in block.splitlines())
        else:
            yield from (step.split("\n", 1) for step in re.split(r"(?m)^\$ ", block)[1:])


@pytest.mark.slow
def test_each_command_gives_what_the_page_shows(tmp_path):
    with scratch_directory() as path:
        cluster = Cluster.make(path / "data", free_ports=True)
        cluster.settings.save()  # The start then takes these free ports.
        shell = Shell(tmp_path, cluster.settings)
        address = f"127.0.0.1:{cluster.settings.ports.of('nginx')}"
        try:
            for command, shown in steps():
                printed = shell.succeeds(command.replace("curl ", "curl -sS ").replace("localhost:8000", address))
                if shown is not None:
                    assert re.sub(VERSION, "", printed).strip() == re.sub(VERSION, "", shown).strip(), command
        finally:
            cluster.stop(say=lambda _: None)
