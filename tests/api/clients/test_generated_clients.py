"""Code generators make usable clients of openapi.json."""
import shutil
import subprocess
from pathlib import Path

import pytest

from support import npm, pypi
from support.commands import url_of
from support.server import ROOT
from support.wait import SCALE

HERE = Path(__file__).resolve().parent
pytestmark = pytest.mark.slow
NOT_FOUND = "urn:armazem:problem:not-found"


@pytest.fixture(scope="module")
def document(tmp_path_factory):
    file = tmp_path_factory.mktemp("document") / "openapi.json"
    file.write_text((ROOT / "web/openapi.json").read_text("utf-8").replace("@ARMAZEM_VERSION@", "1.0.0"), "utf-8")
    return file


def run(*command, cwd):
    done = subprocess.run(list(map(str, command)), cwd=cwd, text=True, timeout=300 * SCALE,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == 0, done.stdout
    return done.stdout


def test_python(own_server, document, tmp_path):
    try:
        generator = pypi.program("openapi-python-client", "openapi-python-client")
    except pypi.NotInstalled as reason:
        pytest.skip(str(reason))
    said = run(generator, "generate", "--path", document, "--output-path", "generated", "--overwrite", cwd=tmp_path)
    # It cannot express answers of any type: those of GET /store/{key}?raw and of the web pages. It sends a value as
    # application/octet-stream, and leaves out text/plain, which is there for Swagger UI.
    unsupported = [said.count(f"Unsupported content{text}") for text in ("_type */*", " type text/plain")]
    assert unsupported == [3, 1] and said.count("WARNING") == 4, said
    shutil.copy(HERE / "generated_client.py", tmp_path / "generated")
    printed = run(generator.with_name("python"), "generated_client.py", url_of(own_server), cwd=tmp_path / "generated")
    assert printed.split() == ["generated/raw", "generated/python", "Olá", NOT_FOUND]


@pytest.mark.skipif(npm.MISSING is not None, reason=str(npm.MISSING))
def test_typescript(own_server, document, tmp_path):
    tools = npm.install(HERE)
    (tmp_path / "node_modules").symlink_to(tools)
    for file in ("package.json", "generated_client.ts"):
        shutil.copy(HERE / file, tmp_path)
    run(tools / ".bin/openapi-typescript", document, "--output", "generated.ts", cwd=tmp_path)
    # The generator needs TypeScript 5. The library's own version compiles ten times faster.
    tsc = npm.install(ROOT / "clients/typescript") / ".bin/tsc"
    run(tsc, "--strict", "--target", "es2022", "--module", "nodenext", "generated_client.ts", cwd=tmp_path)
    printed = run("node", "generated_client.js", url_of(own_server), cwd=tmp_path)
    assert printed.split() == ["generated/typescript", "Olá", NOT_FOUND]
