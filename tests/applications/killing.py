"""kill -9 while clients work."""

from collections.abc import Callable

from support.server import Server
from support.wait import Deadline, until


def keep_redis_port(server: Server) -> None:
    """The next process has the same Redis port, so that clients find it again."""
    server.args[server.args.index("--redis-port") + 1] = str(server.redis_address[1])


def kill_and_restart(server: Server) -> None:
    keep_redis_port(server)
    server.kill()
    server.restart()


def keep_killing(server: Server, kills: int, progress: Callable[[], int], seconds_between: float = 2.5) -> None:
    """`progress` counts the clients' successes. There must be new ones before each kill, and after the last."""

    def let_clients_work() -> None:
        enough, pause = progress() + 50, Deadline(seconds_between)
        until(lambda: pause.passed() and progress() >= enough, 120, "the clients make progress")

    for _ in range(kills):
        let_clients_work()
        kill_and_restart(server)
    let_clients_work()
