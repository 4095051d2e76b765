"""The producer for an RQ worker."""
from redis import Redis
from rq import Queue

import jobs

queue = Queue(connection=Redis.from_url(jobs.URL))
jobs.produce(lambda job: queue.enqueue(jobs.record, job, job_id=job))
