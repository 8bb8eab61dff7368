"""What a start does with settings that it cannot take. No server runs: the tests record what would be started."""

import json
import os
import re
from types import SimpleNamespace

import pytest

from cluster import Cluster
from cluster import __main__ as native
from cluster.component import Component
from cluster.machines import bundles
from cluster.ports import pick_base
from cluster.postgres import Postgres
from cluster.sessions import MAX_CONNECTIONS
from containers import __main__ as containers
from containers import compose
from containers.layout import Deployment
from support import api_keys
from support.certificate import Certificate
from support.server import ROOT

BAD_FILES = ['cors-origins = "::x"', "no-such-setting = 1", "store-connections = 64", 'listen = "127.0.0.2"']


class Site:
    """A saved cluster of processes. `started` has the settings with which each start would have run."""

    def __init__(self, folder, monkeypatch, capsys):
        self.data, self.config, self.capsys = folder / "data", folder / "more.toml", capsys
        self.started, self.runs, self.max_connections = [], True, 200
        self.config.write_text('cache-ttl = "50s"\n')
        self.save()
        monkeypatch.setattr(Component, "running", lambda _: self.runs)
        monkeypatch.setattr(Postgres, "sql", lambda *_: f"{self.max_connections}\n")
        monkeypatch.setattr(Cluster, "start", lambda cluster, *_, **__: self.record(cluster))
        monkeypatch.setattr(native, "bring_up", lambda cluster, *_: self.record(cluster))
        monkeypatch.setattr(os, "sched_getaffinity", lambda _: {0, 1})

    def save(self, **sizes):
        made = Cluster.make(self.data, free_ports=True, sql="single", options={"config": str(self.config)}, **sizes)
        made.settings.save()
        self.saved = made.settings.choices

    def record(self, cluster):
        self.started.append(cluster.settings.choices)
        return 0

    def start(self, *options):
        return native.main(["start", "--data", str(self.data), *map(str, options)])

    def refusal(self, *options):
        assert self.start(*options) == 1
        assert Cluster.load(self.data).settings.choices == self.saved
        return self.capsys.readouterr().err


@pytest.fixture
def site(tmp_path, monkeypatch, capsys):
    return Site(tmp_path, monkeypatch, capsys)


@pytest.mark.parametrize("runs", [True, False])
def test_too_many_processes(site, runs):
    site.runs = runs
    assert re.search(r"314 sessions.*max_connections is 200", site.refusal("--apis", 24, "--workers", 24))
    assert not site.started


def test_too_large_pools(site):
    site.config.write_text("store-connections = 64\n")
    assert "482 sessions" in site.refusal("--config", site.config) and not site.started


def test_old_and_new_processes_run_together(site):
    site.save(apis=14, workers=14)
    site.config.write_text("store-connections = 20\n")
    assert "sessions" in site.refusal("--apis", 3, "--workers", 3)
    site.runs = False
    assert site.start("--apis", 3, "--workers", 3) == 0


def test_the_limit_is_that_of_the_running_server(site):
    site.max_connections = 314
    assert site.start("--apis", 24, "--workers", 24) == 0


def test_saved_settings_above_the_limit_start_and_shrink_but_do_not_grow(site):
    site.save(apis=24, workers=24)
    assert "sessions" in site.refusal("--apis", 25)
    assert site.start() == 0 and site.start("--apis", 23) == 0


@pytest.mark.parametrize("cores", [1, 64, 128, 512])
def test_the_defaults_fit_on_every_machine(site, monkeypatch, cores):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(cores)))
    site.save(apis=1, workers=1)
    site.runs = False
    assert site.start("--apis", 3, "--workers", 3) == 0


@pytest.mark.parametrize("name", ["patroni.yml.in", "postgresql.conf.in"])
def test_the_templates_have_the_limit_that_the_start_assumes(name):
    assert re.search(rf"max_connections(:| =) {MAX_CONNECTIONS}\b", (ROOT / "deploy/postgres" / name).read_text())


@pytest.mark.parametrize("line", BAD_FILES)
def test_a_bad_file_blocks_no_repair(site, line):
    site.config.write_text(f"{line}\n")
    assert site.start("--check-options") == 0 and not site.started
    assert line.split()[0] in site.refusal() and site.started == [site.saved]
    assert site.start("--only", "api-2") == 0 and site.started == [site.saved] * 2


@pytest.mark.parametrize(("runs", "options"), [(False, []), (True, ["--apis", 2])])
def test_only_a_plain_start_of_a_running_cluster_is_a_repair(site, runs, options):
    site.runs = runs
    site.config.write_text(BAD_FILES[0])
    assert "cors-origins" in site.refusal(*options) and not site.started


def test_only_refuses_new_settings_while_the_cluster_runs(site, tmp_path):
    api_keys.create(tmp_path / "keys", "--allow", "read")
    assert "--only" in site.refusal("--only", "api", "--keys", tmp_path / "keys") and not site.started
    assert site.start("--only", "api", "--apis", site.saved.apis) == 0
    site.runs = False
    assert site.start("--only", "api", "--keys", tmp_path / "keys") == 0 and "keys" in site.started[-1].values


@pytest.mark.parametrize("runs", [True, False])
def test_only_never_takes_an_invalid_file(site, runs):
    site.runs = runs
    site.config.write_text(BAD_FILES[0])
    site.refusal("--only", "redis-1", "--config", site.config)
    assert site.start("--only", "redis-1") == 0 and site.started == [site.saved]


@pytest.fixture
def running_containers(tmp_path, monkeypatch):
    """Returns the settings with which each start would have run. The program refuses all settings."""

    def refuse(_):
        raise compose.Unusable("cors-origins: refused")

    (tmp_path / "more.toml").write_text("")
    Deployment.make(tmp_path / "data", {"config": str(tmp_path / "more.toml")}, net="10.0.0", store="postgres").save()
    (tmp_path / "data/config").mkdir()
    started, engine = [], SimpleNamespace(containers=lambda: [{"state": "running"}])
    monkeypatch.setattr(compose, "engine", lambda: (4, 16 << 30))
    monkeypatch.setattr(compose, "Compose", lambda _: engine)
    for name in "check_ports", "check_brokers":
        monkeypatch.setattr(containers, name, lambda *_: None)
    for name in "get_images", "build_store_image", "build_server_image":
        monkeypatch.setattr(containers.images, name, lambda *_, **__: None)
    monkeypatch.setattr(containers.store.Store, "sql", lambda *_: "200\n")
    monkeypatch.setattr(containers.renewal, "check_settings", refuse)
    monkeypatch.setattr(containers, "start_all", lambda deployment, _: started.append(deployment.choices.values))
    return started


@pytest.mark.parametrize("line", BAD_FILES)
def test_a_bad_file_blocks_no_repair_of_containers(running_containers, tmp_path, capsys, line):
    (tmp_path / "more.toml").write_text(line)
    assert containers.main(["start", "--data", str(tmp_path / "data")]) == 1
    assert line.split()[0] in capsys.readouterr().err and running_containers == [{}]


def test_too_many_containers(running_containers, tmp_path, capsys):
    assert containers.main(["start", "--data", str(tmp_path / "data"), "--api", "24", "--workers", "24"]) == 1
    assert "363 sessions" in capsys.readouterr().err and not running_containers


def machines(folder, count, settings=""):
    lines = [f'm{number} = "10.0.0.{number}"' for number in range(1, count + 1)]
    sections = ["[machines]", *lines[:3], "[api-machines]", *lines[3:], "[settings]", settings]
    (folder / "cluster.toml").write_text("\n".join(sections))
    return bundles.make(folder / "cluster.toml", folder / "bundles")


def test_nine_machines_fit_only_with_the_usual_pools(tmp_path):
    with pytest.raises(ValueError, match="218 sessions"):
        machines(tmp_path, 9, "store-connections = 5")
    assert not (tmp_path / "bundles").exists()
    assert len(machines(tmp_path, 9)) == 9


def test_machines_keep_the_pools_of_their_earlier_bundles(tmp_path):
    for _, file in machines(tmp_path, 3):
        file.write_text(json.dumps(json.loads(file.read_text()) | {"values": {"store-connections": "40"}}))
    assert len(machines(tmp_path, 3, "store-connections = 40")) == 3
    with pytest.raises(ValueError, match="sessions"):
        machines(tmp_path, 3, "store-connections = 41")


@pytest.mark.parametrize("proxy", ["nginx", "haproxy"])
def test_half_a_renewal_leaves_a_proxy_its_certificate(tmp_path, proxy):
    certificate = Certificate(tmp_path).make()
    options = {"tls-certificate": str(certificate.file), "tls-key": str(certificate.key_file)}
    cluster = Cluster.make(tmp_path / "data", free_ports=True, sql="single", redis_port=pick_base(), options=options)
    cluster.settings.save()
    part = cluster.components[proxy]
    part.home.mkdir()
    part.prepare()
    good = (part.home / "front.pem").read_text()
    Certificate(tmp_path, "new").make().file.replace(certificate.file)
    part.prepare()
    assert (part.home / "front.pem").read_text() == good
    assert "not a certificate and its key" in str(cluster.settings.front.risks("Start again."))
