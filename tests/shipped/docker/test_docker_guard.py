"""The guards in the containers of PostgreSQL: failover, a standby that was away for long, and an earlier version's
settings. tests/cluster/servers has the guard's other cases."""

import json

import pytest

from containers.layout import PATRONI
from docker_engine import docker
from docker_stack import HEAL_SECONDS, run_script
from support.cluster_view import converged
from support.wait import until
from test_service import CONVERGED_SECONDS, clients, primary_of, wait_for_writes

APPLIED = (200, 201)
ASK_NODE = """import json, pathlib, sys
sys.path.insert(0, "/etc/armazem")
from guard.node import Node
node = Node(pathlib.Path("/etc/armazem/patroni.yml"), "etcd-1:2379")
print(json.dumps({}))"""
KILL_PATRONI = 'for p in /proc/[0-9]*; do ! grep -qs "patroni_nod[e]" $p/cmdline || kill -9 ${p#/proc/}; done'


@pytest.fixture(autouse=True)
def all_standbys_stream(stack):
    if stack.store != "patroni":
        pytest.skip("not run: only Patroni's nodes have a guard")
    wait_until_streaming(stack)


def evaluate(stack, expression):
    """Exit code and output. It runs in the primary's container, where `node` reaches Patroni and etcd."""
    primary = until(lambda: primary_of(stack), HEAL_SECONDS, "a primary", every=0.5)
    return stack.inside(primary, "python3", "-B", "-c", ASK_NODE.format(expression))


def ask(stack, expression):
    code, text = evaluate(stack, expression)
    assert code == 0, text
    return json.loads(text)


def streaming(stack):
    """{name: 'sync' or 'async'}. Empty if the primary gives no answer, as during a failover."""
    code, text = evaluate(stack, "node.patroni.get('/patroni').get('replication', [])")
    senders = json.loads(text) if code == 0 else []
    return {each["application_name"]: each["sync_state"] for each in senders if each["state"] == "streaming"}


def wait_until_streaming(stack):
    until(lambda: sorted(streaming(stack).values()) == ["async", "sync"], HEAL_SECONDS, "two standbys", every=1)
    # Patroni names the synchronous standby in etcd two seconds later. Until then, no node may take over.
    until(lambda: evaluate(stack, "bool(node.successor())") == (0, "true\n"), HEAL_SECONDS, "a successor", every=0.5)


def configure(stack, **settings):
    ask(stack, f"node.patroni.change('PATCH', '/config', {settings!r})")


def status(stack):
    return run_script("start.sh", "--data", stack.data, "--status")


def test_the_lease_of_a_dead_patroni_is_given_up_and_that_of_a_paused_container_is_not(stack):
    with clients(stack, "lease", writers=1) as load:
        wait_for_writes(load, 20, statuses=APPLIED)
    dead = primary_of(stack)
    words = f"all processes of {dead} have ended; gave up its lease"
    before = stack.logged([dead], words)
    stack.inside(dead, "sh", "-c", KILL_PATRONI)
    until(lambda: stack.logged([dead], words) > before, HEAL_SECONDS, "its guard to give up the lease", every=0.5)
    wait_until_streaming(stack)

    paused = primary_of(stack)
    container, before = stack.running(paused)[0]["id"], stack.logged(PATRONI, "gave up its lease")
    docker("pause", container)
    try:
        until(lambda: primary_of(stack), HEAL_SECONDS, "the lease to expire", every=1)
    finally:
        docker("unpause", container)
    wait_until_streaming(stack)
    assert stack.logged(PATRONI, "gave up its lease") == before
    converged(load, stack.front(), CONVERGED_SECONDS)


@pytest.mark.repeats
def test_a_standby_whose_log_is_gone_rebuilds_itself_and_the_next_failure_is_survived(stack):
    roles = {state: name for name, state in streaming(stack).items()}
    absent, words = roles["async"], "copying the primary's data"
    before = stack.logged([absent], words)
    configure(stack, postgresql={"parameters": dict.fromkeys(OF_POSTGRES, "16MB")})
    try:
        victim = stack.take_away(absent)
        [needed] = stack.sql("SELECT pg_walfile_name(pg_current_wal_lsn())").split()

        def is_gone():
            stack.sql("SELECT pg_logical_emit_message(false, 'test', ''); SELECT pg_switch_wal();" * 12 + "CHECKPOINT")
            return stack.sql(f"SELECT min(name) > '{needed}' FROM pg_ls_waldir() WHERE length(name) = 24") == "t\n"

        try:
            until(is_gone, HEAL_SECONDS, "the primary to remove its old log", every=0.5)
            code, text = status(stack)
        finally:
            stack.bring_back(victim)
        assert code == 1 and "degraded: store: " in text and f"not: {absent}" in text, text
        wait_until_streaming(stack)
    finally:
        configure(stack, postgresql={"parameters": OF_POSTGRES})
    assert stack.logged([absent], words) == before + 1
    until(lambda: status(stack)[0] == 0, HEAL_SECONDS, "the status to say ok", every=2)

    victim = stack.take_away(roles["sync"])
    try:
        with clients(stack, "rebuilt", writers=1) as load:
            wait_for_writes(load, 20, statuses=APPLIED)
        assert streaming(stack) == {absent: "sync"}
    finally:
        stack.bring_back(victim)
    converged(load, stack.front(), CONVERGED_SECONDS)


# Version 0.2.0 had none of these.
OF_PATRONI = {"maximum_lag_on_failover": 1 << 62}
OF_POSTGRES = {"wal_keep_size": "512MB", "max_slot_wal_keep_size": "2GB"}


def test_a_start_adds_new_settings_and_clears_a_full_etcd(stack):
    configure(
        stack, armazem_defaults=None, **dict.fromkeys(OF_PATRONI), postgresql={"parameters": dict.fromkeys(OF_POSTGRES)}
    )
    member = ask(stack, "node.own_etcd.ask('maintenance/status', {})")["header"]["member_id"]
    for name in PATRONI:  # First, because their guards would clear the alarm.
        docker("kill", stack.running(name)[0]["id"])
    raise_alarm = (
        "import json, urllib.request as web\n"
        f"body = json.dumps({{'action': 'ACTIVATE', 'alarm': 'NOSPACE', 'memberID': '{member}'}}).encode()\n"
        "web.urlopen('http://127.0.0.1:2379/v3/maintenance/alarm', body, timeout=60)"
    )
    assert stack.inside("etcd-1", "python3", "-c", raise_alarm) == (0, "")
    assert stack.inside("etcd-1", "bash", "/etc/armazem/health.sh", "2379", "/health")[0] != 0

    stack.start()
    assert "alarms" not in ask(stack, "node.own_etcd.ask('maintenance/alarm', {'action': 'GET'})")
    until(lambda: ask(stack, "node.patroni.get('/config')").items() >= OF_PATRONI.items(), 60, "the settings", every=1)
    show = "".join(f"SHOW {name};" for name in OF_POSTGRES)
    until(lambda: stack.sql(show).split() == list(OF_POSTGRES.values()), 60, "PostgreSQL to apply them", every=1)
