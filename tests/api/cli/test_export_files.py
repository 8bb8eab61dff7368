"""armazem export: files for people come back unchanged, and a partial file belongs to one export."""

import csv
import io
import json
import os
import threading
from pathlib import Path
from typing import Any

import pytest

from support.commands import finish, start, url_of
from support.imports import Folder
from support.wait import until

TEXTS = [
    "=1+1",
    "+1",
    "-2",
    "@x",
    "\t=1",
    "'=1",
    "'",
    "007",
    "1/2",
    "1e5",
    "true",
    "42",
    "",
    " x ",
    'a,"b";\r\nc',
    "Olá",
]
TYPED = [
    (bytes(range(256)), "image/png"),
    (b"\xfb\xef", "application/octet-stream"),
    (b'{"price":8.90}', "application/json"),
    (b'{\n "a": "\\u00e9" }\n', "application/json"),
    (b'"text"', "application/json"),
    (b"null", "application/json"),
    ("Olá".encode("latin-1"), "text/plain; charset=iso-8859-1"),
]


@pytest.fixture
def filled(server: Any, client: Any, key: str, tmp_path: Path) -> Folder:
    for number, (value, kind) in enumerate([(text.encode(), "text/plain") for text in TEXTS] + TYPED):
        assert client.put(f"{key}/{number:02}", value, {"Content-Type": kind}).status == 201
    assert client.put(f"{key}/expires", b"x", {"Armazem-TTL": "3600"}).status == 201
    return Folder(server, f"{key}/", tmp_path)


def contents(folder: Folder, without: str = "") -> dict[str, list[object]]:
    names = "value_base64", "content_type", "expires_at"
    return {key.removeprefix(without): [entry.get(name) for name in names] for key, entry in folder.entries().items()}


@pytest.mark.parametrize("kind", ["csv", "json"])
def test_there_and_back(filled: Folder, kind: str, tmp_path: Path) -> None:
    assert filled.run("export", "--format", kind, "--to", tmp_path / "out").code == 0
    copy = Folder(filled.server, "copy-" + filled.prefix, tmp_path)
    done = copy.run("import", tmp_path / "out")
    assert done.code == 0 and f"--format {kind}" in done.err and "warning" not in done.err, done
    assert contents(copy, filled.prefix) == contents(filled)
    cut = copy.take((tmp_path / "out").read_bytes()[:-4])
    assert cut.code == 6 and "cut off" in cut.err, cut


def test_a_spreadsheet_sees_only_text(filled: Folder, tmp_path: Path) -> None:
    assert filled.run("export", "--format", "csv", "--to", tmp_path / "out").code == 0
    rows = list(csv.reader(io.StringIO((tmp_path / "out").read_bytes().decode("utf-8-sig"), newline="")))
    assert not [cell for row in rows for cell in row if cell.startswith(tuple("=+-@\t\r"))]
    assert {"'=1+1", "'007", "42", "Olá"} <= {row[1] for row in rows}
    saved = io.StringIO()
    csv.writer(saved, delimiter=";").writerows(rows)
    copy = Folder(filled.server, "copy-" + filled.prefix, tmp_path)
    assert copy.take(saved.getvalue().encode("cp1252"), "--encoding", "cp1252").code == 0
    assert contents(copy, filled.prefix) == contents(filled)


def test_json_is_readable(filled: Folder) -> None:
    values = [entry.get("value") for entry in json.loads(filled.run("export", "--format", "json").out)]
    assert values[: len(TEXTS)] == TEXTS and {"price": 8.9} in values
    assert Folder(filled.server, filled.prefix + "none", filled.scratch).run("export", "--format", "json").json() == []


LINE = b'{"key":"orders/1","version":"0193a1b2-c3d4-7001-8abc-0123456789ab","value_base64":""}\n'
END = b'{"end":true,"entries":1}\n'


def answer_with(body: bytes) -> bytes:
    return b"HTTP/1.1 200 OK\r\nArmazem-Source: store\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)


def test_only_the_same_export_is_resumed(run: Any, fake_server: Any, tmp_path: Path) -> None:
    answers = [answer_with(LINE), b"HTTP/1.1 403 No\r\nContent-Length: 0\r\n\r\n", answer_with(END)]
    url = url_of(fake_server(lambda _: answers.pop(0)))
    file, partial = tmp_path / "x", tmp_path / "x.partial"
    assert run("export", "--url", url, "--prefix", "orders/", "--to", file).code == 3
    if not os.listxattr(partial):
        try:
            os.setxattr(tmp_path, "user.test", b"")
        except OSError:
            pytest.skip("this file system has no extended attributes")
    for other in ["--url", url], ["--url", url_of(fake_server(answer_with(END))), "--prefix", "orders/"]:
        done = run("export", *other, "--to", file, "--resume")
        assert done.code == 6 and f'--url {url} --prefix "orders/"' in done.err and partial.read_bytes() == LINE, done
    assert run("export", "--url", url, "--prefix", "orders/", "--to", file, "--resume").code == 0
    assert file.read_bytes() == LINE + END and "user.armazem.export" not in os.listxattr(file)


def test_a_partial_file_that_does_not_say_what_it_is(filled: Folder, tmp_path: Path) -> None:
    some = Folder(filled.server, filled.prefix + "1", tmp_path).run("export").out
    (tmp_path / "x.partial").write_text(some[: len(some) // 2])
    done = filled.run("export", "--to", tmp_path / "x", "--resume")
    assert done.code == 6 and "does not begin with the first key" in done.err and not (tmp_path / "x").exists(), done


def test_two_exports_to_one_file(filled: Folder, fake_server: Any, begin: Any, tmp_path: Path) -> None:
    go_on = threading.Event()
    slow = fake_server(lambda _: answer_with(LINE + END) if go_on.wait(60) else None)
    first = begin("export", "--url", url_of(slow), "--to", tmp_path / "x")
    until(lambda: slow.requests, 20, "the first export asks")
    second = finish(start("export", "--url", url_of(filled.server), "--to", tmp_path / "x"))
    go_on.set()
    assert second.code == 6 and "another export is writing it" in second.err, second
    assert finish(first).code == 0 and (tmp_path / "x").read_bytes() == LINE + END


def test_lines_that_only_show_progress(run: Any, fake_server: Any) -> None:
    fake = fake_server(answer_with(b'{"progress":true,"next":"x"}\n' + LINE + END))
    assert run("export", "--url", url_of(fake)).out.encode() == LINE + END
    assert run("list", "--url", url_of(fake)).out == "orders/1\n"
    assert all(b"\r\nPrefer: progress\r\n" in request for request in fake.requests)
