"""A broker whose boot hangs is launched again. The broker is a stand-in that writes the same lines."""

from pathlib import Path

import pytest

from cluster import Cluster, rabbitmq

# Each boot takes a moment before it writes anything.
BOOTS = """echo >> boots; sleep 0.5
if [ "$(wc -l < boots)" = 1 ]; then
  printf '[warning] <0.55.0> %s\\n' 'handle_info({nodeup,armazem3@localhost}, _)' ''
else
  touch ready
fi
exec sleep 60"""


def test_it_is_launched_once_more(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster.make(tmp_path, free_ports=True)
    cluster.settings.save()
    node = cluster.components["rabbitmq-1"]
    monkeypatch.setattr(rabbitmq, "HEAL_SECONDS", 0)
    monkeypatch.setattr(node, "user", None)
    monkeypatch.setattr(node, "command", lambda: ["sh", "-c", BOOTS])
    try:
        node.launch()
        node.wait(lambda: None if (node.home / "ready").exists() else "it boots", seconds=10)
    finally:
        node.stop()
    assert (node.home / "boots").read_text() == "\n\n"
