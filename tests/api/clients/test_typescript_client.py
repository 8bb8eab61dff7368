"""The TypeScript library: its own tests (clients/typescript/test), its package, and the examples of its documents."""
import contextlib
import json
import os
import re
import shutil
import subprocess
import threading

import pytest

from armazem import Conflict, Store
from support import api_keys, npm
from support.commands import finish, start, url_of
from support.front_proxy import NGINX, nginx_before
from support.server import ROOT, Server
from support.wait import SCALE, take

LIBRARY = ROOT / "clients/typescript"
DOCUMENTS = [LIBRARY / "README.md", ROOT / "docs/use/clients.md"]
pytestmark = pytest.mark.skipif(npm.MISSING is not None, reason=str(npm.MISSING))


def run(*command, cwd=LIBRARY, **environment):
    done = subprocess.run(list(map(str, command)), cwd=cwd, env={**os.environ, **environment}, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300 * SCALE)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.fixture(scope="module")
def tsc():
    return npm.install(LIBRARY) / ".bin/tsc"


@pytest.fixture(scope="module")
def project(tsc, tmp_path_factory):
    """A new folder with the package installed, and nothing else."""
    folder = tmp_path_factory.mktemp("project")
    run("npm", "pack", "--pack-destination", folder, cwd=npm.copy(LIBRARY, tmp_path_factory.mktemp("source") / "library"))
    package, = folder.glob("armazem-*.tgz")
    (folder / "package.json").write_text('{"type": "module"}')
    run("npm", "install", "--offline", "--no-audit", "--no-fund", package, cwd=folder)
    return folder


@pytest.fixture
def guarded(server, tmp_path):
    """What the library's tests need to know about a server with API keys. Nothing for a cluster."""
    if not server.owned:
        yield {}
        return
    keys = tmp_path / "keys.jsonl"
    reader = api_keys.create(keys, "--allow", "read")
    running = Server("--keys", keys)
    try:
        yield {"ARMAZEM_GUARDED_URL": url_of(running.start()), "ARMAZEM_READ_KEY": reader}
    finally:
        running.close()


def test_the_package_has_the_licence(project):
    assert (project / "node_modules/armazem/LICENSE").read_bytes() == (ROOT / "LICENSE").read_bytes()


@pytest.mark.slow
def test_it_installs_from_a_git_url(tmp_path):
    clone, application = tmp_path / "clone", tmp_path / "application"
    shutil.copytree(LIBRARY, clone / "clients/typescript", ignore=shutil.ignore_patterns("node_modules", "dist"))
    for name in "package.json", ".gitignore", "LICENSE":
        shutil.copy(ROOT / name, clone)
    run("sh", "-ec", "git init; git add .; git -c user.name=a -c user.email=a@example.org commit -m all", cwd=clone)
    application.mkdir()
    (application / "package.json").write_text("{}")
    [command] = re.findall(r"^npm install git.*", (LIBRARY / "README.md").read_text("utf-8"), re.MULTILINE)
    run(*command.replace("/path/to/armazem", str(clone)).split(), cwd=application)
    assert run("node", "-e", "import('armazem').then(({ Store }) => console.log(Store.name))", cwd=application) == "Store\n"
    assert (application / "node_modules/armazem/LICENSE").exists()
    assert len({json.loads((folder / "package.json").read_bytes())["version"] for folder in (ROOT, LIBRARY)}) == 1


def test_of_the_library(tsc, server, guarded):
    with nginx_before(server.address) if NGINX else contextlib.nullcontext("") as proxy:
        run("npm", "test", ARMAZEM_URL=url_of(server), ARMAZEM_NGINX_URL=proxy, **guarded)


def test_a_watch_continues_after_a_restart(project, start_server, make_client):
    server = start_server()
    port = server.address[1]
    shutil.copy(LIBRARY / "test/follow.mjs", project)
    command = ["node", "follow.mjs", url_of(server), "a"]
    with subprocess.Popen(command, cwd=project, text=True, stdout=subprocess.PIPE) as follower:
        limit = threading.Timer(60 * SCALE, follower.kill)
        limit.start()
        try:
            assert follower.stdout.readline() == "reset  \n"
            for stop in (server.stop, server.kill):
                make_client(server).put("a", b"before", {"Content-Type": "text/plain"})
                assert follower.stdout.readline() == "put a before\n"
                stop()
                server.start(port)
                make_client(server).put("a", b"after", {"Content-Type": "text/plain"})
                assert follower.stdout.readline() == "put a after\n"
        finally:
            limit.cancel()
            follower.kill()


def test_the_three_locks_exclude_each_other(project, server, key):
    url = url_of(server)
    shutil.copy(LIBRARY / "test/hold.mjs", project)
    with Store(url).lock(key) as first:
        holder = subprocess.Popen(["node", "hold.mjs", url, key], cwd=project, text=True, stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE)
        assert finish(start("lock", "--url", url, key, "--wait", "1s", "--", "true")).code == 5
        assert Store(url).get(f"{key}.token").value == first.token == 1
    with holder:
        assert take(holder.stdout, 1) == ["2\n"]
        with pytest.raises(Conflict):
            Store(url).lock(key, wait=0).acquire()
        assert finish(start("lock", "--url", url, key, "--wait", "0", "--", "true")).code == 5
    assert finish(start("lock", "--url", url, key, "--wait", "0", "--", "printenv", "FENCING_TOKEN")).out == "3\n"


@pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: str(path.relative_to(ROOT)))
def test_examples_print_what_their_comments_say(tsc, project, start_server, document):
    example = "\n".join(re.findall(r"^```ts\n(.*?)^```$", document.read_text("utf-8"), re.MULTILINE | re.DOTALL))
    (project / "example.ts").write_text(example.replace("http://127.0.0.1:8000", url_of(start_server())))
    run(tsc, "--strict", "--target", "es2022", "--module", "nodenext", "example.ts", cwd=project)
    printed = run("node", "example.js", cwd=project)
    assert printed.splitlines() == re.findall(r"console\.log\(.*\);  // (.+)", example)
