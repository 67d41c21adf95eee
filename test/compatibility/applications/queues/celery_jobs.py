"""Celery, with Redis as its broker and as the store of its results."""
import os

from celery import Celery

from jobs import produce, record

app = Celery("celery_jobs", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


@app.task(name="work")
def work(number):
    record(number)


if __name__ == "__main__":
    produce(work.delay)
