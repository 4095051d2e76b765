"""What the programs in Python have in common. tenant.ts describes their input and output."""
import os
import sys

URL = os.environ["URL"]


def record(job):
    with open(os.environ["DONE"], "a") as done:
        done.write(f"{job}\n")


def produce(add):
    for line in sys.stdin:
        try:
            add(line.strip())
            print("OK", flush=True)
        except Exception as error:
            print(repr(error), flush=True)
