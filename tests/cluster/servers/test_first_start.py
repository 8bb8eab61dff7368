"""The first ./start.sh --cluster checks itself. If it fails, the command that it prints leads to a working cluster."""

import os
import shlex
import subprocess
import sys

import pytest

from cluster import Cluster
from cluster.ports import pick_base
from cluster.settings import ROOT
from support.certificate import Certificate
from support.client import Client

START = ["./start.sh", "--cluster"]
BROKEN_COCKROACH = """#!/bin/sh
for word; do case $word in --certs-dir=*) certificates=${word#*=} ;; esac; done
[ "$1" = cert ] && exec cp %s "$certificates/ca.crt"
echo 'this CPU is too old' >&2
exit 1
"""
REFUSE_WRITES = """
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'not in this dialect'; END $$;
CREATE TRIGGER refuse BEFORE INSERT ON armazem_records FOR EACH ROW EXECUTE FUNCTION refuse();
"""


def run(command, programs=""):
    """Without the part of start.sh that installs and builds: it would replace the program under test."""
    assert command[:2] == START
    environment = {**os.environ, "PYTHONPATH": "scripts", "PATH": f"{programs}:{os.environ['PATH']}".lstrip(":")}
    done = subprocess.run(
        [sys.executable, "-m", "cluster", "start", *map(str, command[2:])],
        cwd=ROOT,
        env=environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=1200,
        check=False,
    )
    return done.returncode, done.stdout


@pytest.fixture
def data(scratch):
    yield scratch / "data"
    if cluster := Cluster.load(scratch / "data"):
        cluster.stop()


@pytest.fixture
def start(data):
    base = pick_base()
    return [*START, "--data", data, "--port", base, "--port-base", base, "--apis", 1, "--workers", 1]


def follow_the_advice(text, data):
    code, text = run(shlex.split(text.splitlines()[-1]))
    assert code == 0 and "check passed" in text, text
    cluster = Cluster.load(data)
    assert cluster.settings.choices.sql == "patroni"
    client = Client(("127.0.0.1", cluster.settings.ports.of("nginx")))
    try:
        assert client.put("hello", b"world").status == 201
    finally:
        client.close()


def test_a_store_that_does_not_start(start, data, scratch):
    program = scratch / "cockroach"
    program.write_text(BROKEN_COCKROACH % Certificate(scratch).make().file)
    program.chmod(0o755)
    code, text = run([*start, "--sql", "cockroach"], programs=scratch)
    assert code == 1 and "error: cockroach-1" in text and "| this CPU is too old" in text, text
    follow_the_advice(text, data)
    code, text = run(start)
    assert code == 0 and "check" not in text, text


def test_a_store_that_starts_but_refuses_writes(start, data):
    code, text = run([*start, "--sql", "single", "--only", "sql,rabbitmq,redis,haproxy,api,worker"])
    assert code == 0 and "check" not in text, text
    url = Cluster.load(data).tiers["sql"].url()
    subprocess.run(["psql", "-v", "ON_ERROR_STOP=1", url, "-c", REFUSE_WRITES], check=True, timeout=60)
    code, text = run(start)
    assert code == 1 and "the write failed" in text and "not in this dialect" in text, text
    follow_the_advice(text, data)
    assert (data / "postgres/data/PG_VERSION").exists()


def test_nodes_that_an_interrupted_start_has_left_without_a_primary_get_their_roles(data):
    cluster = Cluster.make(data, free_ports=True)
    sql = cluster.tiers["sql"]
    cluster.start(*(node.name for node in sql.etcd))
    for node in sql.servers:
        node.launch()
    cluster.start("sql")
    assert sql.primary().sql("SELECT current_user", "armazem", "armazem", "postgres-armazem") == "armazem\n"
