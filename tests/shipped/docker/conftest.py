"""One stack for all tests of this folder, or the reason why there is none. Each test gets it well, and leaves it to heal."""
import contextlib
import os
import secrets

import pytest

from compiler_cache import docker_with_compiler_cache
from docker_engine import NotHere, docker, engine, ensure_images
from docker_stack import Stack
from readme_container import Reader
from support.scratch import scratch_directory


@pytest.fixture(scope="session")
def say(pytestconfig):
    """Into the output of every run: which images were tested is part of the result."""
    capture = pytestconfig.pluginmanager.getplugin("capturemanager")

    def out(text):
        with capture.global_and_fixture_disabled():
            print(f"\n{text}", end="", flush=True)
    return out


@pytest.fixture(scope="session")
def docker_engine():
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(engine())
        except NotHere as why:
            pytest.skip(f"not run: {why}")
        yield


@pytest.fixture(scope="session", autouse=True)
def images(docker_engine, say):
    """{variable: image}: the public images, or their stand-ins. Without them all tests skip, so no step passes."""
    try:
        found = ensure_images(say)
    except NotHere as why:
        pytest.skip(f"not run: {why}")
    with docker_with_compiler_cache(found) as folder, pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(folder), prepend=os.pathsep)
        yield found


@pytest.fixture
def reader(images):
    made = Reader()
    made.type(made.build)
    yield made
    docker("rm", "-f", made.name, check=False)
    docker("volume", "rm", f"{made.name}-data", check=False)
    docker("image", "rm", "--no-prune", made.name)


@pytest.fixture(scope="session")
def running_stack(images, say):
    """./start.sh builds the image of Armazém from the sources, as for a user."""
    with scratch_directory() as path:
        stack = Stack(path / f"test-{secrets.token_hex(3)}", images, os.environ.get("ARMAZEM_TEST_DOCKER_STORE", "patroni"))
        try:
            stack.first_words = stack.start()
            say(stack.first_words)
            yield stack
        finally:
            if stack.data.exists():
                stack.stop("--wipe")
        assert stack.left_behind() == {}
        assert not stack.data.exists()


@pytest.fixture
def stack(running_stack):
    running_stack.wait_until_healthy()
    return running_stack


@pytest.fixture(autouse=True)
def show_figures(capsys):
    yield
    text = capsys.readouterr().out
    if text:
        with capsys.disabled():
            print("\n" + text, end="")
