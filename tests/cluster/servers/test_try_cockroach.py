"""scripts/try-cockroach.sh, with PostgreSQL in the place of CockroachDB."""
import os
import re
import subprocess
from urllib.parse import urlsplit

import pytest

from cluster.settings import ROOT


def test_the_report_has_results_but_no_password_or_host():
    url = os.environ.get("ARMAZEM_TEST_POSTGRES") or pytest.skip("ARMAZEM_TEST_POSTGRES is not set")
    if not (ROOT / "build/release/bin/postgres_contract_test").exists():
        pytest.skip("the script would first have to build the release tests")
    done = subprocess.run([ROOT / "scripts/try-cockroach.sh", url], capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"^server: +PostgreSQL \d+", done.stdout, re.MULTILINE)
    assert int(re.search(r"^passed: +(\d+)$", done.stdout, re.MULTILINE)[1]) > 20
    assert urlsplit(url).password not in done.stdout and urlsplit(url).hostname not in done.stdout
