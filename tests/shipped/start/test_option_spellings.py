"""The ways to start a cluster share one set of spellings."""

import pytest

from cluster import __main__ as native
from containers import __main__ as containers


@pytest.mark.parametrize("store", ["patroni", "cockroach", "single"])
def test_both_take_store_and_apis(store: str) -> None:
    words = ["start", "--store", store, "--apis=2"]
    on_this_machine, in_containers = native.parse(words), containers.parse(words)
    assert (on_this_machine.sql, on_this_machine.apis) == (store, 2)
    assert (in_containers.store, in_containers.apis) == (store.replace("single", "postgres"), 2)


def test_each_takes_the_spellings_of_its_guide() -> None:
    assert native.parse(["start", "--sql", "single"]).sql == "single"
    in_containers = containers.parse(["start", "--store", "postgres", "--api", "2"])
    assert (in_containers.store, in_containers.apis) == ("postgres", 2)


def test_without_them_the_defaults_apply() -> None:
    on_this_machine, in_containers = native.parse(["start"]), containers.parse(["start"])
    assert {on_this_machine.sql, on_this_machine.apis, in_containers.store, in_containers.apis} == {None}
