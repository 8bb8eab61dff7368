"""The caches of real frameworks go on while their keys are evicted."""

import pytest

import toolchains
from endpoint import Endpoint
from support.resp_checks import REDIS_PORT, Start


@pytest.fixture
def bounded(start_server: Start) -> Endpoint:
    return Endpoint(
        *start_server(*REDIS_PORT, "--maxmemory", "1MiB", "--maxmemory-policy", "allkeys-lru").redis_address
    )


def test_django(bounded: Endpoint) -> None:
    bounded.assert_passes([*toolchains.python(), toolchains.PROGRAMS / "python/checks.py"], "django-through-evictions")


def test_laravel(bounded: Endpoint) -> None:
    bounded.assert_passes(toolchains.laravel("laravel_cache.php"), "laravel-through-evictions")
