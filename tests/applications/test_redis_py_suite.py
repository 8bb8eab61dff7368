"""redis-py's own tests of pipelines, locks and scripting, from its source package."""

import subprocess
from xml.etree import ElementTree

import pytest

import toolchains
from endpoint import Endpoint
from support.wait import SCALE

# The tests that need what Armazém does not have, each with a part of the error that it must fail with.
UNSUPPORTED = {
    "pipeline": {
        "test_exec_error_in_pipeline_redacts_credentials": "unknown subcommand 'DELUSER'",
    },
    "lock": {},
    "scripting": {},
}
PASSING = {"pipeline": 33, "lock": 42, "scripting": 18}
# MONITOR shows the commands of one API process, and a proxy may send the commands to another.
NEED_ONE_PROCESS = {"pipeline": ["test_watch_exec_no_unwatch", "test_watch_reset_unwatch"]}


@pytest.mark.parametrize("protocol", [2, 3], ids=["resp2", "resp3"])
@pytest.mark.parametrize("subject", UNSUPPORTED)
def test_redis_py(server, tmp_path, subject, protocol):
    endpoint = Endpoint(*server.redis_address)
    url = f"{endpoint.url}/9"  # they flush their database
    report = tmp_path / "report.xml"
    left_out = [] if server.owned else NEED_ONE_PROCESS.get(subject, [])
    done = subprocess.run(
        [
            *toolchains.python(),
            *("-m", "pytest", f"tests/test_{subject}.py", "-c", "/dev/null", "--rootdir=.", f"--junit-xml={report}"),
            *("-p", "no:cacheprovider", "--tb=short", "--disable-warnings", "-q"),
            # Without the second URL they would also connect to a default port.
            *(f"--redis-url={url}", f"--redis-mod-url={url}", f"--protocol={protocol}"),
            # The first are for Redis Cluster, and the second use mocks instead of a server.
            *("-m", "not onlycluster and not fixed_client"),
            *("-k", " and ".join(f"not {name}" for name in left_out)),
        ],
        cwd=toolchains.python_folder(),
        env={name: value for name, value in endpoint.environment.items() if name != "RE_CLUSTER"},
        capture_output=True,
        text=True,
        check=False,
        timeout=300 * SCALE,
    )
    print(done.stdout, done.stderr)
    cases = list(ElementTree.parse(report).iter("testcase"))
    failures = {
        case.get("name"): outcome.get("message")
        for case in cases
        for outcome in case
        if outcome.tag in ("failure", "error")
    }
    assert sorted(failures) == sorted(UNSUPPORTED[subject]), failures
    for name, reason in UNSUPPORTED[subject].items():
        assert reason in failures[name], name
    assert sum(len(case) == 0 for case in cases) == PASSING[subject] - len(left_out)
