"""Adds numbers to a set through redis-py's Sentinel mode, and prints each one that is acknowledged."""
import itertools
import sys
import time

from redis.exceptions import RedisError
from redis.sentinel import Sentinel

name, *ports = sys.argv[1:]
sentinel = Sentinel([("127.0.0.1", int(port)) for port in ports], socket_timeout=2)
primary = sentinel.master_for(name, socket_timeout=2)
for number in itertools.count():
    try:
        primary.sadd("redis-py", number)
        print(number, flush=True)
    except RedisError as error:
        print(error, file=sys.stderr)
    time.sleep(0.02)
