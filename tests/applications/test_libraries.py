"""Clients and libraries for Redis, unchanged. Each check in programs/ covers the main uses of one of them."""

import re

import pytest

import toolchains
from support.resp import encode

PYTHON = [
    "redis-py-resp2",
    "redis-py-resp3",
    "redis-py-lock",
    "django",
    "django-redis",
    "django-cacheops",
    "django-cacheops-insideout",
    "flask-limiter-moving-window",
    "flask-limiter-fixed-window",
    "flask-limiter-sliding-window-counter",
]


@pytest.mark.parametrize("check", PYTHON)
def test_python(endpoint, check):
    endpoint.assert_passes([*toolchains.python(), toolchains.PROGRAMS / "python/checks.py"], check)


@pytest.mark.parametrize("check", ["ioredis", "node-redis", "connect-redis", "redlock", "rate-limiter-flexible"])
def test_node(endpoint, check):
    endpoint.assert_passes(toolchains.node("checks.mjs"), check)


@pytest.mark.parametrize("check", ["symfony-tags", "symfony-large-tag"])
def test_php(endpoint, check):
    endpoint.assert_passes(toolchains.php(), check)


@pytest.mark.parametrize("check", ["go-redis", "redsync"])
def test_go(endpoint, check):
    endpoint.assert_passes(toolchains.go(), check)


@pytest.mark.parametrize("check", ["jedis", "lettuce", "spring-cache", "spring-redis-template", "spring-session"])
def test_java(endpoint, check):
    endpoint.assert_passes(toolchains.java(), check)


def test_redis_cli(endpoint):
    toolchains.need("redis-cli")
    cli = ["redis-cli", "-h", endpoint.host, "-p", str(endpoint.port)]
    keys = [f"{endpoint.prefix}{number}" for number in range(3000)]
    piped = endpoint.run(*cli, "--pipe", stdin=b"".join(encode("SET", key, "Olá") for key in keys))
    assert "errors: 0, replies: 3000" in piped
    assert set(endpoint.run(*cli, "--scan", "--pattern", f"{endpoint.prefix}*").split()) == set(keys)
    assert endpoint.run(*cli, "GET", keys[-1]) == "Olá\n"


def test_go_ycsb(endpoint):
    """Workload E scans ranges, which its driver for Redis cannot do."""
    folder = toolchains.go_ycsb()
    settings = [f"redis.addr={endpoint.host}:{endpoint.port}", f"redis.password={endpoint.password or ''}"]
    options = [f"--prop={setting}" for setting in (*settings, f"table={endpoint.prefix}", "threadcount=8")]

    def counts(phase, workload):
        """It ends with 0 whatever happens, and counts failed operations under names like READ_ERROR."""
        report = endpoint.run(folder / "go-ycsb", phase, "redis", "-P", folder / f"workload{workload}", *options)
        return {
            name: int(count) for name, count in re.findall(r"^(\w+) +- Takes.*? Count: (\d+)", report, re.MULTILINE)
        }

    assert counts("load", "a") == {"INSERT": 1000, "TOTAL": 1000}
    for workload in "abcf":
        done = counts("run", workload)
        assert done["TOTAL"] >= 1000 and not any("ERROR" in name for name in done), (workload, done)
