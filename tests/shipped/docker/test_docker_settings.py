"""./start.sh --docker with API keys, TLS, another address, larger values and a file of settings."""

import os

import pytest

from docker_stack import Stack, run_script
from support.live_changes import LiveChanges
from support.secured_front import LISTEN, SecuredFront


def test_every_setting_has_its_effect_and_is_remembered(stack, tmp_path):
    front = SecuredFront(tmp_path)
    system = Stack(stack.data.with_name(f"{stack.data.name}-secured"), stack.images, "postgres")
    small = ["--data", system.data, "--image", stack.image, "--api", 1, "--workers", 1]
    try:
        environment = {**os.environ, "ARMAZEM_API_KEY": front.key}
        code, text = run_script("start.sh", *system.options(), *small, *front.options, env=environment)
        assert code == 0 and "check passed" in text and f"https://{LISTEN}:{system.port}/store" in text, text
        front.prove(system.port, system.redis_port)

        code, text = run_script("start.sh", *small, "--listen", "127.0.0.1")
        assert code == 1 and "stop the system first" in text, text

        front.revoke()
        code, text = run_script("start.sh", *small)
        assert code == 0, text
        front.await_refusal(system.port)
    finally:
        system.stop("--wipe")
    assert system.left_behind() == {}


@pytest.mark.slow
def test_no_write_fails_while_the_settings_change(reader, images, tmp_path, monkeypatch):
    system = Stack(tmp_path / "with a space", images, "postgres")

    def run(*options):
        image = [] if "--status" in options else ["--image", reader.name]
        return run_script("start.sh", "--data", system.data, *image, *options)

    changes = LiveChanges(tmp_path, run, system.port, system.redis_port)
    try:
        changes.ends_with(0, *system.options(), *changes.first_options)
        changes.prove(monkeypatch, lambda: len(system.running("api")), lambda: system.take_away("redis-3"))
    finally:
        system.stop("--wipe")
    assert not system.data.exists()
