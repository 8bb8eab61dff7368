"""What ./start.sh --docker says where it cannot do it: one sentence with what to do, nothing started, no trace back.
tests/shipped/start has the cases that need no engine."""
import os
import shutil
import socket

from cluster.settings import ROOT
from docker_stack import free_ports, run_script


def refused(*options, env=None):
    code, text = run_script("start.sh", *options, env=env)
    assert code == 1 and "error: " in text and "Traceback" not in text, text
    return text


def test_engine_not_running(docker_engine, tmp_path):
    env = {**os.environ, "DOCKER_HOST": f"unix://{tmp_path}/none.sock"}
    assert "engine does not answer" in refused("--data", tmp_path / "d", env=env)


def test_port_taken(docker_engine, tmp_path):
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        text = refused("--data", tmp_path / "d", "--port", port)
    assert f"port {port} cannot be used" in text and "--port N" in text


def test_a_running_system_is_not_moved_to_a_taken_port(stack):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert f"port {port} cannot be used" in refused("--data", stack.data, "--port", port)
    assert stack.deployment.choices.port == stack.port


def test_image_that_cannot_be_pulled(docker_engine, tmp_path):
    port, console, closed = free_ports(3)
    public = (ROOT / "deploy/images.env").read_text().splitlines()
    (tmp_path / "images").write_text("\n".join(f"{line.split('=')[0]}=127.0.0.1:{closed}/none:1" for line in public if "=" in line))
    text = refused("--data", tmp_path / "d", "--store", "postgres", "--port", port, "--rabbitmq-console", console, "--images", tmp_path / "images")
    assert "cannot be pulled" in text and "--images FILE" in text


def test_a_folder_with_the_same_name_leaves_the_system_alone(stack, tmp_path):
    twin = tmp_path / stack.data.name
    before = {one["id"] for one in stack.containers()}
    assert f"belongs to the cluster in {stack.data}" in refused("--data", twin)
    for name in "config", "secrets":
        shutil.copytree(stack.data / name, twin / name)
    shutil.copy(stack.data / "deployment.json", twin)
    for options in [], ["--status"], ["--backup", tmp_path / "dump"]:
        assert f"belongs to the cluster in {stack.data}" in refused("--data", twin, *options)
    code, text = run_script("stop.sh", "--data", twin, "--wipe")
    assert code == 0 and "nothing runs in" in text and "image" not in text, text
    assert {one["id"] for one in stack.containers()} == before and not stack.unwell()
