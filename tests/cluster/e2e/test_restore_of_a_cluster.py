"""An older dump is restored, as docs/cluster/cluster-operations.md says, while clients watch: each is told every change since, or `reset`.

It is no fault of the campaign, because it undoes acknowledged writes. The checker could then no longer promise that none is lost.
"""
import uuid

import pytest

from support.client import Client
from support.guide import Shell, guide
from support.watching import EventStream

CHANGES = 8


def write(client, prefix, name):
    """Puts one key after the other; their names."""
    keys = [f"{prefix}/{name}-{number}" for number in range(CHANGES)]
    for key in keys:
        answer = client.put(key, b"1", {"Prefer": "wait=30"})
        assert answer.status in (200, 201), repr(answer)
    return keys


def watch(cluster, prefix, last_id=None):
    return EventStream(cluster.front(), f"prefix={prefix}/", {"Last-Event-ID": last_id} if last_id else {})


def ids_of(stream, keys):
    """The id of each of these changes, which are the next."""
    events = [stream.next() for _ in keys]
    assert [event.data["key"] for event in events] == keys
    return [event.id for event in events]


def told(stream, keys):
    """'reset', or 'all' when these changes are the next."""
    if stream.opening.kind == "reset":
        return "reset"
    for key in keys:
        event = stream.next()
        if event.kind == "reset":
            return "reset"
        assert event.data["key"] == key, f"{key} was never told, and no reset: {event}"
    return "all"


@pytest.fixture
def client(cluster):
    made = Client(cluster.front())
    yield made
    made.close()


def test_a_watcher_of_undone_changes_is_told(cluster, client, tmp_path):
    prefix = f"restore-{uuid.uuid4().hex}"
    stream = watch(cluster, prefix)
    kept = ids_of(stream, write(client, prefix, "kept"))
    shell = Shell(tmp_path, cluster.cluster.settings)
    shell.succeeds(guide("./start.sh --cluster --backup monday"))
    undone = ids_of(stream, write(client, prefix, "undone"))
    stream.close()
    client.close()
    shell.succeeds(guide("./start.sh --cluster --restore monday"))
    assert client.get(f"{prefix}/undone-0", {"Cache-Control": "no-cache"}).status == 404, "the dump is older than this key"

    after = write(client, prefix, "after")
    for last_id in (undone[0], undone[len(undone) // 2], undone[-1]):
        with_undone = watch(cluster, prefix, last_id)
        assert told(with_undone, after) == "reset", "it was told changes that were undone"
        with_undone.close()
    with_kept = watch(cluster, prefix, kept[-1])
    assert told(with_kept, after) == "all"
    with_kept.close()
