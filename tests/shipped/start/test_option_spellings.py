"""The ways to start a cluster accept each other's spellings."""

import pytest

from cluster import __main__ as native
from containers import __main__ as containers

NAMES = [("patroni",) * 3, ("cockroach",) * 3, ("single", "single", "postgres"), ("postgres", "single", "postgres")]


@pytest.mark.parametrize(("store", "apis"), [("--sql", "--apis"), ("--store", "--api")])
@pytest.mark.parametrize(("given", "of_native", "of_containers"), NAMES)
def test_both_spellings_mean_the_same(store: str, apis: str, given: str, of_native: str, of_containers: str) -> None:
    words = ["start", store, given, f"{apis}=2"]
    on_this_machine, in_containers = native.parse(words), containers.parse(words)
    assert (on_this_machine.sql, on_this_machine.apis) == (of_native, 2)
    assert (in_containers.store, in_containers.apis) == (of_containers, 2)


def test_without_them_the_defaults_apply() -> None:
    on_this_machine, in_containers = native.parse(["start"]), containers.parse(["start"])
    assert {on_this_machine.sql, on_this_machine.apis, in_containers.store, in_containers.apis} == {None}
