"""redis-py in both protocols. Its pipeline is a MULTI by default."""
import os

from redis import Redis

users = {f"user:{i}": str(i) for i in range(50)}


def double(pipe):
    value = int(pipe.get("user:2"))
    pipe.multi()
    pipe.set("user:2", 2 * value)


for protocol in (2, 3):
    redis = Redis.from_url(os.environ["REDIS_URL"], protocol=protocol, decode_responses=True)
    pipe = redis.pipeline().mset(users)
    for key in users:
        pipe.incr(key)
    assert pipe.execute() == [True, *range(1, 51)]
    assert set(redis.scan_iter("user:*")) == set(users)
    redis.transaction(double, "user:2")
    assert redis.register_script("return redis.call('GET', KEYS[1])")(["user:2"]) == "6"
    assert redis.pipeline().mset(users).mget(users).delete(*users).execute() == [True, [*users.values()], 50]

    with redis.lock("report"):
        assert not redis.lock("report").acquire(blocking=False)
    with redis.pubsub() as subscriber:
        subscriber.subscribe("news")
        assert subscriber.get_message(timeout=None)["type"] == "subscribe"
        redis.publish("news", "hello")
        assert subscriber.get_message(timeout=None)["data"] == "hello"

    assert {"used_memory", "maxmemory_policy", "keyspace_hits", "evicted_keys"} <= set(redis.info())
    assert redis.info("commandstats")["cmdstat_incrby"]["usec"] >= 0
    assert redis.client_info()["id"] == redis.client_id()
