"""armazem import takes the files that people arrive with, however they were saved, or says what is wrong with them."""

import base64
import gzip
import json
import os
import pty
import re
import subprocess
from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from support.api_keys import create
from support.commands import finish, read_terminal, start, url_of
from support.imports import Folder
from support.saved_text import WAYS_TO_SAVE
from support.server import binary

VALUES = {"colour": "blue", "ação": 'Olá, "mundo"; #1', "empty": "", "zip": "007"}
VERSION = "0193a1b2-c3d4-7001-8abc-0123456789ab"


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def dumps(value: object, indent: int | None = None) -> str:
    return json.dumps(value, indent=indent, ensure_ascii=False) + "\n"


def quoted(text: str) -> str:
    return '"' + text.replace('"', '""') + '"'


def export_lines(values: dict[str, str]) -> list[dict[str, object]]:
    about = {"version": VERSION, "written_at": "2024-12-07T15:18:41.876Z", "content_type": "text/plain"}
    entries: list[dict[str, object]] = [{"key": k, **about, "value_base64": b64(v)} for k, v in values.items()]
    return [*entries, {"end": True, "entries": len(values)}]


def etcd_answer(values: dict[str, str]) -> str:
    kvs = [
        {"key": b64(k), "create_revision": 2, "mod_revision": 2, "version": 1} | ({"value": b64(v)} if v else {})
        for k, v in values.items()
    ]
    return dumps({"header": {"cluster_id": 13883666978447086799, "revision": 4}, "kvs": kvs, "count": len(kvs)})


FORMATS: dict[str, Callable[[dict[str, str]], str]] = {
    "armazem": lambda values: "".join(map(dumps, export_lines(values))),
    "consul": lambda values: dumps([{"key": k, "flags": 0, "value": b64(v)} for k, v in values.items()], 1),
    "etcd": etcd_answer,
    "wrangler": lambda values: dumps([{"key": k, "value": v} for k, v in values.items()], 2),
    "json": lambda values: dumps(values, 2),
    "jsonl": lambda values: "".join(dumps({"key": k, "value": v}) for k, v in values.items()),
    "csv": lambda values: "key,value\n" + "".join(f"{k},{quoted(v)}\n" for k, v in values.items()),
    "env": lambda values: "# shop\n" + "".join(f"{k}='{v}'\n" for k, v in values.items()),
}
WAYS = WAYS_TO_SAVE | {
    "windows-1252": lambda text: text.encode("cp1252"),
    "gzip": lambda text: gzip.compress(text.encode()),
}


def flags_for(kind: str, way: str) -> list[str]:
    """They state what the content does not."""
    return ["--format", kind] * (kind in ("json", "env")) + ["--encoding", way] * (way == "windows-1252")


@pytest.fixture
def folder(server: Any, key: str, tmp_path: Path) -> Folder:
    return Folder(server, f"{key}/", tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("kind", FORMATS)
def test_every_format_however_it_is_saved(folder: Folder, kind: str, way: str) -> None:
    done = folder.take(WAYS[way](FORMATS[kind](VALUES)), *flags_for(kind, way))
    assert done.code == 0 and f"(--format {kind})" in done.err, done
    assert "warning" not in done.err, done
    assert folder.values() == VALUES


@pytest.mark.slow
@pytest.mark.parametrize("way", ["crlf", "utf-16le", "windows-1252"])
@pytest.mark.parametrize("kind", FORMATS)
def test_many_pieces_through_a_pipe(folder: Folder, kind: str, way: str) -> None:
    values = {f"k{n}": "aé" * (n % 97) + ("" if way == "windows-1252" else "😀") for n in range(2500)}
    values["long"] = "né " * 100_000
    arguments = ["import", "--url", url_of(folder.server), "--prefix", folder.prefix, *flags_for(kind, way)]
    done = finish(start(*arguments, stdin=subprocess.PIPE, text=False), WAYS[way](FORMATS[kind](values)))
    assert done.code == 0, done
    assert folder.values() == values


@pytest.mark.slow
@pytest.mark.parametrize(
    "text",
    [
        "".join(json.dumps(line, sort_keys=True) + "\n" for line in export_lines(VALUES)),
        "".join(dumps(line, 2) for line in export_lines(VALUES)),
        dumps(export_lines(VALUES), 2),
        ("\ufeff" + FORMATS["armazem"](VALUES)) * 2,
        FORMATS["armazem"](VALUES).replace('"entries": 4}', '"entries": "4", }'),
    ],
    ids=["sorted", "indented", "as an array", "joined", "edited"],
)
def test_an_export_that_a_script_has_saved(folder: Folder, text: str) -> None:
    assert folder.take(text).code == 0
    assert folder.values() == VALUES and folder.entries()["zip"]["version"] == VERSION


PAIRS = {"a": "1,5", "b": "x y"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "text, values, warning",
    [
        ("key;value\na;1,5\nb;x y\n", PAIRS, ""),
        ("key\tvalue\na\t1,5\nb\tx y\n", PAIRS, ""),
        ("key|value\na|1,5\nb|x y\n", PAIRS, ""),
        ("sep=;\nKEY;VALUE\na;1,5\nb;x y\n", PAIRS, ""),
        ("Chave;Valor;;\n;;;\na;1,5;;\n\nb;x y;;\n;;;\n", PAIRS, ""),
        (";Value;Key\n;1,5;a\n;x y;b\n", PAIRS, ""),
        ('"Name","Value"\n"a","1,5"\n"b","x y"\n', PAIRS, ""),
        ('key, value\na, "1,5"\nb , x y\n', PAIRS, ""),
        ('#TYPE System.Object\n"Key","Value"\n"a","1,5"\n"b","x y"\n', PAIRS, "line 1: the text above"),
        ("Settings;\nSaved today;\n;\nKey;Value\na;1,5\nb;x y\n", PAIRS, "line 1: the text above"),
        ("key;value;note\na;1,5;\nb;x y\n", PAIRS, ""),
        ("key;value\na;1,5\nkey;value\nb;x y\n", PAIRS, "line 3: a repeated header"),
        ('key,value\r\na,"x\r\n\ny"\r\nb,5" disk\r\nc, x \r\n', {"a": "x\r\n\ny", "b": '5" disk', "c": " x "}, ""),
        ("key,value\n a,1\n", {" a": "1"}, "blanks around the key"),
        ("key,value\na,1\na,2\n", {"a": "2"}, "1 replaced a value"),
        ("key,value\n", {}, ""),
        ('{"key": "a", "value": "x"}', {"a": "x"}, ""),
        ('{"Key": 7, "Value": {"a": 1}, "ttl": null, "by": null}\n{"key": "b", "value": "x"}',
         {"7": '{"a":1}', "b": "x"}, ""),
        ('[{"LockIndex": 0, "Key": "a/", "Flags": 0, "Value": null, "ModifyIndex": 3}]', {"a/": ""}, ""),
        ('{"key": "a", "flags": 0, "value": "eA=="}\n{"key": "b", "flags": 0, "value": ""}', {"a": "x", "b": ""}, ""),
        ('[{"key": "a", "value": "eA=="}]', {"a": "eA=="}, ""),
        ('[{"key": "a", "value": "eA==", "base64": true, "metadata": {}}]', {"a": "x"}, ""),
        ('[{"key": "a", "value": "x", "expiration": 1000000000}]', {}, "1 more expired"),
        ('{"header": {"revision": 1}}', {}, ""),
        ("[]", {}, ""),
    ],
)  # fmt: skip
def test_forms(folder: Folder, text: str, values: dict[str, str], warning: str) -> None:
    done = folder.take(text)
    assert done.code == 0 and (warning in done.err if warning else "warning" not in done.err), done
    assert folder.values() == values


@pytest.mark.slow
@pytest.mark.parametrize(
    "kind, text, values",
    [
        ("env", "export A = 1 # c\nB=a#b\nC=\nD=x=y,z\nE= # c\n",
         {"A": "1", "B": "a#b", "C": "", "D": "x=y,z", "E": ""}),
        ("env", "A=\"x\\ny\\\"\\d\"\nB='x\\n'\nC=\"1\r\n2\" # c\n", {"A": 'x\ny"\\d', "B": "x\\n", "C": "1\n2"}),
        ("env", "A='${HOME}/x'\n", {"A": "${HOME}/x"}),
        ("json", '// c\r{"a": "1", /* d **/ "b": "\\"//2",} // e', {"a": "1", "b": '"//2'}),
        ("json", '{"n": 8.90, "z": null}', {"n": "8.90", "z": "null"}),
        ("json", '{"big": [12345678901234567890123]}', {"big": "[12345678901234567890123]"}),
        ("json", '{"key": "abc", "version": "1.0", "value": "x"}', {"key": "abc", "version": "1.0", "value": "x"}),
    ],
)  # fmt: skip
def test_forms_that_the_user_names(folder: Folder, kind: str, text: str, values: dict[str, str]) -> None:
    refused = folder.take(text)
    assert refused.code == 6 and f"--format {kind}" in refused.err and folder.values() == {}, refused
    done = folder.take(text, "--format", kind)
    assert done.code == 0 and "warning" not in done.err, done
    assert folder.values() == values


def test_types_and_expiry(folder: Folder) -> None:
    assert folder.take('{"flag": false, "text": "false"}', "--format", "json").code == 0
    assert folder.take('[{"key":"png","flags":0,"value":"/w=="},{"key":"word","flags":0,"value":"eA=="}]').code == 0
    assert (
        folder.take('[{"key":"ttl","value":"","expiration_ttl":3600},{"key":"at","value":"","expiration":4e9}]').code
        == 0
    )
    assert folder.take("key,value,Expires At\nrow,x,2096-10-02 08:06:40+01:00\n").code == 0
    entries = folder.entries()
    assert {key: entries[key]["content_type"].split(";")[0] for key in ("flag", "text", "png", "word")} == {
        "flag": "application/json",
        "text": "text/plain",
        "png": "application/octet-stream",
        "word": "text/plain",
    }
    assert entries["at"]["expires_at"] == entries["row"]["expires_at"] == "2096-10-02T07:06:40.000Z"
    assert "expires_at" in entries["ttl"] and "expires_at" not in entries["flag"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "column, amount",
    [
        ("TTL (seconds)", 86_400),
        ("ttl_seconds", 86_400),
        ("Time to live", 86_400),
        ("TTL [ms]", 86_399_001),
        ("TTL in minutes", 1440),
        ("ttl (h)", 24),
        ("TTL (days)", 1),
    ],
)
def test_a_time_to_live_with_its_unit(folder: Folder, column: str, amount: int) -> None:
    done = folder.take(f"key,value,{column}\nrow,x,{amount}\nlasting,x,\n")
    assert done.code == 0 and "warning" not in done.err, done
    assert folder.take('{"key":"line","value":"x","ttlSeconds":86400}').code == 0
    entries = folder.entries()
    for name in "row", "line":
        expires, written = (datetime.fromisoformat(entries[name][time]) for time in ("expires_at", "written_at"))
        assert abs((expires - written).total_seconds() - 86_400) < 30
    assert "expires_at" not in entries["lasting"]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["keys.csv", "keys.TSV", ".env", "shop.env", ".env.local"])
def test_an_empty_table_or_env_file_has_no_keys(folder: Folder, name: str) -> None:
    done = folder.take("", "--json", name=name)
    assert (done.code, done.json()["imported"]) == (0, 0) and f"{name} is empty" in done.err, done
    assert folder.take("\r\n", name=name).code == 0


def test_flags_override_what_it_would_assume(folder: Folder) -> None:
    assert folder.take('{"key":"a","value":"x"}', "--format", "json", "--json").json()["format"] == "json"
    russian = "key,value\nru,привет\n".encode("cp1251")
    refused = folder.take(russian)
    assert refused.code == 6 and "line 2: it is not UTF-8" in refused.err and "--encoding" in refused.err, refused
    assert folder.take(russian, "--encoding", "windows-1251").code == 0
    assert Folder(folder.server, folder.prefix + "shop", folder.scratch).take("A=1", name=".env").code == 0
    assert folder.values() == {"key": "a", "value": "x", "ru": "привет", "shop/A": "1"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "content, complaint",
    [
        (FORMATS["consul"](VALUES)[:-3], "is cut off"),
        (FORMATS["etcd"](VALUES)[:-20], "is cut off"),
        (FORMATS["wrangler"](VALUES)[:-10], "is cut off"),
        (FORMATS["jsonl"](VALUES)[:-5], "is cut off"),
        (FORMATS["csv"](VALUES)[:-3], "is cut off"),
        (FORMATS["csv"](VALUES)[:-8], "is cut off"),
        (WAYS["utf-16le"](FORMATS["csv"](VALUES))[:-1], "cut off inside a character"),
        (WAYS["utf-16le"](FORMATS["armazem"](VALUES).rpartition('{"end')[0]), "not a complete export"),
        ('{"header":{"revision":1},"kvs":[{"key":"YQ=="}],"more":true}', "--limit"),
        ('```json\n{"a": 1}\n```', "Markdown"),
        ("", "is empty"),
        ("a;1,5\nb;2,5\n", "needs a header"),
        ("a,b,c\n1,2,3\n", "header with the columns 'key' and 'value'"),
        ("Dear all,\nsee below\nand above\n", "format is not known"),
        (b"PK\x03\x04\x14\x00\x06\x00", "save the sheet as CSV"),
        (b"SQLite format 3\x00\x10\x00", "not text"),
    ],
)
def test_nothing_is_imported_of_a_file_that_is_not_whole(folder: Folder, content: str | bytes, complaint: str) -> None:
    name = "file.csv" if content == "a;1,5\nb;2,5\n" else "file"
    for arguments in [], ["--dry-run"]:
        done = folder.take(content, *arguments, name=name)
        assert done.code == 6 and complaint in done.err, done
    assert folder.values() == {}


@pytest.mark.slow
@pytest.mark.parametrize(
    "kind, content, complaint",
    [
        ("json", FORMATS["json"](VALUES)[:-2], "is cut off"),
        ("env", FORMATS["env"](VALUES)[:-3], "is cut off"),
        ("json", '{\n"a": 1,\n"b" 2\n}', "line 3: it is not JSON"),
        ("json", '{"a": NaN}', "no NaN"),
        ("json", "{'a': 1}", "straight double quotes"),
    ],
)
def test_nor_of_a_named_format(folder: Folder, kind: str, content: str, complaint: str) -> None:
    assert folder.take(content).code == 6
    done = folder.take(content, "--format", kind)
    assert done.code == 6 and complaint in done.err and folder.values() == {}, done


def test_what_is_there_of_a_cut_file(folder: Folder) -> None:
    assert folder.take('{"a": "1", "b": 12', "--format", "json", "--allow-incomplete").code == 0
    assert folder.values() == {"a": "1"}


def wrong_lines(printed: str) -> list[int]:
    return [int(number) for number in re.findall(r"^armazem: line (\d+): ", printed, re.M)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "text, lines",
    [
        (
            f'{{"key":"a","version":"{VERSION}","value_base64":"plain text"}}\n'
            f'{{"key":"good","version":"{VERSION}","value":"x"}}\n'
            f'{{"key":"b","version":"{VERSION}","value":"x","colour":1}}\n'
            f'{{"key":"c","version":"0f{VERSION[2:]}","value":"x"}}\n'
            '{"key":"d","version":"nonsense","value":"x"}\n{"end":true,"entries":5}\n',
            [1, 3, 4, 5],
        ),
        (
            f'key,value,ttl,content_type\ngood,"x\n"\n,x\n{"k" * 1025},x\nbig,{"x" * 1_100_000}\na,x,soon\n'
            'b,x,1.000\nc,x,,text\nd,x,,,more\nTotal\ne,"x"y\n',
            list(range(4, 13)),
        ),
        ('[\n{"key":"good","value":"x"},\n{"key":"a"},\n5,\n{"key":"b","value":"!","base64":true}\n]', [3, 4, 5]),
        (
            '{"key":"good","value":1}\n{broken\n{"key":"a","key":"b","value":1}\n{"key":"c","value":"\\ud83d"}\n',
            [2, 3, 4],
        ),
        ("good=1\n[section]\nA='x' y\n", [2, 3]),
    ],
    ids=["armazem", "csv", "wrangler", "jsonl", "env"],
)
def test_a_dry_run_finds_what_the_import_refuses(
    small_server: Any, key: str, tmp_path: Path, text: str, lines: list[int]
) -> None:
    folder = Folder(small_server, f"{key}/", tmp_path)
    name = ".env" if text.startswith("good=") else "file"
    dry = folder.take(text, "--dry-run", "--json", name=name)
    assert dry.code == 3 and wrong_lines(dry.err) == lines, dry
    stopped = folder.take(text, name=name)
    assert stopped.code == 3 and wrong_lines(stopped.err) == lines and folder.values() == {}, stopped
    done = folder.take(text, "--json", "--allow-incomplete", name=name)
    assert done.code == 3 and sorted(wrong_lines(done.err)) == lines and done.json() == dry.json(), done
    assert list(folder.values()) == ["good"]


def test_a_dry_run_knows_the_permissions(start_server: Any, fake_server: Any, tmp_path: Path) -> None:
    secret = create(tmp_path / "keys", "--allow", "write", "--prefix", "mine/")
    server = start_server("--keys", tmp_path / "keys", "--store", "memory")
    (tmp_path / "file").write_text("mine/a=1\n" + "theirs=2\n" * 30)
    arguments = ["import", tmp_path / "file", "--format", "env", "--dry-run", "--url"]
    dry = finish(start(*arguments, url_of(server), env={"ARMAZEM_API_KEY": secret}))
    assert dry.code == 3 and wrong_lines(dry.err) == list(range(2, 32)), dry
    alone = finish(start(*arguments, url_of(fake_server(None))))
    assert alone.code == 0 and "limits and permissions are not checked" in alone.err, alone


def test_a_terminal_shows_a_bar(folder: Folder) -> None:
    (folder.scratch / "file").write_text(FORMATS["jsonl"](VALUES))
    ours, theirs = pty.openpty()
    arguments = ["import", folder.scratch / "file", "--url", url_of(folder.server), "--prefix", folder.prefix]
    process = start(*arguments, stderr=theirs)
    os.close(theirs)
    shown = read_terminal(ours)
    os.close(ours)
    assert finish(process).code == 0 and b"[####" in shown and b"imported 4 keys" in shown, shown


@pytest.mark.slow
@pytest.mark.parametrize(
    "beginning, repeated, complaint",
    [
        (b'{"a":', b"[", "nested deeper"),
        (b"[", b'{"a":', "nested deeper"),
        (b'{"a":"', b"x", "larger than"),
        (b'{"key":"a","value":1}\n{"key":"', b"x", "larger than"),
        (b"key,value\na,", b",", "larger than"),
        (b'key,value\na,"', b"x" * 1023 + b"\n", "larger than"),
        (b'A="', b"x" * 1023 + b"\n", "larger than"),
    ],
    ids=["arrays", "objects", "string", "line", "row", "cell", "variable"],
)
def test_a_bomb_is_refused(folder: Folder, beginning: bytes, repeated: bytes, complaint: str) -> None:
    """It unpacks to 4 GiB."""
    file = folder.scratch / "bomb"
    file.write_bytes(gzip.compress(beginning) + gzip.compress(repeated * (2**20 // len(repeated))) * 4096)
    named = ["--format", "env"] if beginning.startswith(b"A=") else ["--format", "json"] * beginning.startswith(b'{"a"')
    arguments = "import", file, "--url", url_of(folder.server), *named
    process = start(*arguments)
    _, status, usage = os.wait4(process.pid, 0)
    assert os.waitstatus_to_exitcode(status) == 6 and complaint in finish(process).err
    assert usage.ru_maxrss < 2**20, "KiB"
    if re.search(b"__[at]san_init", Path(binary()).read_bytes()):
        return  # sanitizers need more address space than any cap allows
    capped = finish(start(*arguments, prefix=["prlimit", f"--data={200 << 20}"]))
    assert capped.code == 6 and complaint in capped.err, capped
