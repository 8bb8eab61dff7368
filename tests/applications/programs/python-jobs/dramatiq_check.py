"""Dramatiq with Redis as its broker and for its results. The worker imports this file, too."""

import dramatiq
from common import NAME, PATIENT_URL, SECONDS, URL, assert_stops_cleanly, raises, worker
from dramatiq.brokers.redis import RedisBroker
from dramatiq.middleware import CurrentMessage
from dramatiq.results import ResultFailure, Results
from dramatiq.results.backends import RedisBackend

broker = RedisBroker(url=URL, namespace=NAME)
broker.add_middleware(Results(backend=RedisBackend(url=PATIENT_URL, namespace=f"{NAME}-results")))
broker.add_middleware(CurrentMessage())
dramatiq.set_broker(broker)
WAIT = {"block": True, "timeout": SECONDS * 1000}


@dramatiq.actor(store_results=True)
def add(*numbers):
    return sum(numbers)


@dramatiq.actor(store_results=True, max_retries=1, min_backoff=50, max_backoff=100)
def flaky(failures):
    retries = CurrentMessage.get_current_message().options.get("retries", 0)
    if retries < failures:
        raise ValueError("on purpose")
    return retries


def check():
    early = dramatiq.group(add.message(number, number) for number in range(50)).run()
    with worker("dramatiq", "dramatiq_check", "--processes=1", "--threads=4") as process:
        assert sum(early.get_results(**WAIT)) == 2450
        assert add.send_with_options(args=(3, 4), delay=200).get_result(**WAIT) == 7
        assert (add.message(1, 1) | add.message(10)).run().get_result(**WAIT) == 12
        assert flaky.send(1).get_result(**WAIT) == 1
        assert raises(ResultFailure, lambda: flaky.send(2).get_result(**WAIT))
        broker.join("default", timeout=SECONDS * 1000)
        assert_stops_cleanly(process)
    broker.flush_all()


if __name__ == "__main__":
    check()
    print("passed dramatiq")
