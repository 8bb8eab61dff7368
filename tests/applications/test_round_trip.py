"""Queues in mid-work go to Armazém and back. ARMAZEM_REDIS_PEER can name Valkey's program in place of Redis's."""

from collections.abc import Callable
from pathlib import Path

from applications.endpoint import Endpoint
from applications.three_queues import ThreeQueues
from support.commands import finish, start, url_of
from support.real_redis import real_redis
from support.redis_content import content_of
from support.server import Server

LASTING_MS = 600_000  # Locks and heartbeats can expire during the comparison.


def test_the_data_is_equal_and_every_job_is_done(start_server: Callable[..., Server], tmp_path: Path) -> None:
    queues, server = ThreeQueues(tmp_path), start_server("--redis-port", "0")

    def leave_in_mid_work(address: tuple[str, int], goal: int) -> None:
        queues.add(Endpoint(*address), 200)
        queues.work(Endpoint(*address), goal, job_seconds=0.2)
        assert all(len(done) < queues.added for done in queues.done())

    def copy(command: str, flag: str, peer: tuple[str, int]) -> None:
        done = finish(start(command, "--url", url_of(server), flag, Endpoint(*peer).url))
        assert done.code == 0, done
        assert content_of(peer, LASTING_MS) == content_of(server.redis_address, LASTING_MS) != {}

    with real_redis(tmp_path) as old:
        leave_in_mid_work(old.redis_address, 10)
        copy("import", "--from", old.redis_address)
    leave_in_mid_work(server.redis_address, max(map(len, queues.done())) + 10)
    with real_redis(tmp_path) as new:
        copy("export", "--to", new.redis_address)
        queues.finish(Endpoint(*new.redis_address))
