"""channels_redis. Each layer stands for a process, and has a key of its own."""
import asyncio
import os

from channels_redis.core import RedisChannelLayer
from redis import Redis

URL = os.environ["REDIS_URL"]


async def main():
    layers = [RedisChannelLayer(hosts=[URL]) for _ in range(8)]
    channels = [await layer.new_channel() for layer in layers]
    for layer, channel in zip(layers, channels):
        await layer.group_add("room", channel)
    await layers[0].group_send("room", {"type": "hello"})
    for layer, channel in zip(layers, channels):
        assert await layer.receive(channel) == {"type": "hello"}
        await layer.send(channel, {"type": "unread"})
        await layer.close_pools()
    await layers[0].flush()
    assert Redis.from_url(URL).keys("asgi*") == []


asyncio.run(main())
