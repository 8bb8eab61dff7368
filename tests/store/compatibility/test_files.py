"""Exports, key files and configuration files of released programs."""

import gzip
import json
import re
import shutil
import subprocess

import pytest

from compatibility.recorded import FIXTURES, assert_entries, clock, expected_of, fixtures
from compatibility.servers import armazem
from support.api_keys import bearer, create
from support.commands import finish, start, url_of
from support.resp import RespConnection
from support.resp_checks import REDIS_PORT, assert_error
from support.server import ROOT

WITHOUT_END_LINE = "631de3c/export.ndjson"
WITH_END_LINE = "8fe25fe/export.ndjson"


def import_file(server, data, tmp_path):
    (tmp_path / "export").write_bytes(data)
    return finish(start("import", "--url", url_of(server), "--from", tmp_path / "export", text=False))


def import_compressed(server, data, tmp_path):
    return import_file(server, gzip.compress(data), tmp_path)


def import_pipe(server, data, _):
    return finish(start("import", "--url", url_of(server), stdin=subprocess.PIPE, text=False), data)


@pytest.mark.parametrize("way", [import_file, import_compressed, import_pipe])
@pytest.mark.parametrize("name", fixtures("export.ndjson"))
def test_an_export_is_imported_whole(name, way, start_server, make_client, tmp_path):
    server = start_server(*clock())
    done = way(server, (FIXTURES / name).read_bytes(), tmp_path)
    assert done.code == 0 and (b"warning" in done.err) == (name == WITHOUT_END_LINE), done
    assert_entries(make_client(server), expected_of(name))


@pytest.mark.parametrize("way", [import_file, import_pipe])
def test_an_export_that_was_cut_off_is_noticed(way, start_server, tmp_path):
    server = start_server(*clock())
    lines = (FIXTURES / WITH_END_LINE).read_bytes().splitlines(keepends=True)
    for count, line in enumerate(lines):
        for rest in (b"", line[: len(line) // 2]):
            done = way(server, b"".join(lines[:count]) + rest, tmp_path)
            why = b"not a complete export" if count or rest else b"is empty"
            assert done.code == 6 and why in done.err, (count, rest, done)


def server_with_keys(name, start_server, tmp_path, hours=1):
    file = shutil.copy(FIXTURES / name, tmp_path / "keys")
    file.chmod(0o600)
    return start_server("--keys", file, *REDIS_PORT, *clock(hours))


@pytest.mark.parametrize("name", fixtures("keys.ndjson"))
def test_keys_allow_what_they_allowed(name, start_server, make_client, tmp_path):
    client = make_client(server_with_keys(name, start_server, tmp_path))

    def statuses(key):
        headers = bearer(key)
        restore = {"op": "restore", "key": "restored", "value": 1, "version": "018cc251-f400-7000-8000-000000000001"}
        batch = client.request(
            "POST",
            "/batch",
            headers | {"Content-Type": "application/json"},
            json.dumps({"operations": [restore]}).encode(),
        )
        return {
            "read public": client.get("public/none", headers).status,
            "read other": client.get("other", headers).status,
            "write orders": client.put(f"orders/{key[:8]}", b"x", headers).status,
            "delete": client.delete("orders/none", headers).status,
            "restore": batch.json()["results"][0]["status"] if batch.status == 200 else batch.status,
        }

    keys = {note: key for note, key in expected_of(name).items() if note != "scripts"}
    assert {note: list(statuses(key).values()) for note, key in keys.items()} == {
        "everything": [404, 404, 201, 404, 403],
        "two scopes": [404, 403, 201, 403, 403],
        "importer": [403, 403, 201, 403, 201],
        "for 90 days": [404, 404, 403, 403, 403],
        "revoked": [401, 401, 401, 401, 401],
    }


@pytest.mark.parametrize("name", [name for name in fixtures("keys.ndjson") if "scripts" in expected_of(name)])
def test_only_the_key_for_scripts_runs_them(name, start_server, tmp_path):
    with RespConnection(server_with_keys(name, start_server, tmp_path).redis_address) as redis:
        assert redis.pipeline([("AUTH", expected_of(name)["scripts"]), ("EVAL", "return 7", 0)]) == ["OK", 7]
        assert redis("AUTH", expected_of(name)["everything"]) == "OK"
        assert_error(redis("EVAL", "return 7", 0), "NOPERM")


@pytest.mark.parametrize("name", fixtures("keys.ndjson"))
def test_a_key_expires_when_it_was_promised(name, start_server, make_client, tmp_path):
    keys = expected_of(name)
    client = make_client(server_with_keys(name, start_server, tmp_path, hours=90 * 24 + 1))
    assert [client.get("x", bearer(keys[note])).status for note in ("for 90 days", "everything")] == [401, 404]


@pytest.mark.parametrize("name", fixtures("keys.ndjson"))
def test_a_new_key_leaves_the_old_ones(name, start_server, make_client, tmp_path):
    server = server_with_keys(name, start_server, tmp_path)
    server.stop()
    keys = expected_of(name) | {"new": create(tmp_path / "keys", "--allow", "read")}
    client = make_client(server.restart())
    assert [client.get("x", bearer(keys[note])).status for note in ("new", "everything", "revoked")] == [404, 404, 401]


@pytest.mark.parametrize("name", fixtures("armazem.toml"))
def test_a_configuration_is_accepted_and_takes_effect(name, start_server, make_client, tmp_path):
    """The operator has followed the changelog, and has removed the settings that it names and the manual lacks."""
    changelog, manual = (ROOT / "CHANGELOG.md").read_text("utf-8"), armazem("settings", "--markdown")
    gone = {word for word in re.findall(r"`(?:--)?([a-z-]+)", changelog) if f"`--{word}`" not in manual}
    lines = (FIXTURES / name).read_text("utf-8").splitlines(keepends=True)
    (file := tmp_path / "armazem.toml").write_text("".join(line for line in lines if line.split()[0] not in gone))
    client = make_client(start_server("--config", file))
    assert [client.put("x", bytes(size)).status for size in (2048, 2049)] == [201, 413]
