"""An import that would guess or lose something stores nothing, and names the flag that states what is missing."""

import subprocess

import pytest

from support.commands import finish, start, url_of
from support.imports import Folder
from support.redis_volume import Volume, send


@pytest.fixture
def folder(server, key, tmp_path):
    """It has one key, which the files would overwrite."""
    made = Folder(server, f"{key}/", tmp_path)
    assert made.take("key,value\na,stored\n").code == 0
    return made


def through_a_pipe(folder, text, *flags, **options):
    arguments = "import", "--url", url_of(folder.server), "--prefix", folder.prefix, *flags
    return finish(start(*arguments, stdin=subprocess.PIPE, text=False, **options), text.encode())


@pytest.mark.parametrize(
    "encoding, text",
    [("cp1250", "Łódź"), ("cp1250", "Příliš"), ("cp1252", "ação"), ("macintosh", "café"), ("utf-16le", "Łódź")],
)
def test_another_encoding_is_named(folder, encoding, text):
    content = f"key;value\na;{text}\n".encode(encoding)
    refused = folder.take(content, name="file.csv")
    assert refused.code == 6 and "file.csv" in refused.err and "--encoding" in refused.err, refused
    assert folder.values() == {"a": "stored"}
    assert folder.take(content, "--encoding", encoding).code == 0
    assert folder.values() == {"a": text}


def test_a_table_that_was_sorted_with_its_header(folder):
    refused = folder.take("a,new\nb,2\nkey,value\nl,3\n", name="file.csv")
    assert refused.code != 0 and "line 1: rows above the header" in refused.err, refused
    assert "--allow-incomplete" in refused.err and folder.values() == {"a": "stored"}


def test_another_encoding_shows_late(folder):
    refused = folder.take(("key;value\n" + "a;new\n" * 60_000 + "hasło;Łódź\n").encode("cp1250"))
    assert refused.code == 3 and "line 60002: it is not UTF-8" in refused.err, refused
    assert folder.values() == {"a": "stored"}


@pytest.mark.parametrize(
    "name, text, complaint",
    [
        ("file.csv", "key,expires_at\na,2096-10-02T07:06:40Z\n", "needs a header"),
        ("file.csv", "a,1\nb,2\n", "needs a header"),
        ("file.json", '{"action":"get","node":{"key":"/a","value":"x"}}', "--format json"),
        ("file.json", '{"status":403,"a":"forbidden"}', "--format json"),
        ("file.json", '{"entries":[{"key":"a","value":"x"}]}', "--format json"),
        ("file.json", "", "is empty, so the program that wrote it may have failed"),
        ("app.properties", "a=jdbc\\:postgresql\\://db/shop\n", "--format env"),
    ],
)
def test_no_format_is_guessed(folder, name, text, complaint):
    refused = folder.take(text, name=name)
    assert refused.code == 6 and name in refused.err and complaint in refused.err, refused
    assert folder.values() == {"a": "stored"}


@pytest.mark.parametrize(
    "kind, text, complaint, value",
    [
        ("csv", "key,value,expiration\na,x,2096-10-02\n", "line 2: the column 'expiration'", "x"),
        ("csv", ",key,value\n7,a,x\n", "line 2: the column 1", "x"),
        ("jsonl", '{"key":"a","value":"x","by":"me"}', "line 1: the member 'by'", "x"),
        ("wrangler", '[{"key":"a","value":"x","metadata":{"ttlInSeconds":"60"}}]', "'metadata'", "x"),
        ("consul", '[{"key":"a","flags":42,"value":"eA=="}]', "flags are not imported", "x"),
        ("etcd", '[{"key":"YQ==","mod_revision":2,"lease":7,"value":"eA=="}]', "leases are not imported", "x"),
        ("etcd", '{"header":{"revision":1},"kvs":[{"key":"YQ=="}]}', "--keys-only", ""),
        ("env", "a=${HOME}/x\n", "line 1: ${…} is not expanded", "${HOME}/x"),
    ],
)
def test_a_loss_needs_the_flag(folder, kind, text, complaint, value):
    for refused in (folder.take(text, "--format", kind), folder.take(text, "--format", kind, "--dry-run")):
        assert refused.code == 6 and complaint in refused.err and "--allow-incomplete" in refused.err, refused
    assert through_a_pipe(folder, text, "--format", kind).code == 6
    assert folder.values() == {"a": "stored"}
    done = folder.take(text, "--format", kind, "--allow-incomplete")
    assert done.code == 0 and complaint in done.err, done
    assert folder.values() == {"a": value}


def test_a_long_pipe_is_checked_to_its_end(folder, tmp_path):
    text = "key,value\n" + "".join(f"a,{number:0100000}\n" for number in range(200))
    assert through_a_pipe(folder, text + ",no key\n").code == 3
    without_room = through_a_pipe(folder, text, env={"TMPDIR": str(tmp_path / "absent")})
    assert without_room.code == 6 and "TMPDIR" in str(without_room.err), without_room
    assert folder.values() == {"a": "stored"}
    assert through_a_pipe(folder, text).code == 0
    assert folder.values() == {"a": f"{199:0100000}"}


def test_the_json_of_get_is_imported(folder):
    line = finish(start("get", "--url", url_of(folder.server), "--json", f"{folder.prefix}a")).out
    done = folder.take(line, "--as-new")
    assert done.code == 0 and folder.values()[f"{folder.prefix}a"] == "stored", done


@pytest.mark.slow
def test_functions_stop_the_copy_of_a_server(folder, tmp_path):
    volume = Volume(tmp_path)
    with volume.theirs(server="valkey-9.1") as valkey:
        library = "#!lua name=shop\nredis.register_function('one', function() return 1 end)"
        assert valkey("FUNCTION", "LOAD", library) == b"shop"
        refused = folder.run("import", "--from", "redis://{}:{}".format(*volume.address))
        assert refused.code == 3 and "1 functions are not copied" in refused.err, refused


@pytest.mark.slow
@pytest.mark.parametrize("permission", ["+info", "-info"])
def test_a_field_that_expires_stops_the_copy_of_a_server(folder, tmp_path, permission):
    volume = Volume(tmp_path)
    with volume.theirs(server="valkey-9.1") as valkey:
        send(valkey, f"SET a new; HSET h f v; HEXPIRE h 3600 FIELDS 1 f; ACL SETUSER default {permission}")
        source = "--from", "redis://{}:{}".format(*volume.address)
        refused = folder.run("import", *source)
        assert refused.code == 3 and "expiry of their own" in refused.err and "--allow-incomplete" in refused.err
        assert folder.values() == {"a": "stored"}
        assert folder.run("import", *source, "--allow-incomplete").code == 0
        assert folder.values().keys() == {"a", "h"}
