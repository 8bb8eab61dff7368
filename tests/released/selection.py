"""A plugin for the pytest of a release. It selects by whole names, whereas --deselect also matches longer ones."""

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--without", action="append", default=[], help="a test, or one of its cases, that does not run")
    parser.addoption("--only", action="append", default=[], help="a test that runs, whereas those not named do not")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    without, only = set(config.getoption("without")), set(config.getoption("only"))

    def runs(item: pytest.Item) -> bool:
        test = item.nodeid.partition("[")[0]
        return not without & {item.nodeid, test} and (not only or test in only)

    config.hook.pytest_deselected(items=[item for item in items if not runs(item)])
    items[:] = filter(runs, items)
