"""A cluster that an earlier release has saved keeps its settings, except those that no longer exist."""

import json

import pytest

from cluster import operator_settings
from cluster.machines.bundles import FORMAT, Bundle
from cluster.settings import Settings
from containers.layout import Deployment

KEPT = {"value-max": "4MiB", "redis-allow-flush": "true"}
SAVED = {**KEPT, "redis-quick-info": "true", "inflight-bytes": "1GiB", "answer-bytes": "1GiB", "memory-budget": "fit"}


def test_a_cluster_on_one_machine(tmp_path):
    choices = {"port_base": 17000, "port": 8000, "apis": 1, "workers": 1, "sql": "patroni", "values": SAVED}
    Settings.file_of(tmp_path).write_text(json.dumps(choices))
    assert Settings.load(tmp_path).choices.values == KEPT


def test_containers(tmp_path):
    Deployment.file_of(tmp_path).write_text(json.dumps({"net": "10.0.0", "values": SAVED}))
    assert Deployment.load(tmp_path).choices.values == KEPT


def values_of_bundle(tmp_path, saved):
    fields = {"format": FORMAT, "name": "alfa", "hosts": [], "ports": {}, "host_names": "", "queue_when": "always"}
    fields |= {"values": saved, "secrets": {}, "files": {}, "made_at": "2027-01-01 00:00:00 UTC"}
    (tmp_path / "alfa.bundle").write_text(json.dumps(fields))
    return Bundle.read(tmp_path / "alfa.bundle").values


def test_a_bundle(tmp_path):
    address = {"floating-address": "10.0.0.9"}
    assert values_of_bundle(tmp_path, SAVED | address) == KEPT | address


def test_a_bundle_keeps_the_second_time_that_a_setting_once_set(tmp_path):
    saved = {"store-timeout": "90s", "script-time": "30s"}
    implied = {"redis-store-timeout": "90s", "script-time-between-commands": "30s"}
    assert values_of_bundle(tmp_path, saved) == saved | implied


def test_the_file_of_the_operator_is_refused_with_a_pointer_to_the_changelog(tmp_path):
    (tmp_path / "more.toml").write_text("redis-quick-info = true\n")
    with pytest.raises(ValueError, match=r"no setting 'redis-quick-info'.*CHANGELOG\.md"):
        operator_settings.chosen(str(tmp_path / "more.toml"), {})


@pytest.mark.parametrize("name", ["connections-per-address", "archive-keep", "redis-allow-flush"])
def test_auto_asks_for_the_default(name):
    assert operator_settings.chosen("", {name: "auto"}) == {}
