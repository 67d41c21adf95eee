import os
import sys
import time

from redis.cluster import RedisCluster

client = RedisCluster(host="127.0.0.1", port=int(sys.argv[1]))
count = 0
while not os.path.exists(sys.argv[2]):
    assert client.incr(f"python:{count % 50}") == count // 50 + 1
    count += 1
    if count == 50:
        print("counting", flush=True)
    time.sleep(0.002)
print(count)
