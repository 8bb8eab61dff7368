"""PostgreSQL on three nodes: who may do what, and which node takes writes. tests/cluster/e2e/test_sql_failover.py adds clients."""
import base64
import uuid
from types import SimpleNamespace

import pytest
from patroni.utils import Retry

from cluster import Cluster, patroni_node
from cluster.patroni import call
from support.wait import until

OWNER = ("armazem", "armazem", "postgres-armazem")


@pytest.fixture(scope="module")
def cluster(module_scratch):
    made = Cluster.make(module_scratch / "data", free_ports=True, sql="patroni")
    try:
        made.start("sql")
        yield made
    finally:
        made.stop(say=lambda text: None)


@pytest.fixture
def sql(cluster):
    cluster.start("sql")
    return cluster.tiers["sql"]


@pytest.fixture
def node(sql, monkeypatch):
    """The client of etcd in a primary that was paused for so long that another one may have acknowledged writes."""
    if patroni_node.Etcd3._update_leader is not patroni_node.renew_leader_key:
        pytest.skip("this version of Patroni compares the key itself")
    # The watcher is a thread that cannot be stopped, and prints errors once etcd is gone.
    monkeypatch.setattr("patroni.dcs.etcd3.PatroniEtcd3Client.start_watcher", lambda client: None)
    password = sql.servers[0].settings.secret("etcd")
    return patroni_node.Etcd3({"hosts": [f"127.0.0.1:{sql.etcd[0].port}"], "username": "root", "password": password, "ttl": 20,
                               "retry_timeout": 5, "loop_wait": 2, "scope": uuid.uuid4().hex, "name": "postgres-1"})


@pytest.mark.parametrize("holder, renewed", [("postgres-1", True), (None, True), ("postgres-2", False)])
def test_a_primary_with_a_new_lease_takes_no_key_of_another(node, holder, renewed):
    """Patroni gets a new lease before it looks."""
    if holder:
        node._client.put(node.leader_path, holder)
    assert node._update_leader() is renewed


@pytest.mark.parametrize("promoted, leads", [("postgres-1", True), ("postgres-2", False)])
def test_a_replaced_primary_takes_no_missing_key(node, promoted, leads):
    """A leader of etcd that was paused with it has revoked the new primary's lease."""
    node.write_sync_state(promoted, "postgres-3")
    racing = SimpleNamespace(dcs=node, state_handler=SimpleNamespace(is_leader=lambda: True))
    assert patroni_node.race_unless_replaced(racing, lambda _: True) is leads
    assert node._update_leader() is leads


def test_log_files_are_small(sql):
    """All writes wait while PostgreSQL creates one."""
    assert sql.primary().sql("SHOW wal_segment_size").strip() == "2MB"


def test_one_primary_and_a_synchronous_standby(sql):
    notes = sorted(node.note() for node in sql.servers)
    assert [note.split(", ")[1] for note in notes] == ["primary", "standby", "synchronous standby"]
    assert sql.primary().sql("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'").strip() == "1"


def test_nobody_changes_the_cluster_without_a_password(sql):
    everything = base64.b64encode(b"\0").decode()
    for step, body in (("range", {}), ("put", {"value": everything}), ("deleterange", {"range_end": everything})):
        assert call(sql.etcd[0].port, "POST", f"/v3/kv/{step}", {"key": everything, **body})[0] != 200
    for node in sql.servers:
        with pytest.raises(OSError, match="no valid answer"):  # 401, as text
            call(node.patroni_port, "POST", "/switchover", {"leader": sql.primary().name})
        for user in ("operator", "replicator", "postgres"):
            with pytest.raises(RuntimeError, match="password|SASL"):
                node.sql("SELECT 1", "postgres", user, "postgres-armazem")  # somebody else's password


def test_a_killed_primary_is_replaced_and_returns(cluster, sql):
    lost = sql.primary()
    lost.sql("CREATE TABLE kept AS SELECT 42 AS it", *OWNER)
    expected = sql.synchronous_standby()
    cluster.kill(lost.name)
    assert lost.backends() == []
    assert until(sql.primary, 60, "a new primary") is expected
    assert until(sql.synchronous_standby, 60, "another synchronous standby") not in (lost, expected)
    assert expected.sql("SELECT it FROM kept", *OWNER).strip() == "42"
    cluster.start(lost.name)
    assert sql.primary() is expected and "standby" in lost.note()


def test_the_loss_of_both_standbys_is_reported(cluster, sql):
    primary = sql.primary()
    for node in sql.servers:
        if node is not primary:
            cluster.kill(node.name)
    until(lambda: "no synchronous standby" in (primary.problem() or ""), 60, "the missing standby to be noticed")


def test_the_calls_that_renew_the_key_share_one_deadline(monkeypatch):
    """Three calls of 5 s each would use nearly all of the lease of 20 s."""
    now, allowed = [0.0], []
    monkeypatch.setattr(patroni_node, "time", SimpleNamespace(monotonic=lambda: now[0]))

    def slow_call(*arguments, retry):
        allowed.append(retry.deadline)
        now[0] += 2.25
    node = object.__new__(patroni_node.Etcd3)
    node.__dict__.update(_retry=Retry(deadline=5), _do_refresh_lease=slow_call, _lease="1", _name="postgres-1",
                         _client=SimpleNamespace(txn=slow_call, put=slow_call))
    monkeypatch.setattr(patroni_node.Etcd3, "cluster", None)
    monkeypatch.setattr(patroni_node.Etcd3, "leader_path", "/leader")
    with pytest.raises(patroni_node.Etcd3Error, match="no time is left"):
        patroni_node.renew_leader_key(node)
    assert allowed == [5, 2.75]
