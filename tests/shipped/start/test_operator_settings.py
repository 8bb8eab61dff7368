"""Both starts take the operator's settings, or refuse them before they write anything."""

import re
import subprocess
import sys
import tomllib

import pytest

from cluster import operator_settings, settings_file
from cluster.component import program
from cluster.settings import Settings
from containers import render
from containers.layout import Deployment
from support.certificate import Certificate
from support.saved_text import WAYS_TO_SAVE
from support.server import ROOT, child_environment, run_to_exit

DOCKER = '#!/bin/sh\ncase "$1 $2" in "info --format") echo 2 17179869184 ;; *) exit 1 ;; esac\n'


def settings_of(command):
    usage = run_to_exit(command, "--help-all")[1]
    return set(re.findall(r"^  --([a-z-]+)", usage, re.MULTILINE)) - {"config", "help-all"}


def test_every_setting_of_the_program_is_passed_on_or_refused():
    lists = operator_settings
    judged = [*lists.ACCEPTED, *lists.OWN_OPTIONS, *lists.WITHOUT_EFFECT]
    assert sorted(judged) == sorted(settings_of("serve") | settings_of("worker"))
    passed_on = lists.ACCEPTED - set(lists.OF_FRONT)
    for command, names in ("serve", lists.OF_APIS), ("worker", lists.OF_WORKERS):
        assert settings_of(command) & passed_on - set(lists.archive.NAMES) == set(names) - set(lists.OF_FRONT)


def test_dead_letters_are_replayed_with_the_retention_of_the_workers(tmp_path):
    """With a shorter retention, a replayed write would get a new version and overwrite newer values."""
    (file := tmp_path / "settings.toml").write_text('retention = "7d"')
    deployment = Deployment.make(tmp_path / "data", {"config": str(file)}, net="10.0.0", store="postgres")
    render.render(deployment)
    assert tomllib.loads((deployment.data / "config/migrate/armazem.toml").read_text())["retention"] == "7d"


@pytest.fixture(params=["cluster", "containers"])
def refusal(request, tmp_path):
    (tmp_path / "docker").write_text(DOCKER)
    (tmp_path / "docker").chmod(0o755)
    (tmp_path / "keys").touch()
    Certificate(tmp_path, "one").make()
    Certificate(tmp_path, "other").make()

    def run(*options, **variables):
        only_judge = ["--check-options"] * (request.param == "cluster")
        done = subprocess.run(
            [sys.executable, "-m", request.param, "start", "--data", "data", *only_judge, *options],
            cwd=tmp_path,
            env=child_environment({"PYTHONPATH": str(ROOT / "scripts"), "PATH": str(tmp_path), **variables}),
            capture_output=True,
            text=True,
            timeout=60,
        )
        assert done.returncode == 1 and done.stderr.startswith("error: "), done
        assert not (tmp_path / "data").exists()
        return done.stderr

    return run


@pytest.mark.parametrize("variable", ["ARMAZEM_KEYS", "ARMAZEM_VALUE_MAX", "ARMAZEM_CONFIG"])
def test_a_variable_is_not_ignored(refusal, variable):
    assert f"{variable} would have no effect" in refusal(**{variable: "1"})


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ("--listen 0.0.0.0", "give --keys FILE"),
        ("--listen store.example", "not an IP address"),
        ("--listen 192.0.2.1 --keys keys", "does not have the address"),
        ("--without-keys", "no effect"),
        ("--keys missing", "no file"),
        ("--tls-key one.key", "need each other"),
        ("--tls-certificate one.crt --tls-key other.key", "not a certificate and its key"),
        ("--value-max 65MiB", "up to 64MiB"),
        ("--config missing", "cannot be read"),
    ],
)
def test_wrong_options(refusal, options, said):
    assert said in refusal(*options.split())


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("block-cache = 1GiB", "no effect"),
        ('store = "postgres://u:hidden@h/d"', "no effect"),
        ("port = 9000", "its own options"),
        ("valuemax = 2MiB", "Did you mean 'value-max'?"),
        ('keys = ""', "is empty"),
        ("lanes = 3", "already in line 1"),
        ("[server]", "no sections"),
        ('peer-key: "hidden"', "expected name"),
    ],
)
def test_wrong_lines(refusal, tmp_path, line, said):
    (tmp_path / "my.toml").write_text(f"lanes = 2\n{line}\n")
    text = refusal("--config", "my.toml")
    assert "my.toml, line 2: " in text and said in text and "hidden" not in text


@pytest.mark.parametrize("save", WAYS_TO_SAVE)
def test_a_file_means_the_same_however_it_is_saved(tmp_path, save):
    text = "# é\nVALUE_MAX = 2MiB # why\n; old\ncors-origins = ['https://a', \"https://b\"]\nredis-allow-flush\n"
    (tmp_path / "file").write_bytes(WAYS_TO_SAVE[save](text))
    found = {entry.name: entry.value for entry in settings_file.entries(tmp_path / "file")}
    assert found == {"value-max": "2MiB", "cors-origins": "https://a,https://b", "redis-allow-flush": "true"}


@pytest.mark.parametrize("kind", [Settings, Deployment])
def test_options_are_remembered_and_the_file_is_read_again(tmp_path, kind):
    def start(**options):
        made = kind.make(tmp_path / "data", options={name.replace("_", "-"): text for name, text in options.items()})
        made.save()
        return made.choices.values

    file = tmp_path / "my.toml"
    file.write_text("value-max = 2MiB\nlanes = 2\n")
    assert start(config=str(file), value_max="3MiB") == {"value-max": "3MiB", "lanes": "2"}
    file.write_text("value-max = 2MiB\nlanes = 5\n")
    assert start() == {"value-max": "3MiB", "lanes": "5"}
    assert start(config="none", value_max="none") == {}
    start(listen="0.0.0.0", without_keys="true")
    with pytest.raises(ValueError, match="give --keys"):
        start(listen="::")


def test_containers_get_keys_and_certificate(tmp_path):
    certificate, keys = Certificate(tmp_path).make(), tmp_path / "keys"
    keys.write_text("the operator's")
    given = {"keys": str(keys), "tls-certificate": str(certificate.file), "tls-key": str(certificate.key_file)}
    options = given | {"listen": "0.0.0.0", "value-max": "8MiB"}
    deployment = Deployment.make(tmp_path / "data", options, net="10.0.0", store="postgres", redis_port=7000)
    render.render(deployment)
    config = deployment.data / "config"
    api = tomllib.loads((config / "api/armazem.toml").read_text())
    assert (api["keys"], api["value-max"]) == ("/etc/armazem/keys.jsonl", "8MiB") and "without-keys" not in api
    assert (config / "api/keys.jsonl").read_text() == "the operator's"
    assert deployment.variables()["FRONT_ADDRESS"] == "0.0.0.0"

    file = config / "haproxy/haproxy.cfg"
    assert "bind 0.0.0.0:6379 ssl crt /etc/armazem/front.pem" in file.read_text()
    file.write_text(file.read_text().replace("/etc/armazem", str(file.parent)))
    subprocess.run([program("haproxy", package="haproxy"), "-c", "-f", file], check=True, timeout=60)
    nginx = (config / "nginx/nginx.conf").read_text()
    assert "listen 0.0.0.0:8000 ssl;" in nginx and "client_max_body_size 58m;" in nginx
