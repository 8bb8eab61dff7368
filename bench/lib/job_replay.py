"""Replays BullMQ's commands without its client, which costs as much as a server and hides the differences."""

import base64
import functools
import hashlib
import socket
import statistics
from collections.abc import Iterator, Sequence

from lib import job_libraries
from lib.collection_figures import processor_seconds
from lib.processes import Failed, Processes, last_json_object
from lib.redis_servers import RedisServer
from lib.redis_table import markdown

RECORDED_ID = 70_000_000
TURN_JOBS = 1000
PIPELINE = 25
SECONDS_MAX = 120
END = b"end of the pipeline"


def encode(*arguments: bytes) -> bytes:
    return b"*%d\r\n" % len(arguments) + b"".join(b"$%d\r\n%s\r\n" % (len(one), one) for one in arguments)


class RecordedJob:
    """BullMQ runs one job on the server, which loads its scripts. Further jobs differ only in their ids."""

    def __init__(self, processes: Processes, port: int) -> None:
        command = [*job_libraries.command_of(processes, "BullMQ"), "record", RECORDED_ID]
        said = processes.run("record", command, SECONDS_MAX, job_libraries.environment_of(port, "replay"))
        scripts = [list(map(base64.b64decode, one)) for one in last_json_object(said, "recorded ")["scripts"]]
        self.sources = [source for source, *_ in scripts]
        self._add, self._take, self._finish = (
            encode(b"EVALSHA", hashlib.sha1(source).hexdigest().encode(), *rest) for source, *rest in scripts
        )
        self._ids = range(RECORDED_ID, RECORDED_ID + 1)
        self._port = port

    @functools.cached_property
    def _socket(self) -> socket.socket:
        return socket.create_connection(("127.0.0.1", self._port), SECONDS_MAX)

    def _ask(self, commands: Sequence[bytes]) -> None:
        self._socket.sendall(b"".join(commands) + encode(b"ECHO", END))
        answers = b"\n"
        while not answers.endswith(END + b"\r\n"):
            more = self._socket.recv(1 << 18)
            answers += more
            # BullMQ's scripts report a failure as a negative number.
            if not more or b"\n-" in answers or b"\n:-" in answers:
                raise Failed(f"the server answered {answers[:300]!r}")

    def send(self, commands: Sequence[bytes]) -> None:
        for first in range(0, len(commands), PIPELINE):
            self._ask(commands[first : first + PIPELINE])

    def turn(self, jobs: int) -> Iterator[tuple[str, list[bytes]]]:
        """The caller must send each list, which has one command for each job."""
        self._ids = range(self._ids.stop, self._ids.stop + jobs)
        yield "added", [self._add] * jobs
        self._ask([self._take] * 2 * PIPELINE)
        yield "finished", [self._finish.replace(b"%d" % RECORDED_ID, b"%d" % job) for job in self._ids]


class Replay:
    def __init__(self, processes: Processes, server: RedisServer) -> None:
        self.server = server
        self.microseconds: dict[str, list[float]] = {"added": [], "finished": []}
        self._job = RecordedJob(processes, server.port)

    def take_turn(self) -> None:
        for name, commands in self._job.turn(TURN_JOBS):
            before = processor_seconds(self.server)
            self._job.send(commands)
            self.microseconds[name].append((processor_seconds(self.server) - before) / len(commands) * 1e6)


def compare(processes: Processes, servers: list[RedisServer], turns: int) -> str:
    """The ratios are relative to the last server."""
    replays = [Replay(processes, server) for server in servers]
    for turn in range(turns):
        first = turn % len(replays)
        for replay in replays[first:] + replays[:first]:
            replay.take_turn()
    rows = []
    for replay in replays:
        rows.append([replay.server.name])
        for name, own in replay.microseconds.items():
            last = replays[-1].microseconds[name]
            low, _, high = statistics.quantiles(a / b for a, b in zip(own, last, strict=True))
            rows[-1] += [f"{statistics.mean(own):.0f} µs", f"{sum(own) / sum(last):.2f} ({low:.2f} to {high:.2f})"]
    method = (
        f"BullMQ's commands, replayed in pipelines of {PIPELINE}. Means of {turns} turns of {TURN_JOBS:,} jobs, "
        "with the middle half of the turns' ratios."
    )
    return f"{method}\n\n" + markdown(["server's CPU per job", "added", "relative", "finished", "relative"], rows)
