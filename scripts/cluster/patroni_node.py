"""Runs Patroni, with a fix that Debian 12 does not have. Before version 3.0.3, a primary that was paused for longer than its
lease overwrote the leader's key of the new primary, or took it when it was missing. Writes that the new one had acknowledged
were then lost.

It also adds the free space of the disk to the node's status, for guard/full_disk.py, and keeps the synchronous standby
while the primary's disk hangs."""
import json
import os
import subprocess
import time

from patroni.__main__ import main
from patroni.api import RestApiHandler
from patroni.dcs import ReturnFalseException, catch_return_false_exception
from patroni.dcs.etcd3 import Etcd3, Etcd3Client, Etcd3Error, base64_decode, base64_encode
from patroni.ha import Ha
from patroni.version import __version__

DISK_SECONDS = 2


def was_replaced(dcs, retry=None):
    """Whether another node has been promoted since this one. The leader's key cannot tell, because a paused leader of etcd
    may revoke all leases when it goes on. But each node names itself in the key `sync` before its promotion.

    Patroni's own reads may be old, so this one goes through etcd's leader."""
    call = Etcd3Client._handle_auth_errors(Etcd3Client.call_rpc)
    found = call(dcs._client, "/kv/range", {"key": base64_encode(dcs.sync_path)}, retry=retry)
    return any(json.loads(base64_decode(one["value"])).get("leader") not in (None, dcs._name) for one in found.get("kvs", []))


def race_unless_replaced(self, patronis_own=Ha.is_healthiest_node):
    """Patroni lets every running primary take a missing key."""
    try:
        if self.state_handler.is_leader() and self.dcs._run_and_handle_exceptions(was_replaced, self.dcs):
            return False
    except ReturnFalseException as error:
        raise Etcd3Error("etcd does not say which node was promoted last") from error
    return patronis_own(self)


@catch_return_false_exception
def renew_leader_key(self):
    """With a new lease, the key is only written if it still names this node, or if no node has followed. All calls share one
    'retry_timeout', so that a primary without etcd knows it well before its lease ends."""
    end = time.monotonic() + self._retry.deadline

    def ask(method, *arguments):
        retry = self._retry.copy()
        retry.deadline = end - time.monotonic()
        if retry.deadline < 1:
            raise Etcd3Error("no time is left to renew the leader's key")
        return self._run_and_handle_exceptions(method, *arguments, retry=lambda call, *given: retry(call, *given, retry=retry))
    ask(self._do_refresh_lease, True)
    leader = self.cluster and self.cluster.leader
    if not self._lease or (leader and leader.session == self._lease):
        return bool(self._lease)
    key, name = base64_encode(self.leader_path), base64_encode(self._name)
    is_ours = {"key": key, "target": "VALUE", "value": name}
    return bool(ask(self._client.txn, is_ours, {"request_put": {"key": key, "value": name, "lease": self._lease}})
                or not ask(was_replaced, self) and ask(self._client.put, self.leader_path, self._name, self._lease, 0))


def status_with_free_bytes(self, *arguments, patronis_own=RestApiHandler.get_postgresql_status, **named):
    status = patronis_own(self, *arguments, **named)
    try:
        disk = os.statvfs(self.server.patroni.postgresql.data_dir)
    except OSError:
        return status  # the node has no data yet
    return {**status, "free_bytes": disk.f_bavail * disk.f_frsize}


def choose_standby_unless_disk_hangs(self, patronis_own=Ha.process_sync_replication):
    """Patroni strikes the old standby from etcd, and then needs the disk to name a new one. If that hangs, no node may
    take over. The test is a process, because a hanging thread would keep the ports of a killed Patroni open."""
    if self.cluster.sync and self.cluster.sync.sync_standby:
        if self.disk_test is None:
            file = os.path.join(os.path.dirname(self.state_handler.data_dir), "disk-probe")  # The guard creates it.
            command = ["dd", f"if={file}", f"of={file}", "conv=nocreat,notrunc,fdatasync"]
            self.disk_test = subprocess.Popen(command, stderr=subprocess.DEVNULL)
        try:
            self.disk_test.wait(DISK_SECONDS)
        except subprocess.TimeoutExpired:
            return
        self.disk_test = None
    patronis_own(self)


Ha.disk_test = None
Ha.process_sync_replication = choose_standby_unless_disk_hangs
RestApiHandler.get_postgresql_status = status_with_free_bytes
if tuple(map(int, __version__.split(".")[:3])) < (3, 0, 3):
    Etcd3._update_leader = renew_leader_key
    Ha.is_healthiest_node = race_unless_replaced

if __name__ == "__main__":
    main()
