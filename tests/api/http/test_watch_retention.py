"""The change log has deleted values, but a watch shows them only within --retention."""

import contextlib

import pytest

from support.wait import until
from support.watching import EventStream


@pytest.mark.usefixtures("owns_process")
@pytest.mark.parametrize("is_watched", [False, True], ids=["from the log", "from memory"])
def test_a_watch_has_old_changes_without_their_values(start_server, make_client, is_watched):
    server = start_server("--retention", "8s")
    client = make_client(server)
    with contextlib.closing(EventStream(server.address)) as first:
        if not is_watched:
            first.close()
        assert (client.put("secret", b"value").status, client.delete("secret").status) == (201, 204)

        def replay():
            with contextlib.closing(EventStream(server.address, headers={"Last-Event-ID": first.opening.id})) as watch:
                return [watch.next(), watch.next()]

        def has_value(event):
            return any(member.startswith("value") for member in event.data)

        assert has_value(replay()[0])
        until(lambda: not has_value(replay()[0]), 30, "the value is gone", every=0.2)
        assert [(event.kind, event.data["key"]) for event in replay()] == [("put", "secret"), ("delete", "secret")]
