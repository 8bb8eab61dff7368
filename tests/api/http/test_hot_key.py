"""Many clients write one key at once. The last one wins, and no write is refused because of the others."""
import threading
import uuid
from collections import Counter

import pytest

from support.client import Client

WRITERS = 32
WRITES_EACH = 25


@pytest.mark.slow
def test_writers_of_one_key_never_refuse_each_other(server, client):
    key = f"hot-{uuid.uuid4().hex}"
    barrier, answers = threading.Barrier(WRITERS), []

    def write(number):
        mine = Client(server.address)
        barrier.wait(30)
        for round_ in range(WRITES_EACH):
            answers.append(mine.put(key, b"%d of %d" % (round_, number)))
        mine.close()

    threads = [threading.Thread(target=write, args=(number,)) for number in range(WRITERS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    statuses = Counter(answer.status for answer in answers)
    assert sum(statuses.values()) == WRITERS * WRITES_EACH
    assert set(statuses) <= {200, 201}, (statuses, next(a.body for a in answers if a.status not in (200, 201)))
    newest = max(answers, key=lambda answer: answer.header("ETag"))
    assert client.get(key, {"Cache-Control": "no-cache"}).header("ETag") == newest.header("ETag")
