"""Celery with Redis as its broker and for its results. The worker imports this file, too."""

from celery import Celery, chord
from common import NAME, SECONDS, URL, assert_stops_cleanly, raises, until, worker

app = Celery(broker=URL, backend=URL)
app.conf.task_default_queue = NAME


@app.task(name="add")
def add(*numbers):
    return sum(numbers)


@app.task(name="total")
def total(numbers):
    return sum(numbers)


@app.task(name="flaky", bind=True, max_retries=1)
def flaky(self, failures):
    if self.request.retries < failures:
        raise self.retry(exc=ValueError("on purpose"), countdown=0.1)
    return self.request.retries


def check():
    early = add.delay(1, 2)
    options = ["--concurrency=2", f"--hostname={NAME}", "--task-events"]
    with worker("celery", "--app=celery_check", "worker", *options) as process:
        assert early.get(SECONDS) == 3
        assert add.apply_async((3, 4), countdown=0.3, priority=6).get(SECONDS) == 7
        assert (add.s(1, 1) | add.s(10) | add.s(100))().get(SECONDS) == 112
        assert chord(add.s(number, number) for number in range(20))(total.s()).get(SECONDS) == 380
        assert flaky.delay(1).get(SECONDS) == 1
        assert raises(ValueError, lambda: flaky.delay(2).get(SECONDS))
        name = f"celery@{NAME}"
        assert until(lambda: app.control.ping([name], timeout=5)) == [{name: {"ok": "pong"}}]
        assert_stops_cleanly(process)


if __name__ == "__main__":
    check()
    print("passed celery")
