"""armazem export and import: what comes back is what was there, with versions and expiry, however often it was cut."""
import gzip
import json
import os
import subprocess

import pytest

from support.commands import finish, start, url_of
from support.server import binary, child_environment

VALUES = {
    "text": (b"Ol\xc3\xa1", "text/plain; charset=utf-8"),
    "json": (b'{\n  "a": 1.50,\r\n "b": [ ] }', "application/json"),
    "bytes": (bytes(range(256)), "image/png"),
    "empty": (b"", "application/octet-stream"),
    "a/b//c/..": (b"x", "text/plain"),
    "line\nbreak \"quoted\" \\ 😀": (b"two\nlines", "text/plain"),
    "long": (b"0123456789" * 20_000, "text/plain"),
}


@pytest.fixture
def two(start_server):
    return start_server(), start_server()


def fill(client, count=0):
    for name, (value, kind) in VALUES.items():
        assert client.put(name, value, {"Content-Type": kind}).status == 201
    assert client.put("expires", b"soon", {"Armazem-TTL": "86400"}).status == 201
    for first in range(0, count, 1000):
        operations = [{"op": "put", "key": f"many/{number:07}", "value": f"value {number}"} for number in range(first, min(count, first + 1000))]
        assert client.request("POST", "/batch", {"Content-Type": "application/json"}, json.dumps({"operations": operations}).encode()).status == 200


def all_of(server):
    done = finish(start("export", "--url", url_of(server), "--quiet"))
    assert done.code == 0, done
    return done.out.encode()


def transfer(command, server, *args):
    return finish(start(command, "--url", url_of(server), *map(str, args)))


def end_line(entries):
    return json.dumps({"end": True, "entries": entries}, separators=(",", ":")) + "\n"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["all.ndjson", "all.ndjson.gz"])
def test_there_and_back(two, make_client, tmp_path, name):
    old, new = two
    fill(make_client(old), 2500)
    out = transfer("export", old, "--to", tmp_path / name)
    assert out.code == 0 and "2508 keys" in out.err, out
    data = (gzip.open if name.endswith("gz") else open)(tmp_path / name, "rb").read()
    lines = data.splitlines(keepends=True)
    assert len(lines) == 2509 and lines[-1].decode() == end_line(2508) and not (tmp_path / (name + ".partial")).exists()
    assert (tmp_path / name).stat().st_mode & 0o777 == 0o600, "every value is in it"
    into = transfer("import", new, "--from", tmp_path / name)
    assert into.code == 0 and "2508 keys" in into.err, into
    assert all_of(new) == all_of(old), "versions, expiry and bytes are the same"
    client = make_client(new)
    for key, (value, kind) in VALUES.items():
        answer = client.get(key, query="?raw")
        assert answer.body == value and answer.header("Content-Type") == kind, key
    assert client.head("expires").header("Armazem-Expires")
    again = transfer("import", new, "--from", tmp_path / name)
    assert again.code == 0 and all_of(new) == all_of(old)


def test_through_a_pipe(two, make_client):
    old, new = two
    fill(make_client(old))
    command = f"'{binary()}' export --quiet --url {url_of(old)} | '{binary()}' import --quiet --url {url_of(new)}"
    subprocess.run(["bash", "-o", "pipefail", "-c", command], check=True, timeout=60, env=child_environment())
    assert all_of(new) == all_of(old)


def test_only_a_prefix(two, make_client, tmp_path):
    fill(make_client(two[0]), 10)
    done = transfer("export", two[0], "--prefix", "many/", "--to", tmp_path / "x")
    assert done.code == 0 and len((tmp_path / "x").read_text().splitlines()) == 10 + 1


@pytest.mark.slow
def test_what_is_newer_stays(two, make_client, tmp_path):
    old, new = two
    fill(make_client(old))
    transfer("export", old, "--to", tmp_path / "x")
    client = make_client(new)
    client.put("text", b"newer")
    client.put("gone", b"x")
    client.delete("gone")
    done = transfer("import", new, "--from", tmp_path / "x")
    assert done.code == 0 and "1 of them" in done.err and "--as-new" in done.err, done
    assert client.get("text", query="?raw").body == b"newer"


@pytest.mark.slow
def test_deleted_keys_come_back_as_new_ones(two, make_client, tmp_path):
    """What is deleted is newer than the export. An import says so, and --as-new brings it back."""
    server, _ = two
    client = make_client(server)
    fill(client)
    before = {key: client.get(key, query="?raw") for key in [*VALUES, "expires"]}
    client.put("short", b"x", {"Armazem-TTL": "7777"})
    assert transfer("export", server, "--to", tmp_path / "x").code == 0
    exported = (tmp_path / "x").read_bytes()
    short = next(line for line in map(json.loads, exported.splitlines()) if line.get("key") == "short")
    # A real expiry would have to come after the export, however long that takes.
    (tmp_path / "x").write_bytes(exported.replace(short["expires_at"].encode(), b"2020-01-01T00:00:00.000Z"))
    client.put("short", b"newer than what has expired in the export")
    for key in before:
        assert client.delete(key).status == 204
    kept = transfer("import", server, "--from", tmp_path / "x")
    assert kept.code == 0 and f"{len(before) + 1} of them" in kept.err, kept
    assert all(client.get(key).status == 404 for key in before)
    done = transfer("import", server, "--from", tmp_path / "x", "--as-new")
    assert done.code == 0 and "1 more expired" in done.err, done
    for key, old in before.items():
        new = client.get(key, query="?raw")
        assert new.status == 200 and new.body == old.body, key
        assert new.header("Content-Type") == old.header("Content-Type")
        assert new.header("Armazem-Expires") == old.header("Armazem-Expires")
        assert new.header("ETag") > old.header("ETag")
    assert client.get("short", query="?raw").body.startswith(b"newer")


@pytest.mark.slow
def test_an_export_that_was_cut_is_not_imported(two, make_client, tmp_path):
    old, new = two
    fill(make_client(old), 100)
    whole = all_of(old)
    lines = whole.splitlines(keepends=True)
    for name, data in {"cut": b"".join(lines[:50]), "without a line in the middle": b"".join(lines[:50] + lines[51:]),
                       "server's list that goes on": b"".join(lines[:50]) + b'{"end":true,"entries":50,"next":"x"}\n', "empty": b""}.items():
        for suffix, packed in ("", data), (".gz", gzip.compress(data)):
            (tmp_path / f"x{suffix}").write_bytes(packed)
            done = transfer("import", new, "--from", tmp_path / f"x{suffix}")
            why = "is empty" if name == "empty" else "complete export"
            assert done.code == 6 and why in done.err and "--allow-incomplete" in done.err, (name, done)
            assert b'"entries":0}' in all_of(new), "nothing was imported"
            dry = transfer("import", new, "--from", tmp_path / f"x{suffix}", "--dry-run")
            assert dry.code == 6 and why in dry.err, (name, dry)
    (tmp_path / "x").write_bytes(b"".join(lines[:50]))
    told = transfer("import", new, "--from", tmp_path / "x", "--allow-incomplete")
    assert told.code == 0 and "50 keys" in told.err, told


@pytest.mark.slow
def test_an_export_that_is_cut_in_a_pipe(two, make_client):
    old, new = two
    fill(make_client(old), 100)
    lines = all_of(old).splitlines(keepends=True)

    def piped(data, *args):
        return finish(start("import", "--url", url_of(new), *args, stdin=subprocess.PIPE, text=False), data)

    done = piped(b"".join(lines[:50]))
    assert done.code == 6 and b"complete export" in done.err and b'"entries":0}' in all_of(new), done
    assert piped(b"".join(lines[:50]), "--allow-incomplete").code == 0
    assert piped(b"".join(lines)).code == 0
    assert piped(b"".join(lines) * 2).code == 0, "one export after the other"


def in_the_older_form(export):
    """Without the end line and without `written_at`. tests/store/compatibility imports a real one."""
    entries = [json.loads(line) for line in export.splitlines()[:-1]]
    return [json.dumps({name: value for name, value in entry.items() if name != "written_at"}).encode() + b"\n" for entry in entries]


@pytest.mark.slow
def test_an_export_of_an_older_version_is_imported_with_a_warning(two, make_client, tmp_path):
    old, new = two
    fill(make_client(old), 10)
    lines = in_the_older_form(all_of(old))
    (tmp_path / "x").write_bytes(b"".join(lines))
    done = transfer("import", new, "--from", tmp_path / "x", "--quiet")
    assert done.code == 0 and "warning" in done.err and "no end line" in done.err, done
    assert all_of(new) == all_of(old)
    silent = transfer("import", new, "--from", tmp_path / "x", "--quiet", "--allow-incomplete")
    assert (silent.code, silent.err) == (0, ""), silent
    (tmp_path / "x").write_bytes(b"".join(lines)[:-10])
    cut = transfer("import", new, "--from", tmp_path / "x")
    assert cut.code == 3 and f"line {len(lines)}: " in cut.err, "a cut inside a line is still noticed"


@pytest.mark.slow
def test_a_cut_export_does_not_pass_for_an_older_one(two, make_client, tmp_path):
    old, new = two
    fill(make_client(old))
    whole = all_of(old)
    first = whole.splitlines(keepends=True)[0]
    older = b"".join(in_the_older_form(whole))
    for name, data in {"before written_at": first[:first.index(b',"written_at"')], "after one entry": first,
                       "after an older export": older + first, "before an older export": first + older,
                       "with a wrong end line": older + end_line(99).encode()}.items():
        (tmp_path / "x").write_bytes(data)
        done = transfer("import", new, "--from", tmp_path / "x")
        assert done.code == 6 and "complete export" in done.err, (name, done)
    assert all_of(new).decode() == end_line(0), "nothing was imported"


@pytest.mark.slow
def test_a_list_of_the_server_is_an_export(two, make_client, tmp_path):
    old, new = two
    client = make_client(old)
    fill(client, 10)
    answer = client.request("GET", "/store?values=base64", {"Accept": "application/x-ndjson"})
    assert answer.body == all_of(old)
    (tmp_path / "x").write_bytes(answer.body)
    assert transfer("import", new, "--from", tmp_path / "x").code == 0 and all_of(new) == all_of(old)


@pytest.mark.slow
def test_a_cut_export_goes_on(two, make_client, tmp_path):
    server, _ = two
    fill(make_client(server), 3000)
    whole = all_of(server)
    partial = tmp_path / "x.partial"
    partial.write_bytes(whole[:len(whole) // 2 + 7])
    done = transfer("export", server, "--to", tmp_path / "x", "--resume")
    assert done.code == 0 and (tmp_path / "x").read_bytes() == whole, done.err
    partial.write_bytes(whole)  # the last line was written, and then the machine stopped
    done = transfer("export", server, "--to", tmp_path / "x", "--resume")
    assert done.code == 0 and (tmp_path / "x").read_bytes() == whole, done.err
    partial.write_bytes(b'{"key":"other","version":"v"}\n')
    refused = transfer("export", server, "--to", tmp_path / "x", "--resume", "--prefix", "many/")
    assert refused.code == 6 and "--resume" in refused.err
    assert transfer("export", server, "--to", tmp_path / "y.gz", "--resume").code == 6


@pytest.mark.slow
def test_the_server_is_killed_in_the_middle(start_server, make_client, tmp_path):
    server = start_server()
    port = server.address[1]
    fill(make_client(server), 20_000)
    whole = all_of(server)
    (tmp_path / "x").write_bytes(whole)
    target = start_server()
    target_port = target.address[1]
    process = start("import", "--url", url_of(target), "--from", tmp_path / "x")
    for _ in range(2):
        target.kill()
        target.start(target_port)
    done = finish(process)
    assert done.code == 0, done
    assert all_of(target) == whole
    assert port


@pytest.mark.slow
def test_lines_that_are_none(two, tmp_path, make_client):
    file = tmp_path / "x"
    good = json.dumps({"key": "a", "version": "0193a1b2-c3d4-7001-8abc-0123456789ab", "size": 1, "content_type": "text/plain", "value": "x"})
    bad_version = good.replace("0193a1b2", "nonsense").replace('"a"', '"b"')
    file.write_text("\n".join([good, "{broken", '{"key":"c"}', bad_version, "", good.replace('"a"', '"d"'), end_line(5)]))
    dry = transfer("import", two[0], "--from", file, "--dry-run")
    assert dry.code == 3 and "line 2" in dry.err and "line 3" in dry.err
    assert make_client(two[0]).get("a").status == 404
    done = transfer("import", two[0], "--from", file, "--json", "--allow-incomplete")
    assert done.json() == {"imported": 2, "superseded": 0, "expired": 0, "failed": 3}
    assert done.code == 3 and all(f"line {number}" in done.err for number in (2, 3, 4)) and "3 lines" in done.err, done
    client = make_client(two[0])
    assert client.get("a").json() == {"value": "x"} and client.get("d").status == 200 and client.get("b").status == 404
    skipped = transfer("import", two[1], "--from", file, "--skip", "5")
    assert skipped.code == 0 and make_client(two[1]).get("a").status == 404


def test_files_that_cannot_be_used(server, tmp_path):
    assert transfer("import", server, "--from", tmp_path / "none").code == 6
    assert transfer("export", server, "--to", tmp_path / "no" / "such").code == 6
    damaged = tmp_path / "x.gz"
    damaged.write_bytes(gzip.compress(os.urandom(10_000))[:5000])
    assert transfer("import", server, "--from", damaged).code in (3, 6)


def answer_of(results):
    body = json.dumps({"results": results}).encode()
    return b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)


@pytest.mark.slow
def test_keys_that_are_never_stored_end_an_import(fake_server, tmp_path):
    """Each batch is answered, but for one of its keys only with 503. That key is sent again, alone, and not without end."""
    patience = 20  # batches; then the fake gives in, and an import that would go on for ever has succeeded
    sent = []

    def answer(request):
        if request.startswith(b"GET /access"):
            return answer_of([])
        operations = json.loads(request.partition(b"\r\n\r\n")[2])["operations"]
        sent.append([operation["key"] for operation in operations])
        stuck = len(sent) <= patience
        problem = {"type": "urn:armazem:problem:overloaded", "status": 503, "detail": "not now", "retryable": True}
        return answer_of([{"status": 503, "problem": problem} if stuck and operation["key"] == "stuck" else {"status": 200, "outcome": "applied"}
                          for operation in operations])

    file = tmp_path / "x"
    file.write_text("".join(json.dumps({"key": key, "version": "0193a1b2-c3d4-7001-8abc-0123456789ab", "value": "x"}) + "\n"
                            for key in ("a", "stuck", "b")) + end_line(3))
    done = transfer("import", fake_server(answer), "--from", file)
    assert done.code == 4 and "some keys could not be stored, however often they were sent: not now\n" in done.err, done
    assert "--skip 0" in done.err, "the batch is not done: what follows it must not be skipped to"
    assert sent[0] == ["a", "stuck", "b"] and all(keys == ["stuck"] for keys in sent[1:])
    assert 2 < len(sent) <= patience


@pytest.mark.slow
def test_the_right_to_import(start_server, tmp_path):
    keys = tmp_path / "keys"
    made = {}
    for right in ("read,write,delete", "write,admin"):
        done = subprocess.run([binary(), "keys", "create", "--keys", str(keys), "--allow", right], capture_output=True, text=True, env=child_environment())
        made[right] = done.stdout.strip()
    server = start_server("--keys", keys)
    file = tmp_path / "x"
    file.write_text(json.dumps({"key": "a", "version": "0193a1b2-c3d4-7001-8abc-0123456789ab", "value": "x"}) + "\n" + end_line(1))
    for right, code in (("read,write,delete", 3), ("write,admin", 0)):
        done = finish(start("import", "--url", url_of(server), "--from", str(file), env={"ARMAZEM_API_KEY": made[right]}))
        assert done.code == code, done


@pytest.mark.slow
def test_a_line_with_zero_bytes_is_refused(two, make_client, tmp_path):
    """A damaged disk leaves zeros in a file. Without them, the rest of a long value would still be valid base64."""
    old, new = two
    fill(make_client(old))
    whole = all_of(old)
    for length in range(512, 516):
        at = whole.index(b'{"key":"long"') + 10_000 - length
        (tmp_path / "x").write_bytes(whole[:at] + bytes(length) + whole[at + length:])
        done = transfer("import", new, "--from", tmp_path / "x", "--allow-incomplete")
        assert make_client(new).get_raw("long").status == 404, "a part of the value was imported"
        assert done.code != 0 and "line 7: " in done.err, done
    assert make_client(new).get_raw("text").body == VALUES["text"][0]


@pytest.mark.parametrize("size", [500_000, 2**19])  # the second one fills zlib's buffer exactly
def test_a_gzip_file_without_its_checksum_is_refused(tmp_path, size):
    (tmp_path / "x.gz").write_bytes(gzip.compress(end_line(0).rjust(size, "\n").encode())[:-8])
    done = finish(start("import", "--dry-run", "--from", str(tmp_path / "x.gz")))
    assert done.code == 6 and "unexpected end of file" in done.err, done
