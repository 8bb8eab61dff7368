"""No command reports success unless Armazém has answered, and has applied the write."""

import json

import pytest

from support.commands import finish, start, url_of

VERSION = "01a20aa1-2b37-7000-b98c-a39308cd9663"
COMMANDS = [
    "get k",
    "put k v",
    "put k v --keep-ttl",
    "delete k",
    "add k",
    "touch k --ttl 1h",
    "delete --prefix k --yes",
    "list",
    "watch",
    "lock k -- echo held",
    "export",
    "import keys.csv",
]


def answer(status, body, fields=""):
    return f"HTTP/1.1 {status} X\r\n{fields}Content-Length: {len(body)}\r\n\r\n{body}".encode()


@pytest.mark.parametrize("command", COMMANDS)
def test_another_web_server(fake_server, server, tmp_path, command):
    (tmp_path / "keys.csv").write_text("key,value\nk,v\n")
    name, *arguments = command.replace("keys.csv", str(tmp_path / "keys.csv")).split()
    for said in (
        answer(200, "<html>Back soon</html>\n", 'Content-Type: text/html\r\nETag: "5f-1"\r\n'),
        answer(200, '{"key":"k","status":"ok"}\n', "Content-Type: application/json\r\n"),
        answer(204, ""),
        answer(307, "", f"Location: {url_of(server)}/store/k\r\n"),
    ):
        done = finish(start(name, "--url", url_of(fake_server(said)), *arguments))
        assert (done.code, done.out) == (3, "") and "does not come from Armazém" in done.err, (said, done)


@pytest.mark.parametrize("command", ["put k v", "delete k", "put k v --keep-ttl"])
def test_a_write_that_is_only_queued(fake_server, command):
    def queued(request):
        if request.startswith(b"POST"):
            return answer(200, json.dumps({"results": [{"status": 202, "version": VERSION}]}, separators=(",", ":")))
        return answer(202, "", f"Armazem-Version: {VERSION}\r\n")

    fake = fake_server(queued)
    done = finish(start(*command.split(), "--url", url_of(fake)))
    assert (done.code, done.out) == (4, "") and "not applied yet" in done.err, done
    assert b"Prefer" not in fake.requests[0]
