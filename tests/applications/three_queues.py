"""An application with Sidekiq, BullMQ and Celery. Each job notes its number in its library's file."""

import contextlib
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

from applications import toolchains
from applications.endpoint import Endpoint
from support.wait import SCALE, until

DELAY_SECONDS = 3


class ThreeQueues:
    def __init__(self, folder: Path, prefix: Sequence[str] = ()) -> None:
        """`prefix` is a command that runs each program, for example in another network."""
        self.added = 0
        self._programs = {
            folder / "sidekiq": [*prefix, *toolchains.sidekiq("plain.rb")],
            folder / "bullmq": [*prefix, *toolchains.node_jobs("plain.mjs")],
            folder / "celery": [*prefix, *toolchains.python_jobs("celery_plain.py")],
        }
        for file in self._programs:
            file.touch()

    def add(self, endpoint: Endpoint, immediate: int = 1) -> None:
        """Each library also gets one delayed job."""
        numbers = range(self.added, self.added + 1 + immediate)
        self.added = numbers.stop
        for program in self._programs.values():
            endpoint.run(*program, str(DELAY_SECONDS), *map(str, numbers))

    def done(self) -> list[list[int]]:
        return [sorted(map(int, file.read_text().split())) for file in self._programs]

    def work(self, endpoint: Endpoint, goal: int, job_seconds: float = 0) -> None:
        """Each worker gets SIGTERM when its library has begun `goal` jobs in all."""
        with contextlib.ExitStack() as stack:
            workers = []
            for file, program in self._programs.items():
                variables = {**endpoint.environment, "DONE_FILE": str(file), "JOB_SECONDS": str(job_seconds)}
                workers.append(stack.enter_context(subprocess.Popen([*program, "work"], env=variables)))
                stack.callback(workers[-1].kill)
            working = set(workers)

            def stop_those_at_the_goal() -> bool:
                for worker, done in zip(workers, self.done(), strict=True):
                    if worker in working and len(done) >= goal:
                        working.remove(worker)
                        worker.terminate()
                return not working

            until(stop_those_at_the_goal, 180, f"{goal} jobs of each library", 0.1)
            assert [worker.wait(120 * SCALE) for worker in workers] == [0, 0, 0]

    def finish(self, endpoint: Endpoint) -> None:
        self.work(endpoint, self.added)
        assert self.done() == [list(range(self.added))] * 3

    def prove(self, endpoint: Endpoint, restart: Callable[[], object]) -> None:
        """Immediate and delayed jobs finish, also those that were added before a restart."""
        self.add(endpoint)
        self.finish(endpoint)
        self.add(endpoint)
        restart()
        self.finish(endpoint)
