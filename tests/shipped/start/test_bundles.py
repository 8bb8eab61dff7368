"""armazem-cluster bundle: a wrong file is refused with its line, before anything is written."""

import json
import subprocess
import sys
import tomllib

import pytest

from cluster.machines.bundles import Bundle
from cluster.machines.link import Link
from cluster.machines.machine import Machine
from cluster.machines.settings import MachineSettings
from support.certificate import Certificate
from support.saved_text import WAYS_TO_SAVE
from support.server import ROOT, binary, child_environment

THREE = '[machines]\nalfa = "10.0.0.1"\nbravo = "10.0.0.2"\ncharlie = "10.0.0.3"\n'
SETTINGS = THREE + "[settings]\n"


@pytest.fixture
def bundle(tmp_path):
    def run(text):
        (tmp_path / "cluster.toml").write_bytes(text if isinstance(text, bytes) else text.encode())
        variables = child_environment({"PYTHONPATH": str(ROOT / "scripts"), "ARMAZEM_BIN": str(binary())})
        command = [sys.executable, "-m", "cluster.machines", "bundle", "cluster.toml"]
        return subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, timeout=120)

    return run


@pytest.fixture
def made(bundle, tmp_path):
    def read(text):
        done = bundle(text)
        assert done.returncode == 0, done.stderr
        return {file.stem: json.loads(file.read_text()) for file in (tmp_path / "bundles").glob("*.bundle")}

    return read


@pytest.mark.parametrize(
    ("text", "line", "reason"),
    [
        (THREE.replace("0.3", "0.1"), 4, "as alfa has in line 2"),
        (THREE + '[api-machines]\ndelta = "10.0.0.2"', 6, "as bravo has in line 3"),
        (THREE + '[api-machines]\nalfa = "10.0.0.4"', 6, "already in line 2"),
        (THREE.replace("charlie", "Alfa"), 4, "already in line 2"),
        (THREE.replace("charlie", "#"), 1, "has 2 and needs three"),
        (SETTINGS + 'floating-address = "10.0.0.2"', 6, "taken by bravo"),
        (SETTINGS + 'floating-address = "10.0.0.50/24"', 6, "without a port or a mask"),
        (SETTINGS + 'floating-address = "10.0.0.50"', 6, 'needs listen = "0.0.0.0"'),
        (SETTINGS + 'archive = "backups"', 6, "whole path of a shared directory"),
        (SETTINGS + 'archive = "s3://bucket/shop"', 6, "needs archive-credentials"),
        ("", 1, "has 0 and needs three"),
        (THREE + 'delta = "10.0.0.4"', 5, "under [api-machines]"),
        (THREE + "[api-machines]\n" + "".join(f"m{at} = 10.0.1.{at}\n" for at in range(1, 8)), 12, "at most 9"),
        (THREE.replace("machines", "machnes"), 1, "Did you mean 'machines'?"),
        (THREE.replace("[machines]\n", ""), 1, "in no section"),
        (THREE + "redis-port = 6379", 5, "write [settings] above it"),
        (THREE.replace("10.0.0.2", "10.0.0.2:8000"), 3, "IP address without a port"),
        (THREE.replace("10.0.0.2", "127.0.0.1"), 3, "cannot reach"),
        (THREE.replace("10.0.0.1", "fd00::1%any text"), 2, "cannot reach"),
        (THREE.replace("10.0.0.2", "fd00::2"), 3, "both IPv6"),
        (THREE.replace("bravo", "bravo.example"), 3, "no name for a machine"),
        (SETTINGS + "redisport = 6379", 6, "Did you mean 'redis-port'?"),
        (SETTINGS + "redis-port = 8000", 6, "both 8000"),
        (SETTINGS + "port = 26011", 6, "itself"),
        (SETTINGS + "cache-ttl = soon", 6, "is not a time"),
        (SETTINGS + "block-cache = 1GiB", 6, "no effect"),
        (SETTINGS + "sql = single", 6, "always patroni"),
        (SETTINGS + "apis = 5", 6, "under [api-machines]"),
        (SETTINGS + "without-keys = true", 6, "always has API keys"),
        (SETTINGS + "keys = cluster.toml", 6, "cluster.toml"),
        (SETTINGS + "listen = 10.0.0.1", 6, "all machines get this address"),
        (SETTINGS + "tls-key = cluster.toml", 6, "need each other"),
        (SETTINGS + "redis-allow-flush", 6, "without redis-port"),
    ],
    ids=lambda value: value if isinstance(value, str) and "\n" not in value else "",
)
def test_a_wrong_file(bundle, tmp_path, text, line, reason):
    done = bundle(text)
    assert done.returncode == 1 and done.stderr.startswith(f"error: cluster.toml, line {line}: "), done.stderr
    assert reason in done.stderr
    assert [file.name for file in tmp_path.iterdir()] == ["cluster.toml"]


def test_the_same_machines_get_the_same_bundles(made, tmp_path):
    first = made(THREE)
    second = made(WAYS_TO_SAVE["utf-16le"]("[Machines]\ncharlie=10.0.0.3 # new\nalfa='10.0.0.1'\nbravo = 10.0.0.2\n"))
    for name, bundle in first.items():
        assert bundle.pop("made_at") <= second[name].pop("made_at")
    assert second == first
    assert all(path.stat().st_mode & 0o077 == 0 for path in [tmp_path / "bundles", *(tmp_path / "bundles").rglob("*")])
    key_of_authority = (tmp_path / "bundles/secrets/authority.pem").read_text().splitlines()[1]
    assert key_of_authority not in json.dumps(first)


def test_the_store_may_be_named_as_for_other_clusters(made):
    assert made(SETTINGS + 'sql = "patroni"\nstore = "patroni"\n').keys() == {"alfa", "bravo", "charlie"}


def test_a_successor_takes_the_place_of_the_lost_machine(made, bundle):
    made(THREE)
    after = made(THREE.replace('alfa = "10.0.0.1"\n', "") + 'echo = "10.0.0.5"')
    assert sorted(after) == ["bravo", "charlie", "echo"]
    assert [host["name"] for host in after["echo"]["hosts"]] == ["echo", "bravo", "charlie"]
    assert "one machine at a time" in bundle(THREE.replace("bravo", "golf")).stderr


def test_the_operators_certificate_or_none(made, tmp_path):
    certificate = Certificate(tmp_path).make()
    own = made(SETTINGS + "tls-certificate = server.crt\ntls-key = server.key\nredis-port = 6379\nredis-allow-flush")
    assert certificate.file.read_text() in own["alfa"]["files"]["front.pem"]
    assert "front.pem" not in made(SETTINGS + "tls-certificate = none")["alfa"]["files"]


def test_a_folder_with_other_files_is_left_alone(bundle, tmp_path):
    (tmp_path / "bundles").mkdir()
    (tmp_path / "bundles/api-key").write_text("mine")
    assert "has other files" in bundle(THREE).stderr
    assert [file.read_text() for file in (tmp_path / "bundles").iterdir()] == ["mine"]


def test_the_first_key_runs_scripts_and_the_password_reaches_every_machine(made, bundle, tmp_path):
    text = SETTINGS + "redis-password-file = password\n"
    (tmp_path / "password").write_text("\n")
    assert "not empty" in bundle(text).stderr
    (tmp_path / "password").write_bytes(WAYS_TO_SAVE["bom and crlf"]("our own\n"))
    assert [one["files"]["redis.password"] for one in made(text).values()] == ["our own"] * 3
    assert "script" in (tmp_path / "bundles/keys.jsonl").read_text()


def test_every_start_gives_its_retention_to_the_replay_of_dead_letters(bundle, tmp_path, monkeypatch):
    """With a shorter retention than the workers', a replayed write would overwrite newer values."""

    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(Link, "differences", interrupt)
    file = tmp_path / "data/migrate/armazem.toml"
    for retention in "7d", "30s", "7d":
        assert bundle(SETTINGS + f'retention = "{retention}"').returncode == 0
        settings = MachineSettings(tmp_path / "data", Bundle.read(tmp_path / "bundles/alfa.bundle"))
        settings.install()
        with pytest.raises(KeyboardInterrupt):
            Machine(settings).connect(1, print)
        assert tomllib.loads(file.read_text())["retention"] == retention

    written = file.stat().st_ino
    with pytest.raises(KeyboardInterrupt):
        Machine(settings).connect(1, print)
    assert file.stat().st_ino == written, "the service must restart a process on a full disk, too"


def test_a_setting_of_a_new_bundle_sets_one_time(made, tmp_path):
    made(SETTINGS + 'store-timeout = "5s"\nscript-time = "30s"\nscript-time-between-commands = "3s"\n')
    values = Bundle.read(tmp_path / "bundles/alfa.bundle").values
    assert (values["redis-store-timeout"], values["script-time-between-commands"]) == ("auto", "3s")
