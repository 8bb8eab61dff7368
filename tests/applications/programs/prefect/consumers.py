"""Prefect trims its stream past the groups that look idle. A consumer that has just polled must lose nothing."""

import asyncio
import contextlib
import sys
import time
import uuid
from collections.abc import AsyncIterator
from datetime import timedelta

from prefect.server.utilities.messaging import Message
from prefect_redis.client import get_async_redis_client
from prefect_redis.messaging import Cache, Consumer, Publisher, RedisMessagingConsumerSettings

EVENTS = 50
TOPIC = f"events-{uuid.uuid4().hex}"


@contextlib.asynccontextmanager
async def consuming(group: str) -> AsyncIterator[asyncio.Queue[int]]:
    received: asyncio.Queue[int] = asyncio.Queue()

    async def handle(message: Message) -> None:
        await received.put(int(message.data))

    running = asyncio.create_task(Consumer(TOPIC, name=group, group=group, trim_every=timedelta(0)).run(handle))
    try:
        yield received
    finally:
        running.cancel()
        await asyncio.wait([running])


async def publish(*events: int) -> None:
    async with Publisher(TOPIC, Cache(TOPIC)) as publisher:
        for event in events:
            await publisher.publish_data(str(event).encode(), {})


async def take(received: asyncio.Queue[int], events: set[int]) -> None:
    missing = set(events)
    while missing:
        missing.discard(await received.get())


async def restart_after_a_quiet_time() -> None:
    quiet_seconds = RedisMessagingConsumerSettings().trim_idle_threshold.total_seconds() + 1
    events = set(range(1, EVENTS + 1))
    async with consuming("steady") as steady:
        async with consuming("restarted") as restarted:
            await publish(0)
            assert [await steady.get(), await restarted.get()] == [0, 0]
            await asyncio.sleep(quiet_seconds)  # Only time can make a consumer look idle.
        stopped = time.monotonic()
        await publish(*events)
        await take(steady, events)
        kept = await get_async_redis_client().xlen(TOPIC)
        assert kept >= EVENTS, f"{kept} events are left, {time.monotonic() - stopped:.1f} s after a consumer stopped"
        async with consuming("restarted") as restarted:
            await take(restarted, events)


asyncio.run(restart_after_a_quiet_time())
print("passed", sys.argv[1])
