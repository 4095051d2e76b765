"""Adds numbers to a set through redis-py's Sentinel mode, and prints each one that is acknowledged."""
import itertools
import os
import sys
import time

from redis.exceptions import RedisError
from redis.sentinel import Sentinel

name, *addresses = os.environ["GROUP"].split()
sentinel = Sentinel([address.split(":") for address in addresses], socket_timeout=2)
primary = sentinel.master_for(name, socket_timeout=2)
for number in itertools.count():
    try:
        primary.sadd("redis-py", number)
        print(number, flush=True)
    except RedisError as error:
        print(error, file=sys.stderr)
    time.sleep(0.02)
