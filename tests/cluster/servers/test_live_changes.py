"""A start gives a running native cluster its changed settings."""

import pytest

from cluster import Cluster
from cluster.ports import pick_base
from support.guide import Shell
from support.live_changes import LiveChanges


@pytest.mark.slow
def test_no_write_fails_while_the_settings_change(scratch, tmp_path, monkeypatch):
    shell, base, data = Shell(tmp_path), pick_base(apis=4), scratch / "data"

    def run(*options):
        return shell.run(" ".join(map(str, ["./start.sh --cluster --data", data, *options])))

    changes = LiveChanges(tmp_path, run, base, base + 379)
    try:
        ports = ["--port", base, "--port-base", base, "--redis-port", base + 379]
        changes.ends_with(0, "--sql", "single", *ports, *changes.first_options)
        changes.prove(
            monkeypatch, lambda: len(list(data.glob("pids/api-*.pid"))), lambda: Cluster.load(data).kill("redis-3")
        )
    finally:
        shell.succeeds(f"./stop.sh --data {data}")
