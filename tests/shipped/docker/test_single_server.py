"""The README's lines for one container."""

import pytest

from docker_engine import docker
from readme_container import lines_of
from support.resp import RespConnection


def test_both_readmes_have_the_same_lines():
    assert lines_of("README.md") == lines_of("README.pt.md") != []


def test_data_and_key_survive_a_new_container(reader):
    key = reader.start()
    assert reader.request("PUT", None, "world")[0] == 401
    assert reader.request("PUT", key, "world")[0] == 201
    log = docker("logs", reader.name)
    assert key.partition(".")[2] not in log.stdout + log.stderr
    assert docker("exec", reader.name, "stat", "-c", "%a %u", "/var/lib/armazem/api-key").stdout == "600 10001\n"

    docker("rm", "-f", reader.name)
    assert reader.start() == key
    assert reader.request("GET", key) == (200, b'{"value":"world"}\n')

    docker("stop", "-t", 60, reader.name)
    assert docker("inspect", "-f", "{{.State.ExitCode}}", reader.name).stdout == "0\n"


@pytest.mark.parametrize("with_flags", [False, True])
def test_the_redis_port_takes_the_same_key_and_has_the_same_data(reader, with_flags):
    if with_flags:
        reader.run = reader.run.replace(" -v ", " --entrypoint armazem-single -v ") + " --redis-port 6379"
    key = reader.start()
    assert reader.request("PUT", key, "world")[0] == 201
    with RespConnection(("127.0.0.1", reader.redis_port)) as redis:
        assert redis("GET", "hello").text.startswith("NOAUTH")
        assert [redis("AUTH", key), redis("GET", "hello")] == ["OK", b"world"]
        assert redis("EVAL", "return 1", 0) == 1


def test_a_folder_of_another_user_is_refused(reader):
    options = ["--rm", "--network", "none", "--user", 10002, "--entrypoint", "armazem-single"]
    done = docker("run", *options, reader.name, check=False)
    assert done.returncode == 1 and "user 10002 cannot write to /var/lib/armazem" in done.stderr, done


def test_a_volume_in_another_place_is_refused(reader):
    done = docker("run", "--rm", "--network", "none", "--volume", "/data", reader.name, check=False)
    assert done.returncode == 1 and "/data is a volume" in done.stderr, done
