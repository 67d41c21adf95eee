"""The cache of Django, with its own back end and with that of django-redis."""
import os

from django.conf import settings
from django.core.cache import caches

URL = os.environ["REDIS_URL"]
settings.configure(CACHES={
    "default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": URL},
    "django-redis": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": URL},
})
users = {f"user:{i}": i for i in range(50)}

for cache in caches.all():
    cache.set_many(users, 600)
    assert cache.get_many(users) == users
    assert not cache.add("user:1", 0)
    assert cache.incr("user:1", 5) == 6
    assert cache.touch("user:2", 60)
    assert cache.get_or_set("page", "text") == "text"
    cache.delete_many(users)
    assert cache.get_many(users) == {}
    cache.set_many(users)
    cache.clear()
    assert cache.get_many(users) == {}

cache = caches["django-redis"]
cache.set_many(users, 600)
assert 0 < cache.ttl("user:1") <= 600
assert sorted(cache.keys("user:*")) == sorted(users)
assert cache.delete_pattern("user:*") == len(users)
assert cache.get_many(users) == {}
with cache.lock("report"):
    assert not cache.lock("report").acquire(blocking=False)
