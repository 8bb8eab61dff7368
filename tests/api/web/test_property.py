"""Requests that a public tool (Schemathesis) makes of openapi.json: well-formed, at the edges, and wrong. No answer is a 5xx, and none
is undocumented in status, media type or schema. ARMAZEM_PROPERTY_EXAMPLES makes it longer."""
import os
import subprocess

import pytest

from support import pypi
from support.wait import SCALE

EXAMPLES = os.environ.get("ARMAZEM_PROPERTY_EXAMPLES", "40")
CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"


@pytest.fixture(scope="module")
def tool():
    try:
        return pypi.program("schemathesis", "schemathesis")
    except pypi.NotInstalled as why:
        pytest.skip(f"not run: {why}")


@pytest.mark.slow
def test_every_answer_is_as_documented(start_server, tool, tmp_path):
    server = start_server()
    host, port = server.address
    # A watch has no end; test_watch.py and test_openapi.py are about it.
    done = subprocess.run(
        [tool, "run", f"http://{host}:{port}/openapi.json", "--checks", CHECKS, "--phases", "examples,coverage,fuzzing",
         "--max-examples", EXAMPLES, "--exclude-path", "/watch", "--request-timeout", "30", "--seed", "20261125", "--no-color"],
        cwd=tmp_path, capture_output=True, text=True, timeout=600 * SCALE)
    assert done.returncode == 0, done.stdout[-6000:] + done.stderr[-2000:]
    assert "generated" in done.stdout, done.stdout[-2000:]
    print(*[line for line in done.stdout.splitlines() if "generated" in line], sep="\n")
