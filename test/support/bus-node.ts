/** A cluster node that holds no data: the cluster bus core on real sockets, without a data plane. */

import { connect, createServer, type Server, type Socket } from 'node:net';
import { NOTHING_ANNOUNCED } from '../../src/base/announced.js';
import { Framer } from '../../src/bus/wire/framer.js';
import { ClusterBus } from '../../src/cluster/gossip/core.js';
import { type BusSettings, type BusWorld, DEFAULT_SETTINGS } from '../../src/cluster/gossip/world.js';
import type { Link } from '../../src/cluster/view/node.js';

export interface BusNode {
  readonly bus: ClusterBus;
  readonly log: string[];
  /** Messages that other nodes published. */
  readonly published: string[];
  /** The instructions that the bus gave to the data plane. */
  readonly done: string[];
  /** The simulated replication offset. */
  offset: number;
  /** Runs an operation on the bus, then processes the operation's effects. */
  order<T>(run: (bus: ClusterBus) => T): T;
  stop(): Promise<void>;
}

/** ports: the client port, which is only announced, and the bus port. */
export async function startBusNode(
  ports: { client: number; bus: number },
  settings: Partial<BusSettings> = {},
): Promise<BusNode> {
  const log: string[] = [];
  const published: string[] = [];
  const done: string[] = [];
  const sockets = new Set<Socket>();
  const node = { log, published, done, offset: 0 };
  // Packets are queued here and written after bus.settle(), which finishes the work of an event.
  const outgoing: [Socket, Buffer][] = [];
  const settle = () => {
    bus.settle();
    for (const [socket, bytes] of outgoing.splice(0)) socket.write(bytes);
  };
  let settling = false;
  const settleSoon = () => {
    if (settling) return;
    settling = true;
    setImmediate(() => {
      settling = false;
      settle();
    });
  };
  const serve = (link: Link, socket: Socket) => {
    const framer = new Framer();
    sockets.add(socket);
    socket.setNoDelay(true);
    link.handle = socket;
    socket.on('data', (chunk) => {
      const sound = framer.push(chunk, (bytes) => {
        bus.received(link, bytes);
        return !link.closed;
      });
      if (!sound) bus.invalidFrame(link);
      settleSoon();
    });
    socket.on('close', () => {
      sockets.delete(socket);
      bus.linkDown(link);
      settleSoon();
    });
  };
  const world: BusWorld = {
    now: () => Date.now(),
    wallOffset: () => 0,
    random: (below) => Math.floor(Math.random() * below),
    verbosity: 'verbose',
    log: (_level, text) => log.push(text),
    allocate: (bytes) => Buffer.allocUnsafe(bytes),
    connect: (link, host, port) => {
      const socket = connect(port, host);
      socket.on('connect', () => {
        bus.linkUp(link);
        settleSoon();
      });
      socket.on('error', (error) => bus.linkFailed(link, error.message));
      serve(link, socket);
    },
    send: (link, bytes) => outgoing.push([link.handle as Socket, bytes]),
    sendPublished: (link, bytes) => world.send(link, bytes),
    backlog: () => null,
    isPathBroken: () => false,
    close: (link) => (link.handle as Socket).destroy(),
    buffered: (link) => (link.handle as Socket).writableLength,
    offset: () => node.offset,
    dataAge: () => 0,
    diverged: () => false,
    dataIncomplete: () => false,
    replicates: () => true,
    hasSynced: () => true,
    writesAof: () => false,
    keysInSlot: () => 0,
    slotsWithKeys: () => [],
    hasKeys: () => false,
    saveNodes: () => {},
    slotsChanged: () => {},
    stateChanged: (up) => done.push(up ? 'up' : 'down'),
    replicate: (primary) => done.push(`replicate ${primary.id}`),
    becomePrimary: () => done.push('primary'),
    flush: () => {},
    deleteKeys: () => {},
    pauseWrites: () => done.push('pause'),
    resumeWrites: () => done.push('resume'),
    setWriteLease: () => {},
    resolve: () => {},
    publish: (bytes, channelAt, messageAt, end) =>
      published.push(`${bytes.subarray(channelAt, messageAt)} ${bytes.subarray(messageAt, end)}`),
    moduleMessage: () => {},
  };
  const bus = new ClusterBus(
    world,
    {
      ...DEFAULT_SETTINGS,
      tcpPort: ports.client,
      busPort: ports.bus,
      announced: NOTHING_ANNOUNCED,
      ...settings,
    },
    null,
  );
  const server: Server = createServer((socket) => {
    socket.on('error', () => {});
    serve(bus.accepted(socket.remoteAddress ?? '', socket.localAddress ?? '', socket), socket);
  });
  await new Promise<void>((resolve) => server.listen(ports.bus, '127.0.0.1', resolve));
  const timer = setInterval(() => {
    bus.tick();
    settle();
  }, 100);
  settle();
  return Object.assign(node, {
    bus,
    order<T>(run: (bus: ClusterBus) => T): T {
      const result = run(bus);
      settle();
      return result;
    },
    async stop() {
      clearInterval(timer);
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  });
}
