"""RQ. Its worker needs no program, because a job names its function."""
import os

from redis import Redis
from rq import Queue

from jobs import produce, record

queue = Queue(connection=Redis.from_url(os.environ["REDIS_URL"]))
produce(lambda number: queue.enqueue(record, number))
