"""The client-side cache of redis-py, which refuses a server that reports a version below 7.4."""
import os
import time

from redis import Redis
from redis.cache import CacheConfig

writer = Redis.from_url(os.environ["REDIS_URL"])
reader = Redis.from_url(os.environ["REDIS_URL"], protocol=3, cache_config=CacheConfig())

for key in (f"price:{i}" for i in range(20)):
    writer.set(key, "old")
    assert reader.get(key) == b"old"
    writer.set(key, "new")
    while reader.get(key) != b"new":
        time.sleep(0.01)
assert reader.get_cache().size > 0
