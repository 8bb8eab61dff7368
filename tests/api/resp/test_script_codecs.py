"""cmsgpack and struct give the same bytes, values and errors as those of a real Redis or Valkey."""

from collections.abc import Callable, Iterator
from random import Random

import pytest

from support import codec_scripts
from support.codec_scripts import Command
from support.real_redis import real_redis
from support.resp import RespConnection

RANDOM_COMMANDS = 1000


@pytest.fixture(scope="module")
def peer(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RespConnection]:
    with real_redis(tmp_path_factory.mktemp("redis")) as running, RespConnection(running.redis_address) as connection:
        yield connection


def differences(ours: RespConnection, theirs: RespConnection, commands: list[Command]) -> list[str]:
    found = []
    for command in commands:
        our, their = ours(*command), theirs(*command)
        assert isinstance(their, bytes), f"the script of this test is wrong: {their}"
        if our != their:
            found.append(f"{str(command[1]).splitlines()[-1]} {command[3:]}\n  ours:   {our!r}\n  theirs: {their!r}")
    return found


def test_chosen_values_and_errors(redis: RespConnection, peer: RespConnection) -> None:
    found = differences(redis, peer, codec_scripts.fixed_commands())
    assert not found, "\n".join(found)


@pytest.mark.slow
@pytest.mark.parametrize(
    "draw", [codec_scripts.msgpack_unpacking, codec_scripts.struct_packing, codec_scripts.struct_unpacking]
)
def test_random_input(
    redis: RespConnection, peer: RespConnection, seeded: Random, draw: Callable[[Random], Command]
) -> None:
    found = differences(redis, peer, [draw(seeded) for _ in range(RANDOM_COMMANDS)])
    assert not found, "\n".join(found[:10])


def test_the_options_of_a_job_arrive_as_its_client_packed_them(redis: RespConnection) -> None:
    """BullMQ sends the options of each job in this form."""
    packed = b"\x83\xa8attempts\x03\xa5delay\xcd\x03\xe8\xa7backoff\x81\xa4type\xa5fixed"
    script = "local job = cmsgpack.unpack(ARGV[1]) return {job.attempts, job.delay, job.backoff.type}"
    assert redis("EVAL", script, 0, packed) == [3, 1000, b"fixed"]
