"""Lists, sorted sets, streams and large collections in the console."""

from pathlib import Path
from typing import Any

import pytest

from support.resp_checks import TINY_PAGES, Start
from support.uploads import as_json, sample, upload


@pytest.mark.parametrize("page_size", [(), TINY_PAGES], ids=["normal-pages", "tiny-pages"])
def test_in_the_browser(
    start_server: Start, make_client: Any, run_node: Any, screenshots: Path, page_size: tuple[str, ...]
) -> None:
    server = start_server(*page_size)
    client = make_client(server)
    client.put_json("small-list", ["<b>b</b>", {"base64": "/w=="}], type="list")
    client.put_json("small-zset", {"middle": 1.5, "low": "-inf"}, type="zset")
    job = {"data": '{"to":"<b>a</b>","price":8.90}', "plain": "[x", "stacktrace": r'["Error\n at C:\\new"]'}
    client.put_json("job", job, type="hash")
    group = {"kind": "group", "group": "g", "last_id": "0-0"}
    streams: dict[str, list[Any]] = {
        "small-stream": [{"id": "1-0", "fields": {"<i>n</i>": "<b>b</b>", "raw": {"base64": "/w=="}}}],
        "wide-stream": [{"id": "1-0", "fields": [["n", "v"]] * 51}],
        "empty-stream": [],
        "events": [{"id": f"{number}-0", "fields": {"n": number}} for number in range(1, 1002)],
    }
    for name, entries in streams.items():
        client.put_json(name, [*entries, group], type="stream")
    upload(client, "queue", "list", sample("list", 1250))
    upload(client, "a//ranks", "zset", sample("zset", 1001))
    upload(client, "large-hash", "hash", sample("hash", 1100, padding=1000))
    upload(client, "paged-hash", "hash", sample("hash", 130))
    host, port = server.address
    code, printed = run_node("console_collections.mjs", f"http://{host}:{port}", screenshots)
    assert code == 0, printed
    client = make_client(server)  # The server may have closed the first connection, which was idle meanwhile.
    assert client.get("paged-hash").json()["value"] == dict(as_json("hash", sample("hash", 130))) | {
        "000007": "changed"
    }
