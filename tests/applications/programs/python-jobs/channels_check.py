"""Two instances of the channel layer of Django Channels that the argument names, as two processes have them."""

import asyncio
import sys

from channels_redis.core import RedisChannelLayer
from channels_redis.pubsub import RedisPubSubChannelLayer
from common import NAME, SECONDS, URL, WORKER_URL


def message(number):
    return {"type": "news", "number": number, "bytes": b"\0\xff\r\n"}


async def await_subscriptions(sender, receiver, channel, group):
    """The pub/sub layer does not wait for the answer to SUBSCRIBE. So this sends probes until one arrives."""
    first = asyncio.ensure_future(receiver.receive(channel))
    while not first.done():
        await sender.group_send(group, {"type": "probe"})
        await asyncio.wait([first], timeout=0.2)
    await sender.group_send(group, {"type": "end"})
    while (await receiver.receive(channel))["type"] != "end":
        pass


async def check(kind):
    # redis-py's default timeout is as long as the layer's BZPOPMIN waits.
    sender, receiver = (kind([{"address": url, "socket_timeout": SECONDS}], prefix=NAME) for url in (URL, WORKER_URL))
    ana, rui = await receiver.new_channel(), await receiver.new_channel()
    for channel, group in ((ana, "ana"), (rui, "rui")):
        await receiver.group_add("room", channel)
        await receiver.group_add(group, channel)
        await await_subscriptions(sender, receiver, channel, group)

    for number in range(20):
        await sender.group_send("room", message(number))
    for channel in (ana, rui):
        assert [await receiver.receive(channel) for _ in range(20)] == [message(number) for number in range(20)]

    await receiver.group_discard("room", rui)
    await sender.group_send("room", message(20))
    await sender.send(rui, message(21))
    assert (await receiver.receive(ana), await receiver.receive(rui)) == (message(20), message(21))
    await sender.flush()
    await receiver.flush()


LAYERS = {"core": RedisChannelLayer, "pubsub": RedisPubSubChannelLayer}
asyncio.run(asyncio.wait_for(check(LAYERS[sys.argv[1]]), SECONDS))
print("passed", sys.argv[1])
