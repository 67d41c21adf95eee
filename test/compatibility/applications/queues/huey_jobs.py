"""Huey."""
import os

from huey import RedisHuey

from jobs import produce, record

huey = RedisHuey(url=os.environ["REDIS_URL"])
work = huey.task()(record)

if __name__ == "__main__":
    produce(work)
