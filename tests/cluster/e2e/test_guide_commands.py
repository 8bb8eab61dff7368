"""Every command of the operator's pages runs as it is written, with a good and a bad input.

test_backup_commands.py has those for dumps, and tests/cluster/current/test_newer_servers.py those for newer servers.
"""

import contextlib
import json
import re
import shutil
import subprocess
import uuid

import pytest

from support.broker import channel_to, publish
from support.client import Client
from support.guide import Shell, commands, guide
from support.server import ROOT, Server
from support.wait import until

PACKAGE = (
    "needs an installed package; tests/shipped/packages upgrades, restarts, removes and purges it in a fresh system"
)
OF_THE_MACHINE = "is a tool of the machine, and gets no input from Armazém"
COCKROACH = "needs CockroachDB, and the guide says that it is not tested"
OF_A_SERVER = "is a server's own tool, and is named without the options that reach that server"
NOT_RUN = {
    "apt ": PACKAGE,
    "systemctl ": PACKAGE,
    "journalctl ": PACKAGE,
    "sudo cat /var/lib/armazem/api-key": PACKAGE,
    "git pull": "would change the checkout",
    "gdb ": OF_THE_MACHINE,
    "dmesg": OF_THE_MACHINE,
    "ulimit ": OF_THE_MACHINE,
    "chronyc ": OF_THE_MACHINE,
    "certbot ": OF_THE_MACHINE,
    "patronictl resume": OF_A_SERVER,
    "etcdctl alarm disarm": OF_A_SERVER,
    "rabbitmq-queues grow ": OF_A_SERVER,
    "BACKUP DATABASE": COCKROACH,
    "CREATE SCHEDULE": COCKROACH,
    "RESTORE DATABASE": COCKROACH,
}
# The text names these without their arguments.
ONLY_NAMED = {"armazem doctor", "armazem doctor --redundancy"}


def test_no_command_is_left_out():
    sources = [*(ROOT / "tests/cluster/e2e").glob("test_*.py"), *(ROOT / "tests/cluster/current").glob("test_*.py")]
    run = {guide(start) for source in sources for start in re.findall(r'\bguide\("([^"]+)"\)', source.read_text())}
    left = [command for command in commands() if command not in run | ONLY_NAMED]
    assert [command for command in left if not command.startswith(tuple(NOT_RUN))] == []
    assert [start for start in NOT_RUN if not any(command.startswith(start) for command in left)] == []


@pytest.fixture
def alone(tmp_path):
    return Shell(tmp_path)


@pytest.fixture
def shell(cluster, tmp_path):
    return Shell(tmp_path, cluster.cluster.settings)


def here(command):
    """As this user, and below the shell's folder."""
    command = command.removeprefix("sudo -u armazem ")
    return re.sub(r" /(var/lib/armazem|srv|backup)/", " ./", command).replace("./armazem ", "./data ")


@contextlib.contextmanager
def client_of(data):
    server = Server(data=data)
    try:
        with contextlib.closing(Client(server.start().address)) as client:
            yield client
    finally:
        server.close()


def damage_tables(data):
    tables = list(data.glob("*.sst"))
    assert tables
    for table in tables:
        table.write_bytes(table.read_bytes()[:-100])


def test_keys_create(alone):
    command, file = here(guide("sudo -u armazem armazem keys create")), alone.folder / "keys.jsonl"
    alone.succeeds(command)
    damaged = file.read_text()[:40] + "\n"
    file.write_text(damaged)
    assert "keys.jsonl" in alone.fails(command) and file.read_text() == damaged


def test_backup_and_serve_of_one_server(alone):
    backups = [here(guide("sudo -u armazem armazem backup")), here(guide("armazem backup --data"))]
    with client_of(alone.folder / "data") as client:
        assert client.put("key", b"value").status == 201
        for command in backups:
            alone.succeeds(command)
    alone.succeeds(here(guide("armazem restore --from /backup")))
    serve = here(guide("armazem serve --data")) + " --port 0"
    restored = alone.folder / alone.succeeds(f"echo {serve.split('--data ')[1].removesuffix(' --port 0')}").strip()
    for copy in alone.folder / "monday", restored:
        with client_of(copy) as client:
            assert client.get_raw("key").body == b"value"

    damage_tables(restored)
    assert restored.name in alone.fails(f"timeout 60 {serve}")
    [dated] = alone.folder.glob("armazem-*")
    shutil.rmtree(dated)
    shutil.rmtree(alone.folder / "monday")
    restored.rename(alone.folder / "data")
    for command in backups:
        alone.fails(command)
    assert not (alone.folder / "monday").exists() and not dated.exists()


def test_settings_memory(alone):
    assert re.search(r"\d+  total", alone.succeeds(guide("armazem settings --memory")))
    assert "lots" in alone.fails(guide("armazem settings --memory"), ARMAZEM_BLOCK_CACHE="lots")


def test_cmake_install(alone):
    if not (ROOT / "build/release/cmake_install.cmake").exists():
        pytest.skip("there is no release build")
    target = alone.folder / "root"
    alone.fails(guide("cmake --install"), DESTDIR=str(target))
    assert not target.exists()
    alone.succeeds(f"cd {ROOT} && " + guide("cmake --install"), DESTDIR=str(target))
    assert alone.succeeds(f"{target}/usr/local/bin/armazem --version")


def test_status_and_start(cluster, shell):
    status, live = guide("./start.sh --cluster --status"), guide("curl http://127.0.0.1:26011")
    shell.succeeds(status)
    shell.succeeds(f"{live} --fail")
    cluster.cluster.kill("api-1")
    assert "not: api-1" in shell.fails(status)
    shell.fails(live)
    assert "api-1" in shell.fails(guide("./start.sh --cluster --rolling-restart"))
    shell.succeeds(guide("./start.sh --cluster"))
    shell.succeeds(status)


def test_a_damaged_file_of_the_cluster_is_named(cluster, shell):
    file = cluster.cluster.settings.data / "cluster.json"
    whole = file.read_text()
    try:
        for damaged in whole[: len(whole) // 2], "{}":
            file.write_text(damaged)
            for command in guide("./start.sh --cluster"), guide("./stop.sh nginx api"), guide("./stop.sh"):
                assert "cluster.json is damaged" in shell.fails(command)
    finally:
        file.write_text(whole)
    assert not cluster.complaints()


def test_rolling_restart(cluster, shell):
    parts = cluster.cluster.select(["api", "worker"])
    before = {part.daemon.running() for part in parts}
    shell.succeeds(guide("./start.sh --cluster --rolling-restart"))
    assert not cluster.complaints() and not before & {part.daemon.running() for part in parts}


def test_migrate_and_dead_letters(cluster, shell):
    config, settings = cluster.migrate_config(), cluster.cluster.settings
    broken = shell.folder / "broken.toml"
    broken.write_text('queeu = "none"')
    shell.succeeds(guide("armazem migrate"), ARMAZEM_CONFIG=config)
    assert "broken.toml" in shell.fails(guide("armazem migrate"), ARMAZEM_CONFIG=str(broken))

    listing = guide("armazem deadletters list")
    assert "broken.toml" in shell.fails(listing.replace("…", str(broken)))
    before = len(cluster.dead_letters())
    with channel_to(settings.ports.of("haproxy-amqp"), "armazem", settings.secret("rabbitmq-armazem")) as channel:
        publish(channel, uuid.uuid4().bytes, "store-events.0")
    letter = until(lambda: cluster.dead_letters()[before:], 30, "a dead letter")[0]["id"]
    listing = listing.replace("…", config)
    assert letter in shell.succeeds(listing)
    for verb in "show", "replay", "drop":
        shell.fails(listing.replace(" list ", f" {verb} {uuid.uuid4()} "))
    assert "undecodable" in shell.succeeds(listing.replace(" list ", f" show {letter} "))
    shell.fails(listing.replace(" list ", f" replay {letter} "))
    shell.succeeds(listing.replace(" list ", f" drop {letter} "))
    assert len(cluster.dead_letters()) == before


def test_alarms_of_the_broker(cluster, shell):
    command, node = guide("curl -u") + " --silent", cluster.cluster.components["rabbitmq-2"]
    assert json.loads(shell.succeeds(command))["status"] == "ok"
    node.control("set_disk_free_limit", "100000GB")
    try:
        until(lambda: node.node in shell.succeeds(command), 60, "the alarm to name the node", every=0.5)
    finally:
        node.control("set_disk_free_limit", "200MB")


def test_nodes_of_the_cache(cluster, shell):
    command = guide("REDISCLI_AUTH=")
    assert shell.succeeds(command).count(" connected") == 6
    cluster.cluster.kill("redis-6")
    until(lambda: "disconnected" in shell.succeeds(command), 30, "the lost node to be shown", every=0.2)


def test_the_query_finds_a_forgotten_session(cluster):
    server, name = cluster.cluster.tiers["sql"].primary(), uuid.uuid4().hex
    query = guide("SELECT pid")
    sooner = query.replace("5 minutes", "1 millisecond")
    command = [server.program("psql"), "-X", f"{cluster.cluster.tiers['sql'].url()}?application_name={name}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as session:
        print("BEGIN; SELECT 1;", file=session.stdin, flush=True)
        row = until(lambda: [row for row in server.sql(sooner).splitlines() if name in row], 30, "the session")[0]
        assert name not in server.sql(query)
        server.sql(f"SELECT pg_terminate_backend({row.split('|')[0]}, 10000)")
        assert name not in server.sql(sooner)
