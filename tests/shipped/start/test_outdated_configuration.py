"""Any change of a template is found by comparison. tests/cluster/servers/test_upgrade.py has whole clusters."""

import json
import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster import Cluster, status, templates
from cluster.component import ComponentFailed
from cluster.guard.settings import RECORD
from cluster.guard.settings import outdated as outdated_settings
from cluster.password_change import ACCEPTING, AS_TWINS, OF_PROCESSES, OF_SERVERS, RENEWED, PasswordChange
from cluster.redundancy import Risk
from containers import outdated, render
from containers.layout import STORES, Choices, Deployment
from support.scratch import scratch_directory


@pytest.fixture
def deploy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """These are the templates of the next release."""
    shutil.copytree(templates.ROOT / "deploy", tmp_path / "deploy")
    for module in templates, render:
        monkeypatch.setattr(module, "ROOT", tmp_path)
    return tmp_path / "deploy"


def append(template: Path, line: str) -> None:
    template.write_text(f"{template.read_text()}{line}\n")


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with scratch_directory() as folder:
        made = Cluster.make(folder / "data", free_ports=True, sql="single")
        made.settings.save()
        try:
            yield made
        finally:
            made.stop()


def test_servers_restart_only_while_one_is_spare(
    cluster: Cluster, deploy: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start("redis")
    nodes = cluster.select(["redis"])
    append(deploy / "redis/redis.conf.in", "# A comment changes nothing.")
    assert cluster.differences() == Cluster.load(cluster.settings.data / "../data").differences() == {}
    append(deploy / "redis/redis.conf.in", "slowlog-max-len 7")
    assert cluster.differences() == {node.name: ["redis.conf"] for node in nodes}

    answers = iter([[], [Risk("degraded", "store", "no standby is spare", "Start it")]])
    monkeypatch.setattr(cluster, "risks", lambda: next(answers, []))
    monkeypatch.setattr("cluster.cluster.REDUNDANCY_SECONDS", 0)
    with pytest.raises(RuntimeError, match=r"redis-2 keeps its old configuration.*no standby is spare"):
        cluster.restart_outdated_servers(print)
    assert cluster.outdated_servers() == nodes[1:]
    cluster.restart_outdated_servers(print)
    assert cluster.differences() == {}
    assert {node.call("CONFIG", "GET", "slowlog-max-len")[1] for node in nodes} == {"7"}


def test_a_single_store_is_left_to_the_operator(cluster: Cluster, deploy: Path) -> None:
    cluster.start("sql")
    assert status.outdated(cluster) == []
    append(deploy / "postgres/postgresql.conf.in", "work_mem = 7MB")
    assert cluster.outdated_servers() == []
    assert [risk.remedy for risk in status.outdated(cluster)] == ["Stop the cluster, and start it"]


def test_a_proxy_that_refuses_its_configuration_runs_on_and_stays_outdated(cluster: Cluster, deploy: Path) -> None:
    haproxy = cluster.components["haproxy"]
    haproxy.launch()
    haproxy.wait(lambda: "starting" if "port" in (haproxy.problem() or "") else None)
    pid = haproxy.daemon.running()
    append(deploy / "haproxy/haproxy.cfg.in", "no such keyword")
    with pytest.raises(ComponentFailed):
        haproxy.reload()
    assert haproxy.daemon.running() == pid and haproxy.servers()
    assert cluster.differences() == {"haproxy": ["unfinished reload"]}


def test_patronis_defaults_follow_the_release_and_the_operators_values_stay() -> None:
    earlier = {"ttl": 20, "loop_wait": 2, "dropped": 1, "postgresql": {"a": 1, "b": 1}}
    present = earlier | {"ttl": 60, "own": 1, "master_start_timeout": 9, "postgresql": {"a": 1, "b": 5}}
    wanted = {"ttl": 30, "loop_wait": 3, "primary_start_timeout": 0, "postgresql": {"a": 2, "b": 2, "c": 2}}
    patch = outdated_settings(present | {RECORD: json.dumps(earlier)}, wanted)
    assert patch == {"loop_wait": 3, "dropped": None, "postgresql": {"a": 2, "c": 2}}
    assert outdated_settings(present, wanted) == {"postgresql": {"c": 2}}
    assert outdated_settings({RECORD: json.dumps({"removed": True})}, {"removed": True}) == {}


@pytest.mark.parametrize("store", sorted(STORES))
def test_a_container_is_outdated_until_it_has_started_again(
    tmp_path: Path, deploy: Path, store: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    deployment = Deployment(tmp_path / "data", Choices(net="10.0.0", store=store))
    definitions = dict.fromkeys(deployment.services(), "first")
    monkeypatch.setattr(outdated.compose, "Compose", lambda _: SimpleNamespace(definitions=lambda: definitions))
    monkeypatch.setattr(outdated.compose, "image_id", lambda _: "built")
    running = {"state": "running", "started": "Monday", "definition": "first", "image": "built"}
    containers = {name: {"service": name, **running} for name in deployment.services()}

    def start() -> None:
        outdated.note(deployment, list(containers.values()))
        render.render(deployment)

    def verdict() -> str:
        return "".join(map(str, outdated.risks(deployment, list(containers.values()))))

    render.render(deployment)
    for disk in deployment.broker_disks().disks:
        (disk.data / "quorum").mkdir(parents=True)
    render.render_brokers(deployment)
    assert verdict() == ""
    append(deploy / "haproxy/haproxy.cfg.in", "  timeout http-keep-alive 7s")
    definitions["redis-1"] = "second"
    assert "in haproxy (haproxy.cfg); redis-1 (compose.yaml). Run ./stop.sh --docker" in verdict()
    containers["redis-1"]["definition"] = "second"
    for _ in range(2):
        start()
        assert "degraded: configuration: it is outdated in haproxy (haproxy.cfg). Run ./start.sh" in verdict()
    containers["haproxy"]["started"] = "Tuesday"
    assert verdict() == ""


@pytest.mark.parametrize("step", [ACCEPTING, AS_TWINS, RENEWED])
def test_an_interrupted_change_of_the_passwords_needs_no_stop(tmp_path: Path, deploy: Path, step: int) -> None:
    """The step was recorded, but its files were not written yet."""
    deployment = Deployment(tmp_path / "data", Choices(net="10.0.0", store="patroni"))
    old = {name: deployment.secret(name) for name in (*OF_PROCESSES, *OF_SERVERS)}
    change = PasswordChange(old, {name: secret[::-1] for name, secret in old.items()}, step - 1, step - 1)
    deployment.record(change)
    render.render(deployment)
    deployment.record(replace(change, step=step))
    append(deploy / "haproxy/haproxy.cfg.in", "  timeout http-keep-alive 7s")
    differing = {name for name, files in outdated.of_files(deployment).items() if files}
    assert differing == {"haproxy", *(outdated.PROCESSES if step >= AS_TWINS else ())}
