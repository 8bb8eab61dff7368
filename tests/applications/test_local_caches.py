"""The caches inside rueidis and redis-py see another client's write, a flush and an expiry."""

import dataclasses
import re

import pytest

import toolchains
from endpoint import Endpoint
from support.server import ROOT

DATABASE = 42  # No other test uses it, so this one may empty it on a shared cluster.


def test_rueidis(endpoint: Endpoint) -> None:
    endpoint.assert_passes(toolchains.go(), "rueidis")


def test_redis_py_with_the_code_of_the_manual(endpoint: Endpoint) -> None:
    section = (ROOT / "docs/use/redis.md").read_text().split("## Client-side caching")[1]
    code = re.findall(r"```python\n(.*?)```", section, re.DOTALL)[0].encode()
    command = [*toolchains.python(), toolchains.PROGRAMS / "python/local_cache.py"]
    own = dataclasses.replace(endpoint, database=DATABASE)
    assert own.run(*command, stdin=code) == "passed\n"
    with pytest.raises(AssertionError, match=r"supported by Redis 7\.4 or later"):
        own.run(*command, stdin=re.sub(rb".*MIN_ALLOWED_VERSION.*", b"", code))
