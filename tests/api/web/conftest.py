"""What the web tests need besides the server (whose fixture is in tests/conftest.py): tools from npm, a place for pictures."""
import os
import subprocess
import tempfile
from pathlib import Path

import pytest

from support import npm
from support.wait import SCALE

HERE = Path(__file__).resolve().parent


@pytest.fixture(scope="session")
def node_tools():
    assert not npm.MISSING, f"the web tests need them: {npm.MISSING}"
    return npm.install(HERE)


@pytest.fixture(scope="session")
def run_node(node_tools):
    """Runs a script of this folder with node: (exit code, everything it printed)."""
    # Neither tool may look for a newer version of itself or report that it was used.
    quiet = {**os.environ, "REDOCLY_TELEMETRY": "off", "REDOCLY_SUPPRESS_UPDATE_NOTICE": "true", "NO_COLOR": "1"}

    # Node would wait for the connections of answers that a script has not read, until the server closes them.
    then_exit = "import(process.argv[1]).then(() => process.exit(), (error) => { console.error(error); process.exit(1); })"

    def run(script, *args, stdin=None, seconds=600):
        done = subprocess.run(["node", "-e", then_exit, str(HERE / script), *map(str, args)], cwd=HERE, env=quiet, input=stdin,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=seconds * SCALE)
        return done.returncode, done.stdout
    return run


@pytest.fixture(scope="session")
def screenshots():
    """Where pictures go: ARMAZEM_SCREENSHOT_DIR, kept; else a directory of ours, removed."""
    kept = os.environ.get("ARMAZEM_SCREENSHOT_DIR")
    if kept:
        Path(kept).mkdir(parents=True, exist_ok=True)
        yield Path(kept).resolve()
        return
    with tempfile.TemporaryDirectory(prefix="armazem-screenshots-") as scratch:
        yield Path(scratch)


@pytest.fixture
def show_console(server, run_node, screenshots):
    """Runs a scenario in the console of the module's server. It must leave these pictures."""
    def show(scenario, pictures):
        host, port = server.address
        code, printed = run_node(scenario, f"http://{host}:{port}", screenshots)
        assert code == 0, printed
        for name in pictures:
            assert (screenshots / f"console-{name}.png").stat().st_size > 1000, name
    return show
