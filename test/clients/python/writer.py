"""Writes through valkey-py, as ../program.ts describes."""
import itertools
import os
import sys
import time

from valkey.cluster import ClusterNode, ValkeyCluster
from valkey.exceptions import ValkeyClusterException, ValkeyError
from valkey.sentinel import Sentinel

name, *addresses = os.environ["GROUP"].split()
nodes = [(host, int(port)) for host, port in (address.split(":") for address in addresses)]
timeouts = {"socket_connect_timeout": 2, "socket_timeout": 5}
if os.environ["MODE"] == "cluster":
    client = ValkeyCluster(startup_nodes=[ClusterNode(*node) for node in nodes], **timeouts)
else:
    client = Sentinel(nodes, **timeouts).master_for(name, db=int(os.environ["DATABASE"]))

for number in itertools.count():
    try:
        client.hsetex(f"{os.environ['PREFIX']}:{number % 16}", str(number), str(number), ex=3600)
        print(number, flush=True)
    except (ValkeyError, ValkeyClusterException) as error:
        print(repr(error), file=sys.stderr)
    time.sleep(0.02)
