"""Makes the list in docs/reference/redis-commands.md from a server's answer to COMMAND. Run this file to write it."""

import contextlib
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from support.resp import RespConnection
from support.server import ROOT, Server

PAGE = ROOT / "docs/reference/redis-commands.md"
TABLE_HEAD = "| kind | commands |\n| --- | --- |\n"
KINDS_OF_FLAGS = {"readonly": "read the keys that they name", "write": "write the keys that they name"}
OTHER_KIND = "others"


def current_page(redis):
    """The table is the end of the page."""
    kinds = {kind: [] for kind in (*KINDS_OF_FLAGS.values(), OTHER_KIND)}
    for name, _arity, flags, *_ in redis("COMMAND"):
        kind = next((KINDS_OF_FLAGS[flag] for flag in flags if flag in KINDS_OF_FLAGS), OTHER_KIND)
        kinds[kind].append(name.decode().upper())
    rows = [f"| {kind} | {', '.join(sorted(names))} |\n" for kind, names in kinds.items()]
    return PAGE.read_text("utf-8").partition(TABLE_HEAD)[0] + TABLE_HEAD + "".join(rows)


if __name__ == "__main__":
    with (
        contextlib.closing(Server("--redis-port", "0")) as server,
        RespConnection(server.start().redis_address) as connection,
    ):
        PAGE.write_text(current_page(connection), "utf-8")
