"""`put --queued` and `delete --queued`."""

import json

import pytest

from support.commands import finish, start, url_of

VERSION = "01a20aa1-2b37-7000-b98c-a39308cd9663"
ACCEPTED = f"HTTP/1.1 202 Accepted\r\nArmazem-Version: {VERSION}\r\nContent-Length: 0\r\n\r\n".encode()


def run(server, command):
    return finish(start(*command.split(), "--url", url_of(server)))


@pytest.mark.parametrize("command", ["put k v", "delete k"])
def test_the_result_says_that_the_write_is_not_applied(fake_server, command):
    fake = fake_server(ACCEPTED)
    done = run(fake, f"{command} --queued")
    assert (done.code, done.out) == (0, f"queued {VERSION}\n"), done
    assert b"Prefer: respond-async\r\n" in fake.requests[0]
    done = run(fake, f"{command} --queued --json")
    assert json.loads(done.out) == {"key": "k", "version": VERSION, "status": 202, "applied": False}


def test_one_server_applies_it_at_once(own_server, key):
    written = run(own_server, f"put {key} v --queued")
    stored = json.loads(run(own_server, f"get {key} --json").out)
    assert (written.out, stored["value"]) == (f"applied {stored['version']}\n", "v")
    assert json.loads(run(own_server, f"delete {key} --queued --json").out)["applied"] is True
    assert run(own_server, f"delete {key} --queued").code == 1


@pytest.mark.parametrize(
    "command",
    [
        "put k v --if-match x",
        "put k v --create-only",
        "put k v --keep-ttl",
        "delete k --if-match x",
        "delete --prefix k",
    ],
)
def test_what_depends_on_the_store_cannot_be_queued(fake_server, command):
    fake = fake_server(ACCEPTED)
    done = run(fake, f"{command} --queued")
    assert done.code == 2 and "--queued" in done.err and not fake.requests, done
