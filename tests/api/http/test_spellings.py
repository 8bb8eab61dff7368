"""JSON bodies and values as languages, shells and editors write them: the same result as the plain spelling."""

import base64
import codecs
import json
from typing import Any

import pytest

from support.checks import assert_problem, nothing_stored, version_ahead, version_of
from support.client import Client
from support.http_raw import Response
from support.server import Server

pytestmark = pytest.mark.slow

JSON = {"Content-Type": "application/json"}
NOON = "2099-06-01T12:00:00.000Z"
# How a body is saved or sent: its encoding, its mark, its Content-Type.
ENCODINGS = {
    "notepad-utf8": ("utf-8", codecs.BOM_UTF8, "application/json"),
    "powershell-file": ("utf-16-le", codecs.BOM_UTF16_LE, "application/json"),
    "java-utf16": ("utf-16-be", codecs.BOM_UTF16_BE, "application/json; charset=UTF-16"),
    "dotnet-unicode": ("utf-16-le", b"", "application/json; charset=utf-16"),
    "utf16be": ("utf-16-be", b"", "application/json; charset=utf-16be"),
    "utf32": ("utf-32-le", codecs.BOM_UTF32_LE, "application/json"),
    "utf32be": ("utf-32-be", b"", "application/json; charset=utf-32be"),
    "latin1": ("latin-1", b"", "application/json;charset=ISO-8859-1"),
    "ansi": ("cp1252", b"", 'application/json; charset="windows-1252"'),
    "utf8-alias": ("utf-8", b"", "application/json; charset=utf8"),
    "mark-before-charset": ("utf-8", codecs.BOM_UTF8, "application/json; charset=iso-8859-1"),
}


def send(client: Client, *operations: dict[str, Any]) -> Response:
    answer: Response = client.request("POST", "/batch", JSON, json.dumps({"operations": operations}).encode())
    return answer


def results(client: Client, *operations: dict[str, Any]) -> list[dict[str, Any]]:
    answer = send(client, *operations)
    assert answer.status == 200, answer
    found: list[dict[str, Any]] = answer.json()["results"]
    return found


def test_null_is_absent(client: Client, key: str) -> None:
    assert client.put_json(key, "v", ttl=None, if_match=None).status == 201
    assert client.get(key).header("Armazem-Expires") is None
    unset = dict.fromkeys(["value", "value_base64", "content_type", "ttl", "expires_at", "if_match", "if_none_match"])
    record = {**unset, "amount": None, "version": None, "key": key}
    found = results(
        client,
        {**record, "op": "put", "value_base64": "NDE="},
        {**record, "op": "add"},
        {**record, "op": "put", "key": key + "-null"},
        {**record, "op": "get"},
    )
    assert [result["status"] for result in found] == [200, 200, 201, 200]
    assert found[3]["value"] == "42"
    assert client.get(key + "-null").json() == {"value": None}


def test_a_condition_in_the_body_of_a_put_is_refused(server: Server, client: Client, key: str) -> None:
    with nothing_stored(server, key):
        assert assert_problem(client.put_json(key, "v", ifMatch="*"), 400, "body-invalid")["field"] == "if_match"


def test_a_ttl_of_zero_is_ambiguous(server: Server, client: Client, key: str) -> None:
    with nothing_stored(server, key):
        assert "omitempty" in assert_problem(client.put_json(key, "v", ttl=0), 400, "ttl-invalid")["detail"]


@pytest.mark.parametrize("member", ["if_match", "if_none_match"])
@pytest.mark.parametrize("empty", ["", " ", '""', 'W/""'])
def test_an_empty_condition_is_refused(server: Server, client: Client, key: str, member: str, empty: str) -> None:
    with nothing_stored(server, key):
        assert_problem(send(client, {"op": "put", "key": key, "value": 1, member: empty}), 400, "etag-invalid")


@pytest.mark.parametrize("number", ["1800.0", "1.8e3", "18E+2", "180000e-2", '"1800"'])
def test_whole_numbers(client: Client, key: str, number: str) -> None:
    add = f'{{"operations":[{{"op":"add","key":"{key}","amount":{number}}}]}}'
    assert client.request("POST", "/batch", JSON, add.encode()).json()["results"][0]["value"] == 1800
    assert client.put_json_text(f'{{"key":"{key}","value":1,"ttl":{number}}}'.encode()).status == 200
    assert client.get(key).header("Armazem-Expires")
    assert client.put(key, b"x", {"Armazem-TTL": number.strip('"')}).status == 200


@pytest.mark.parametrize("number", ["0.5", "1e-1", "9007199254740993.5", "1e19", "1e99999", '""', '"1 "', '"0x1"'])
def test_numbers_are_never_rounded(server: Server, client: Client, key: str, number: str) -> None:
    add = f'{{"operations":[{{"op":"add","key":"{key}","amount":{number}}}]}}'
    with nothing_stored(server, key):
        assert_problem(client.request("POST", "/batch", JSON, add.encode()), 400, "body-invalid")


def test_names_as_dotnet_and_go_write_them(client: Client, key: str) -> None:
    version = version_of(client.put_json_text(json.dumps({"Key": key, "Value": {"Key": 1}, "TTL": 60}).encode()))
    assert client.get(key).json() == {"value": {"Key": 1}}
    put = {"Op": "Put", "Key": key, "valueBase64": "eA==", "ContentType": "a/b", "IfMatch": version, "expiresAt": NOON}
    answer = client.request("POST", "/batch", JSON, json.dumps({"Operations": [put, put]}).encode())
    assert [result["status"] for result in answer.json()["results"]] == [200, 412]
    got = client.get_raw(key)
    assert (got.body, got.header("Content-Type"), got.header("Armazem-Expires")) == (b"x", "a/b", NOON)
    assert_problem(client.put_json(key, 1, Value=2), 400, "body-invalid")


@pytest.mark.parametrize(
    ("written", "meant"),
    [
        ("2099-06-01T12:00:00.123456+00:00", "2099-06-01T12:00:00.123Z"),  # Python
        ("2099-06-01 12:00:00+00:00", NOON),
        ("2099-06-01T09:00:00.000999999-03:00", NOON),  # Go
        ("2099-06-01T17:30:00.0000000+05:30", NOON),  # .NET
        ("2099-06-01T13:00+01:00[Europe/Lisbon]", NOON),  # Java
        ("2099-06-02T01:00:00.000+1300", NOON),
        ("2099-06-01t12:00:00z", NOON),
        ("2099-06-01T11:59:60Z", NOON),
        ("/Date(4083998400000)/", NOON),  # Windows PowerShell
        ("9999-12-31T23:59:59.9999999-08:00", "9999-12-31T23:59:59.999Z"),
        ("0001-01-01T00:00:00Z", None),  # Go's omitempty keeps a time that was not set
    ],
)
def test_times(client: Client, key: str, written: str, meant: str | None) -> None:
    assert results(client, {"op": "put", "key": key, "value": 1, "expires_at": written})[0]["status"] == 201
    assert client.get(key).header("Armazem-Expires") == meant


def test_a_time_without_a_zone_is_ambiguous(client: Client, key: str) -> None:
    answer = send(client, {"op": "put", "key": key, "value": 1, "expires_at": "2099-06-01T12:00:00.123456"})
    assert "no zone" in assert_problem(answer, 400, "body-invalid")["detail"]


@pytest.mark.parametrize("operation", [{"op": "put", "value": "new"}, {"op": "touch"}])
@pytest.mark.parametrize("past", ["2020-01-01T00:00:00Z", "1969-07-20T20:17:00Z"])
def test_an_expiry_in_the_past(client: Client, key: str, operation: dict[str, str], past: str) -> None:
    client.put(key, b"old")
    (result,) = results(client, {**operation, "key": key, "expires_at": past})
    assert result["problem"]["type"] == "urn:armazem:problem:ttl-invalid"
    assert client.get_raw(key).body == b"old"


def test_a_restore_from_the_future_names_the_way_out(client: Client, key: str) -> None:
    (result,) = results(client, {"op": "restore", "key": key, "value": 1, "version": version_ahead(86400)})
    assert "--as-new" in result["problem"]["detail"]


@pytest.mark.parametrize("tag", ['W/"{}"', 'W/"{}-gzip"', '"{}-zstd"'])
def test_tags_that_a_proxy_has_changed(client: Client, key: str, tag: str) -> None:
    first = tag.format(version_of(client.put(key, b"1")))
    assert client.get(key, {"If-Match": first, "Armazem-Min-Version": first}).status == 200
    second = tag.format(version_of(client.put(key, b"2", {"If-Match": first})))
    assert client.put(key, b"3", {"If-Match": first}).status == 412
    put = {"op": "put", "key": key, "value": 3, "if_match": second}
    assert [result["status"] for result in results(client, put, put)] == [200, 412]


@pytest.mark.parametrize("how", ENCODINGS)
@pytest.mark.parametrize("repeats", [1, 9000], ids=["short", "long"])
@pytest.mark.parametrize("path", ["/store", "/batch", "/store/"])
def test_encodings_of_json(client: Client, key: str, how: str, repeats: int, path: str) -> None:
    encoding, mark, content_type = ENCODINGS[how]
    value = {"text": ("Olá😀" if encoding.startswith("utf") else "Olá") * repeats}
    put = {"key": key, "value": value}
    document = {"/store": put, "/batch": {"operations": [{"op": "put", **put}]}, "/store/": value}[path]
    text = json.dumps(document, ensure_ascii=False, indent=4).replace("\n", "\r\n") + "\r\n"
    body = mark + text.encode(encoding)
    method, target = ("POST" if path == "/batch" else "PUT"), (path + key if path == "/store/" else path)
    assert client.request(method, target, {"Content-Type": content_type}, body).status in (200, 201)
    assert client.get(key).json()["value"] == value
    line = client.request("GET", f"/store?prefix={key}", {"Accept": "application/x-ndjson"}).body.splitlines()[0]
    assert json.loads(line)["value"] == value
    if path == "/store/":
        assert client.get_raw(key).body == body


@pytest.mark.parametrize(
    ("charset", "text"),
    [
        ("ISO-8859-1", "Olá"),
        ("ISO-8859-1", "OlÃ¡"),  # These bytes are valid UTF-8, too.
        ("windows-1252", "5 €"),
        ("utf-16le", "Ola"),
        ("UTF-16BE", "Olá 😀"),
        ("utf-16", "Olá"),
        ("koi8-r", "Привет"),
        ("Shift_JIS", "日本語"),
    ],
)
def test_text_in_its_declared_charset(client: Client, key: str, charset: str, text: str) -> None:
    data = text.encode(charset)
    client.put(key, data, {"Content-Type": f"text/plain;charset={charset}"})
    assert client.get(key).json() == {"value": text, "value_base64": base64.b64encode(data).decode()}
    (entry,) = client.request("GET", f"/store?prefix={key}").json()["entries"]
    del entry["size"]
    copy = {**entry, "op": "restore", "key": key + "-copy"}
    assert_problem(send(client, {**copy, "value": "edited"}), 400, "body-invalid")
    assert results(client, copy)[0]["status"] == 201
    assert client.get_raw(key + "-copy").body == data


@pytest.mark.parametrize(
    "content_type", ["text/plain; charset=utf-16", "text/plain; charset=x", "image/png; charset=latin1"]
)
def test_bytes_that_are_no_such_text(client: Client, key: str, content_type: str) -> None:
    client.put(key, b"Ol\xe1", {"Content-Type": content_type})
    assert client.get(key).json() == {"value_base64": "T2zh"}


def test_a_string_in_a_batch_is_not_converted(client: Client, key: str) -> None:
    results(client, {"op": "put", "key": key, "value": "<a/>", "content_type": "text/xml; charset=utf-16"})
    assert client.get(key).json() == {"value": "<a/>"}


def test_a_body_that_is_not_in_its_charset(server: Server, client: Client, key: str) -> None:
    text = f'{{"key":"{key}","value":"Olá"}}'
    with nothing_stored(server, key):
        for body, cause in ((text.encode("latin-1"), "charset"), (text.encode("utf-16")[:-1], "UTF-16")):
            assert cause in assert_problem(client.put_json_text(body), 400, "json-invalid")["detail"]


@pytest.mark.parametrize("content_type", [None, "text/plain;charset=UTF-8", "application/x-www-form-urlencoded"])
def test_the_types_that_libraries_give_a_string(client: Client, key: str, content_type: str | None) -> None:
    headers = {"Content-Type": content_type} if content_type else {}
    assert client.request("PUT", "/store", headers, json.dumps({"key": key, "value": [1]}).encode()).status == 201
    # A form on any web site can send such a POST.
    assert_problem(client.request("POST", "/batch", headers, b'{"operations":[]}'), 415, "unsupported-media-type")


@pytest.mark.parametrize("padding", [0, 40_000])
@pytest.mark.parametrize("cut", ["cut \ud83d", "\ude00 cut", "\\\ud83d😀"], ids=["end", "start", "among-others"])
def test_half_an_emoji(client: Client, key: str, cut: str, padding: int) -> None:
    value = {"padding": "x" * padding, "a": cut}
    client.put(key, json.dumps(value).encode(), JSON)
    assert client.get(key).json() == {"value": value}
    refused = client.put_json_text(json.dumps({"key": key, "value": value}).encode())
    assert "surrogate pair" in assert_problem(refused, 400, "json-invalid")["detail"]


@pytest.mark.parametrize(("charset", "mark"), [("cp850", ""), ("us-ascii", ""), ("iso-8859-1", "\ufeff")])
def test_text_that_counts_as_utf_8_is_labelled_so(client: Client, key: str, charset: str, mark: str) -> None:
    client.put(key, f"{mark}ação".encode(), {"Content-Type": f"text/plain; charset={charset}"})
    assert client.get_raw(key).header("Content-Type") == "text/plain; charset=utf-8"


@pytest.mark.parametrize("media", ["application/json", "text/plain"])
def test_the_charset_of_a_read_fits_its_bytes(client: Client, key: str, media: str) -> None:
    """Clients decode by the label, so a wrong one would make their next write store wrong letters."""
    declared, fitting = f"{media}; charset=iso-8859-1", f"{media}; charset=utf-8"
    batch = json.dumps({"operations": [{"op": "put", "key": key, "value": '"Łódź"', "content_type": declared}]})
    assert client.request("POST", "/batch", {"Content-Type": "application/json"}, batch.encode()).status == 200
    raw = client.get_raw(key)
    assert (raw.header("Content-Type"), raw.body.decode()) == (fitting, '"Łódź"')
    assert client.request("GET", f"/store?prefix={key}").json()["entries"][0]["content_type"] == fitting
    assert client.put(key, '"é"'.encode("latin-1"), {"Content-Type": declared}).status == 200
    assert client.get_raw(key).header("Content-Type") == declared
