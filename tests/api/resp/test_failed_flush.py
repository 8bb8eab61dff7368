"""RocksDB stops all writes when it cannot write a table file."""

import os

from support.resp_checks import REDIS_PORT, MiB
from support.slow_disk import failing_table_syncs
from support.wait import until


def test_the_log_names_the_file_and_the_writes_go_on(start_server, connect_redis):
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    assert redis("SET", "early", "kept") == "OK"
    with failing_table_syncs(server) as has_begun:
        until(lambda: redis("SET", "large", os.urandom(MiB)) and has_begun(), 60, "a flush fails", every=0)
    until(lambda: redis("SET", "late", "1") == "OK" and "open again" in server.log(), 60, "the store has recovered")
    assert any("open again" in line and ".sst" in line for line in server.log().splitlines())
    assert redis("GET", "early") == b"kept"
