"""A list costs what is stored, and not what was deleted, even if the deleted keys are a small part of the store."""

import contextlib
from random import Random

import pytest

from support.client import Client
from support.metrics import fetch_metrics
from support.resp_checks import REDIS_PORT, Connect, MiB, Start
from support.wait import until

DELETED = [f"k:{number}" for number in range(12_000)]


@pytest.mark.slow
def test_a_list_soon_passes_no_deleted_keys(start_server: Start, connect_redis: Connect, seeded: Random) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    for number in range(12):
        assert redis("SET", f"large:{number}", seeded.randbytes(MiB)) == "OK"
    assert redis("MSET", *(word for key in [*DELETED, "k:last"] for word in (key, "v"))) == "OK"
    server.stop()
    server.start()
    assert connect_redis(server)("DEL", *DELETED) == len(DELETED)

    def deletes_passed_by_a_list() -> float:
        before = fetch_metrics(server.address).value("armazem_store_passed_deletes_total")
        with contextlib.closing(Client(server.address)) as http:
            assert [item["key"] for item in http.request("GET", "/store?prefix=k:").json()["entries"]] == ["k:last"]
        return float(fetch_metrics(server.address).value("armazem_store_passed_deletes_total") - before)

    deletes_passed_by_a_list()
    assert fetch_metrics(server.address).value("armazem_store_passed_deletes_total") >= len(DELETED)
    until(lambda: deletes_passed_by_a_list() == 0, 120, "a compaction of the deleted keys", every=0.2)
