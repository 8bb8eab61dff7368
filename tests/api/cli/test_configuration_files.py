"""The configuration file and the files of API keys, as people write and save them."""

import re
from pathlib import Path
from typing import Any

import pytest

from support.api_keys import create
from support.commands import Done, finish, start, url_of
from support.saved_text import WAYS_TO_SAVE
from support.server import run_to_exit


def check(tmp_path: Path, content: bytes) -> Done:
    file = tmp_path / "armazem.toml"
    file.write_bytes(content)
    return finish(start("settings", "--config", file))


def in_force(tmp_path: Path, content: bytes) -> dict[str, str]:
    done = check(tmp_path, content)
    assert done.code == 0, done
    return dict(re.findall(r"^(\S+) +(.*?) +ARMAZEM_", done.out, re.M))


@pytest.mark.slow
@pytest.mark.parametrize("way", WAYS_TO_SAVE)
def test_however_it_is_saved(tmp_path: Path, way: str) -> None:
    text = '# loja\ndata = "armazém#1"  # here\nhosts = [\n  "a.example", # one\n  "b.example",\n]\ngrace = "20s"\n'
    wanted = {"data": "armazém#1", "hosts": "a.example,b.example", "grace": "20s", "port": "8000"}
    assert wanted.items() <= in_force(tmp_path, WAYS_TO_SAVE[way](text)).items()


@pytest.mark.parametrize(
    "text, name, value",
    [
        (b'data = "shop#1"', "data", "shop#1"),
        (b"data = 'a, b'", "data", "a, b"),
        (b'data = "caf\\u00e9"', "data", "café"),
        (b'data = """\nshop"""', "data", "shop"),
        (b"max-connections = 2_000", "max-connections", "2000"),
        (b"port = 0x1F90", "port", "8080"),
        (b"hosts = []", "hosts", "none"),
        (b'Block_Cache = "1GiB"', "block-cache", "1GiB"),
        (b"slow-log = 0", "slow-log", "0"),
        (b'grace = "1m30s"', "grace", "1m30s"),
        (b'store = "postgres://me:a#b@db/x"', "store", "(secret)"),
        (b"without-keys = true", "without-keys", "true"),
        # A name that TOML takes for a number or a date stays as it is written.
        (b"data = 2024_01", "data", "2024_01"),
        (b"data = 1.10", "data", "1.10"),
        (b"data = 2026-01-02", "data", "2026-01-02"),
        (b'data = ["shop"]', "data", "shop"),
        (b"[default]\nport = 9000", "port", "9000"),
    ],
)
def test_forms(tmp_path: Path, text: bytes, name: str, value: str) -> None:
    assert in_force(tmp_path, text)[name] == value


@pytest.mark.slow
@pytest.mark.parametrize(
    "text, complaint",
    [
        ("\ndata = shop#1", "line 2 is not TOML"),
        ('data = "shop', "line 1 is not TOML"),
        ('data = "a\\shop"', "line 1 is not TOML"),
        ("data = “shop”", "straight quotes"),
        ("grace = 20s", 'grace = "20s"'),
        ("without-keys", "line 1 is not TOML"),
        ('data = ["a", "b"]', "'data' needs one value"),
        ("port: 9000", "line 1 is not TOML"),
        ("prot = 1", "unknown setting 'prot'"),
        ("port = 1\nPORT = 2", "set twice"),
        ('keys = ""', "must not be empty"),
        ("keys =", "line 1 is not TOML"),
        ('port = "many"', "'many'"),
        pytest.param("a." * 400_000 + "a = 1", "nested too deeply", id="deep name"),
        pytest.param("a." * 4_000 + "a = 1", "too long", id="long name"),
        pytest.param("a = " + "[" * 400_000, "line 1", id="deep list"),
        pytest.param("#" * 2_000_000, "larger than", id="large"),
    ],
)
def test_what_is_wrong_is_named(tmp_path: Path, text: str, complaint: str) -> None:
    done = check(tmp_path, text.encode())
    assert done.code == 2 and complaint in done.err and not done.out, done


@pytest.mark.parametrize("line", ["store = SECRET", 'store = "a\\SECRET"', "store = 12SECRET", "store = tSECRET"])
def test_an_error_shows_no_value(tmp_path: Path, line: str) -> None:
    done = check(tmp_path, line.encode())
    assert done.code == 2 and "SEC" not in done.err, done


@pytest.mark.parametrize("command", [["settings"], ["serve", "--port", "0", "--store", "memory"]])
def test_a_file_that_cannot_be_read(tmp_path: Path, command: list[str], owns_process: None) -> None:
    for path, why in (tmp_path, "Is a directory"), (tmp_path / "none", "No such file"), ("/dev/zero", "larger"):
        code, printed = run_to_exit(*command, "--config", path, seconds=5)
        assert code == 2 and why in printed, printed


@pytest.mark.slow
def test_key_files_however_they_are_saved(start_server: Any, tmp_path: Path) -> None:
    keys, saved, client = tmp_path / "keys", tmp_path / "saved", tmp_path / "client"
    secret = create(keys, "--allow", "read", "--note", "Olá")
    create(keys, "--allow", "write")
    listed = finish(start("keys", "list", "--keys", keys)).out
    saved.touch(0o600)
    saved.write_bytes(WAYS_TO_SAVE["utf-16le"](keys.read_text()))
    server = start_server("--keys", saved, "--store", "memory")
    for way, save in WAYS_TO_SAVE.items():
        keys.write_bytes(save(saved.read_text("utf-16")))
        assert finish(start("keys", "list", "--keys", keys)).out == listed, way
        client.write_bytes(save(f"{secret} \n"))
        done = finish(start("get", "absent", "--url", url_of(server), "--api-key-file", client))
        assert done.code == 1, (way, done)
    assert finish(start("get", "absent", "--url", url_of(server), env={"ARMAZEM_API_KEY": f" {secret} "})).code == 1
