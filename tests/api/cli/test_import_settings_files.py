"""Files of settings whose column `type` has words that Redis uses, too."""

import json
from pathlib import Path

import pytest

from support.imports import Folder
from support.server import Server

ROWS = [{"key": "hosts", "type": "list", "value": ["a"]}, {"key": "limits", "type": "hash", "value": {}}]
VALUES = {"hosts": '["a"]', "limits": "{}"}
LIST, STRING = '{"type":"list","value":["a"]}', '{"type":"string","value":"x"}'
# A case has the file and the values that arrive.
FILES = {
    "lines": ("".join(json.dumps(row) + "\n" for row in ROWS), VALUES),
    "array": (json.dumps(ROWS), VALUES),
    "array-with-a-ttl": (json.dumps([row | {"ttl": 86_400} for row in ROWS]), VALUES),
    "array-with-a-named-database": (json.dumps([row | {"database": "shop"} for row in ROWS]), VALUES),
    "table": ('key,type,value\nhosts,list,"[""a""]"\nlimits,hash,{}\n', VALUES),
    "table-with-tabs": ("Key\tType\tValue\nports\tSortedSet\t80 443\n", {"ports": "80 443"}),
    "table-with-decibels": ("key,type,value,dB\nbell,sound,on,6\n", {"bell": "on"}),
    "object": (f'{{"hosts":{LIST},"name":{STRING}}}', {"hosts": LIST, "name": STRING}),
    "object-of-strings": (f'{{"name":{STRING}}}', {"name": STRING}),
}


@pytest.mark.parametrize("case", FILES)
def test_settings_with_types_are_imported(server: Server, key: str, tmp_path: Path, case: str) -> None:
    folder = Folder(server, f"{key}/", tmp_path)
    text, expected = FILES[case]
    done = folder.take(text, *(["--format", "json"] if case.startswith("object") else ["--allow-incomplete"]))
    assert done.code == 0, done
    assert folder.values() == expected
