"""What a server uses for the settings whose default is `auto`."""

import re

import pytest

import effective
from compatibility.servers import Unavailable, armazem

EXPECTED = {
    effective.log_format: {"log-format, on a pipe": "json", "log-format, on a terminal": "text"},
    effective.sizes: {
        "block-cache, with 1 GiB of memory": "256MiB",
        "block-cache, with 3 GiB of memory": "384MiB",
        "memory-budget, with 1 GiB of memory": "512MiB",
        "memory-budget, with 3 GiB of memory": "1536MiB",
        "value-max, with 1 GiB of memory": "16MiB",
        "value-max, with 3 GiB of memory": "64MiB",
        "write-buffer, with 1 GiB of memory": "64MiB",
        "write-buffer, with 3 GiB of memory": "96MiB",
    },
    effective.threads: {"threads, on one core": "1", "threads, on two cores": "2"},
    effective.connections: {"connections-per-address, of 40 connections": "40"},
    effective.script_time: {"script-time, in all": "60s", "script-time, without a command": "2s"},
    effective.worker_port: {"port, of a worker": "8100"},
    effective.timeouts: {
        "body-timeout, without progress": "30s",
        "send-timeout, without progress": "30s",
        "store-timeout, of HTTP": "10s",
        "store-timeout, of the Redis port": "60s",
    },
}


@pytest.mark.parametrize(
    "probe",
    [pytest.param(probe, marks=[pytest.mark.slow] if probe is effective.timeouts else []) for probe in EXPECTED],
)
def test_the_effective_default(probe):
    try:
        assert probe(()) == EXPECTED[probe]
    except Unavailable as missing:
        pytest.skip(str(missing))


def test_every_automatic_default_has_a_probe():
    table = armazem("settings", "--markdown")
    automatic = set(re.findall(r"^\| `--([\w-]+)` \| `\w+` \| [^|]+ \| `auto` \|", table, re.MULTILINE))
    assert automatic
    assert automatic.difference(*effective.PROBES.values()) <= effective.WITHOUT_PROBE
