"""The application of a Celery worker, and its producer."""
from celery import Celery

import jobs

app = Celery(broker=jobs.URL, backend=jobs.URL)
app.conf.task_acks_late = True
app.conf.broker_transport_options = {'retry_on_timeout': True}
app.conf.worker_enable_remote_control = False
record = app.task(name="record")(jobs.record)

if __name__ == "__main__":
    jobs.produce(record.delay)
