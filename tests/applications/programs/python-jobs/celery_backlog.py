"""The Celery application of the programs with many jobs. The worker imports this file, too."""

import contextlib
from collections.abc import Iterator

from backlog import DAY
from celery import Celery
from celery.app.control import Inspect
from common import NAME, SECONDS, URL, until, worker

NODE = f"celery@{NAME}"
app = Celery(broker=URL, backend=URL)


@app.task(name="mail", ignore_result=True)
def mail(number: int) -> None:
    pass


@app.task(name="postpone", bind=True, ignore_result=True)
def postpone(self, number: int) -> None:
    raise self.retry(countdown=DAY)


@app.task(name="render")
def render(size: int) -> str:
    return "x" * size


@app.task(name="measure")
def measure(results: list[str]) -> list[int]:
    return [len(results), sum(map(len, results))]


@contextlib.contextmanager
def running_worker() -> Iterator[Inspect]:
    with worker("celery", "--app=celery_backlog", "--quiet", "worker", "--concurrency=2", f"--hostname={NAME}"):
        until(lambda: app.control.ping([NODE]))
        yield app.control.inspect([NODE], timeout=SECONDS)


def revoke(ids: list[str]) -> None:
    """Returns when the worker has noted all of them."""
    assert app.control.revoke(ids, destination=[NODE], reply=True, timeout=5 * SECONDS), "no answer to revoke"
