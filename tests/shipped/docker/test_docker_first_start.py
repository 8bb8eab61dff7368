"""The first ./start.sh --docker checks itself. If it fails, the command that it prints leads to a working system."""

import json
import shutil
import subprocess
import urllib.request

import pytest

from cluster.settings import ROOT
from containers.layout import PATRONI
from docker_engine import HERE, docker
from docker_stack import SCRIPT_SECONDS, Stack, run_script
from first_start.state import FirstStart
from support.certificate import Certificate

REFUSE_WRITES = """
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'not in this dialect'; END $$;
CREATE TRIGGER refuse BEFORE INSERT ON armazem_records FOR EACH ROW EXECUTE FUNCTION refuse();
"""


def test_the_first_start_checks_itself_and_removes_its_key(stack):
    assert "building the image of armazem" in stack.first_words and "check passed" in stack.first_words
    with urllib.request.urlopen(f"http://127.0.0.1:{stack.port}/store?prefix=armazem-check/", timeout=60) as answer:
        assert json.load(answer)["entries"] == []
    assert "check" not in stack.start()


def test_the_broker_has_the_settings_of_advanced_config(stack):
    question = (
        "{application:get_env(rabbit, quorum_wal_max_size_bytes), "
        "application:get_env(rabbit, consumer_disconnected_timeout), application:get_env(rabbit, heartbeat)}."
    )
    code, text = stack.inside("rabbitmq-1", "rabbitmqctl", "-q", "eval", question)
    assert code == 0 and "{{ok,4194304},{ok,5000},{ok,10}}" in text, text


@pytest.fixture
def with_broken_cockroach(stack, tmp_path):
    name = f"armazem-standin/broken-cockroach:{stack.data.name}"
    shutil.copytree(HERE / "standins/broken-cockroach", tmp_path, dirs_exist_ok=True)
    Certificate(tmp_path, "ca").make()
    docker("build", "-q", "-t", name, "--build-arg", f"BASE={stack.images['BASE_IMAGE']}", tmp_path)
    images = {**stack.images, "COCKROACH_IMAGE": name}
    broken = Stack(stack.data.with_name(f"{stack.data.name}-broken"), images, "cockroach")
    yield broken
    broken.stop("--wipe")
    docker("image", "rm", name)
    assert broken.left_behind() == {}


def run_sql(stack, text):
    url = f"postgres://armazem:{stack.secret('postgres-armazem')}@{','.join(PATRONI)}/armazem"
    code, said = stack.inside("postgres-1", "psql", f"{url}?target_session_attrs=read-write", "-c", text)
    assert code == 0, said


def test_a_failed_start_and_a_failed_check(stack, with_broken_cockroach):
    """One test, because each start of a system takes a minute."""
    system = with_broken_cockroach
    small = ["--data", system.data, "--image", stack.image, "--api", 1, "--workers", 1]
    code, text = run_script("start.sh", *system.options(), *small)
    print(text)
    assert code == 1 and "error: cockroach-" in text and "| this CPU is too old" in text, text
    assert [one["restarts"] for one in system.containers("haproxy")] == [0]

    advice = text.splitlines()[-1]
    done = subprocess.run(
        advice, shell=True, cwd=ROOT, capture_output=True, text=True, timeout=SCRIPT_SECONDS, check=False
    )
    assert "--store patroni" in advice and done.returncode == 0 and "check passed" in done.stdout, done
    assert system.containers("cockroach-1") == []

    run_sql(system, REFUSE_WRITES)
    FirstStart(system.data).begin()
    code, text = run_script("start.sh", *small)
    assert code == 1 and "the write failed" in text and "not in this dialect" in text, text

    run_sql(system, "DROP TRIGGER refuse ON armazem_records")
    code, text = run_script("start.sh", *small)
    assert code == 0 and "check passed" in text, text
