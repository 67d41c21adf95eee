# See ../clients.ts for what this program does.
import itertools
import os
import sys
import time

from redis.backoff import NoBackoff
from redis.retry import Retry
from redis.sentinel import Sentinel

_, way, key = sys.argv[1:]
name = os.environ["CACHE_MASTER_NAME"]
login = {"password": os.environ["CACHE_PASSWORD"], "decode_responses": True}
at_sentinels = login
if way == "replicas":
    login = {**login, "socket_connect_timeout": 1, "socket_timeout": 5}
    at_sentinels = {**login, "socket_timeout": 1, "retry": Retry(NoBackoff(), 0)}
addresses = [address.split(":") for address in os.environ["CACHE_SENTINELS"].split(",")]
sentinel = Sentinel([(host, int(port)) for host, port in addresses], sentinel_kwargs=at_sentinels, **login)
master = sentinel.master_for(name)
reader = sentinel.slave_for(name) if way == "replicas" else master

for n in itertools.count():
    for kind, step in ("W", lambda: master.rpush(key, n)), ("R", lambda: reader.get(f"seed:{n % 20}")):
        try:
            print(kind, n, step(), flush=True)
        except Exception as error:
            print(kind, n, "-", repr(error), flush=True)
    time.sleep(0.01)
