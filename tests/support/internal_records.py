"""Checks that clients neither see nor delete what the server keeps about pops, waiters and subscribers."""

import contextlib

from support.client import Client
from support.commands import finish, start, url_of
from support.pubsub import MARK, messages_until_mark, subscribed
from support.resp import NULL, RespConnection, encode
from support.server import Server
from support.wait import until
from support.waiting import LARGE_JOB, deaf_client
from support.watching import EventStream

# These are the stored keys of the registers of leases. A client that names them gets keys of its own.
INTERNAL_NAMES = [b"\xffholders " + purpose for purpose in (b"pops", b"subscribers", b"waiters")]
INTERNAL_PREFIXES = ["%FF", "%FFholders", "%FE"]
LISTINGS = [("DBSIZE",), ("KEYS", "*"), ("KEYS", b"\xff*"), ("SCAN", 0), ("RANDOMKEY",), ("EXISTS", *INTERNAL_NAMES)]
EMPTY_LISTINGS = [0, [], [], [b"0", []], NULL, 0]


def check_that_the_store_looks_empty(server: Server, redis: RespConnection, http: Client) -> None:
    assert redis.pipeline(LISTINGS) == EMPTY_LISTINGS
    assert redis.pipeline([("MULTI",), *LISTINGS, ("EXEC",)])[-1] == EMPTY_LISTINGS
    assert [redis("EVAL", "return redis.call(unpack(ARGV))", 0, *command) for command in LISTINGS] == EMPTY_LISTINGS
    assert b"keys=" not in redis("INFO", "keyspace").replace(b"keys=0", b"")
    for query in (
        "keys_only&match=*",
        "keys_only&type=hash,set",
        *(f"prefix={one}" for one in ["", *INTERNAL_PREFIXES]),
    ):
        assert http.request("GET", f"/store?{query}").json()["entries"] == []
    exported = finish(start("export", "--url", url_of(server)))
    assert exported.code == 0 and '"key' not in exported.out.replace('"keys"', ""), exported


def delete_all_that_a_client_can(redis: RespConnection, http: Client) -> None:
    for prefix in INTERNAL_PREFIXES:
        assert http.request("DELETE", f"/store?prefix={prefix}").json() == {"deleted": 0}
    assert redis.pipeline([("DEL", *INTERNAL_NAMES), ("FLUSHALL",)]) == [0, "OK"]
    assert redis.pipeline([("MULTI",), ("FLUSHALL",), ("EXEC",)])[-1] == ["OK"]


def check_that_internal_records_are_invisible(server: Server, other: Server) -> None:
    """The worker, the waiter and the subscriber use `server`, and all others `other`. The store must be empty."""
    with contextlib.ExitStack() as stack:
        redis = stack.enter_context(RespConnection(other.redis_address))
        waiter, subscriber = (stack.enter_context(RespConnection(server.redis_address)) for _ in range(2))
        http = stack.enter_context(contextlib.closing(Client(other.address)))
        watch = stack.enter_context(contextlib.closing(EventStream(other.address)))
        assert redis("CONFIG", "SET", "notify-keyspace-events", "EA") == "OK"
        subscribed(subscribed(subscriber, "SUBSCRIBE", MARK), "PSUBSCRIBE", "__key*")

        def shows_the_waiter() -> bool:
            return b'"empty"' in http.request("GET", "/queues/waiting").body

        waiter.send(encode("BLPOP", "empty", 0))
        until(shows_the_waiter, 20, "the waiter counts")
        redis("RPUSH", "queue", LARGE_JOB)
        with deaf_client(server.redis_address) as worker:
            worker.sendall(encode("BRPOP", "queue", 0))
            until(lambda: redis("EXISTS", "queue") == 0, 20, "the pop is durable")
            check_that_the_store_looks_empty(other, redis, http)
            delete_all_that_a_client_can(redis, http)
            redis("SET", "last", 1)
            assert set(iter(lambda: watch.next().data["key"], "last")) == {"queue"}
            assert {event[-1] for event in messages_until_mark(subscriber, redis)} == {b"queue", b"last"}
            assert redis("PUBSUB", "NUMSUB", MARK) == [MARK, 1]
            assert shows_the_waiter()
        assert redis("BRPOP", "queue", 0) == [b"queue", LARGE_JOB]
