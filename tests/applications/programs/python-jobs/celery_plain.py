"""The application of three_queues.py, with Celery's default settings, in the database after that of the URL."""

import sys
from urllib.parse import urlsplit

from celery import Celery
from common import URL, note_number

given = urlsplit(URL)
url = given._replace(path=f"/{int(given.path[1:] or 0) + 1}").geturl()
url += "?ssl_cert_reqs=required" * (given.scheme == "rediss")
app = Celery(broker=url, backend=url)
note = app.task(name="note")(note_number)

if __name__ == "__main__":
    if sys.argv[1] == "work":
        app.worker_main(["worker", "--concurrency=1"])
    elif sys.argv[1] == "running":
        print(sum(map(len, (app.control.inspect(timeout=10, limit=1).active() or {}).values())))
    else:
        delay, delayed, *immediate = map(int, sys.argv[1:])
        for each in immediate:
            note.delay(each)
        note.apply_async([delayed], countdown=delay)
