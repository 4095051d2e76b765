"""With "work", a Celery worker that prints each job's number. Otherwise queues each number on standard input, and prints the outcome."""
import os
import sys

from celery import Celery

name, *addresses = os.environ["GROUP"].split()
app = Celery(broker=";".join(f"sentinel://{address}" for address in addresses))
app.conf.update(
    broker_transport_options={"master_name": name, "sentinel_kwargs": {"socket_timeout": 2}},
    worker_redirect_stdouts=False,
)


@app.task(name="record")
def record(number):
    print(number, flush=True)


if sys.argv[1:] == ["work"]:
    app.worker_main(["--quiet", "worker", "--pool=solo", "--without-gossip", "--without-mingle", "--without-heartbeat"])
else:
    for line in sys.stdin:
        try:
            record.delay(int(line))
            print("OK", flush=True)
        except Exception as error:
            print(repr(error), flush=True)
