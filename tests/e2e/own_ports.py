"""Keeps the clusters of the processes of `pytest -n` apart. A folder's conftest.py imports the fixture."""

import os
import random
from collections.abc import Iterator
from types import SimpleNamespace

import pytest

from cluster import ports


class OwnShare(random.SystemRandom):
    """Draws a base so that all its ports lie in this process's share of the range."""

    def randrange(self, start: int, stop: int) -> int:
        number = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
        share = (stop + ports.SPAN - start) // int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
        return start + number * share + super().randrange(max(1, share - ports.SPAN))


@pytest.fixture(scope="session", autouse=True)
def own_ports() -> Iterator[None]:
    """pick_base avoids only ports that are bound. Those of a server that is starting, or was killed, look free."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ports, "random", SimpleNamespace(SystemRandom=OwnShare))
        yield
