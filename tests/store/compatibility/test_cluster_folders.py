"""What the scripts of a release have left: a stopped cluster, the bundles of machines, the choices for containers.

The operator has followed the changelog, so the file of settings has only names that still exist.
"""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from cluster import operator_settings
from cluster.machines.bundles import AUTHORITY, KEYS, Bundle
from cluster.machines.settings import MachineSettings
from compatibility import collection_sample
from compatibility.cluster_sample import FRONT, MACHINES, SETTINGS, run_script
from compatibility.recorded import FIXTURES, expected_of, fixtures, unpack
from compatibility.sample import read_entry
from containers.layout import Deployment
from support.archives import ask
from support.own_network import own_network
from support.scratch import scratch_directory
from support.server import ROOT, binary


@pytest.fixture
def folder():
    if os.geteuid() != 0 or not Path("/usr/lib/postgresql/15/bin/postgres").exists():
        pytest.skip("the folder of a cluster needs root, and the servers of Debian 12")
    with scratch_directory() as path, own_network():
        yield path


@pytest.mark.slow
@pytest.mark.parametrize("name", fixtures("cluster-folder.tar.xz"))
def test_a_stopped_cluster_starts_with_its_data_and_its_choices(name, folder, make_client):
    expected, data, settings = expected_of(name), folder / "data", folder / "settings.toml"
    data.mkdir(mode=0o711)
    subprocess.run(["tar", "-xf", FIXTURES / name, "-C", data], check=True, timeout=300)
    passwords = {file: file.read_text() for file in (data / "secrets").iterdir()}
    settings.write_text(SETTINGS)
    try:
        run_script(ROOT, "cluster", "start", "--data", data, "--config", settings)
        assert "\nok: " in run_script(ROOT, "cluster", "start", "--data", data, "--status")
        client = make_client(FRONT)
        assert read_entry(client, "greeting") == expected["greeting"]
        assert collection_sample.observe(FRONT) == expected["collections"]
        collection_sample.assert_usable(FRONT)
        assert client.put("greeting", b"today", {"Prefer": "wait=30"}).status == 200
        assert client.get_raw("greeting").body == b"today"

        assert ask(FRONT, "CONFIG", "GET", "proto-max-bulk-len")[1] == b"%d" % (3 * 2**20)
        assert 'queue-when = "slow"' in (data / "api-2/armazem.toml").read_text()
        assert "store.example" in (data / "nginx/nginx.conf").read_text()
        assert {file: file.read_text() for file in passwords} == passwords
    finally:
        run_script(ROOT, "cluster", "stop", "--data", data)


def assert_settings_are_usable(values):
    of_program = {name: value for name, value in values.items() if name.startswith(("cache-", "redis-p", "redis-o"))}
    assert of_program["cache-ttl"] == "77s"
    assert not operator_settings.complaint_of_program(binary(), of_program)


@pytest.mark.parametrize("name", fixtures("machines/bundles.tar.xz"))
def test_a_machine_reads_its_bundle(name, tmp_path):
    bundles = unpack(name, tmp_path / "bundles")
    for file in bundles.glob("*.bundle"):
        settings, stored = MachineSettings(tmp_path / file.stem, Bundle.read(file)), json.loads(file.read_text())
        settings.install()
        installed = MachineSettings.installed(settings.data)
        assert (installed.host.name, installed.choices.redis_port) == (file.stem, 6379)
        assert {secret: installed.secret(secret) for secret in stored["secrets"]} == stored["secrets"]
        assert (installed.files / KEYS).read_text() == stored["files"][KEYS]
        assert_settings_are_usable(installed.choices.values)


@pytest.mark.parametrize("name", fixtures("machines/bundles.tar.xz"))
def test_new_bundles_belong_to_the_same_cluster(name, tmp_path):
    bundles = unpack(name, tmp_path / "bundles")

    def identities():
        read = map(Bundle.read, bundles.glob("*.bundle"))
        return {one.name: (one.host.number, one.secrets, one.files[AUTHORITY], one.files[KEYS]) for one in read}

    before = identities()
    (tmp_path / "cluster.toml").write_text(MACHINES + SETTINGS)
    run_script(ROOT, "cluster.machines", "bundle", "cluster.toml", cwd=tmp_path)
    assert len(before) == 4 and identities() == before


@pytest.mark.parametrize("name", fixtures("deployment.json"))
def test_containers_keep_their_store_and_their_ports(name, tmp_path):
    shutil.copy(FIXTURES / name, tmp_path)
    choices = Deployment.load(tmp_path).choices
    assert (choices.store, choices.port, choices.redis_port, choices.net) == ("cockroach", 8001, 6379, "172.30.7")
    assert_settings_are_usable(choices.values)
