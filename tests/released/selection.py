"""A plugin for the pytest of a release. It deselects by whole names, whereas --deselect also matches longer ones."""

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--without", action="append", default=[], help="a test, or one of its cases, that does not run")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    names = set(config.getoption("without"))
    deselected = [item for item in items if names & {item.nodeid, item.nodeid.partition("[")[0]}]
    config.hook.pytest_deselected(items=deselected)
    items[:] = [item for item in items if item not in deselected]
