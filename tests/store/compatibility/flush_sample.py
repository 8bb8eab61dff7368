"""What the fixtures hold of a flush that has not removed its records yet, and of a consumer's empty poll."""

from compatibility.collection_sample import OTHER_DATABASE, run
from support.metrics import fetch_metrics
from support.wait import until

FLUSHED = [f"flushed {number:05}" for number in range(25_000)]
POLL = ["XREADGROUP", "GROUP", "workers", "ana", "STREAMS", "polled", ">"]


def flushed_ranges(server):
    return fetch_metrics(server.address).value("armazem_store_flushed_ranges")


def seen_time(server):
    [stream] = run(server, OTHER_DATABASE, [["XINFO", "STREAM", "polled", "FULL"]])
    [[*_, [consumer]]] = stream[-1]
    return consumer[consumer.index(b"seen-time") + 1]


def poll(server):
    """The stream has the time of the consumer's creation. Only the record of the poll has the later one."""
    creation = [["XGROUP", "CREATE", "polled", "workers", "$", "MKSTREAM"]]
    run(server, OTHER_DATABASE, [*creation, ["XGROUP", "CREATECONSUMER", "polled", "workers", "ana"]])
    created = seen_time(server)

    def has_renewed():
        run(server, OTHER_DATABASE, [POLL])
        return seen_time(server) > created + 2000

    until(has_renewed, 30, "a later poll", every=1.5)


def observe(server):
    keys = {str(number): run(server, number, [["KEYS", "*"]])[0] for number in (0, OTHER_DATABASE)}
    return {"keys": {number: sorted(map(bytes.decode, keys[number])) for number in keys}, "seen": seen_time(server)}
