/** Runs the real slot migration jobs on a simulated server, and stands in for the core's slot export. */
import { slotsIn } from '../../../src/base/slots.js';
import { HANDOVER_PAUSE } from '../../../src/cluster/gossip/slots/doubtful.js';
import type { MigrationWorld } from '../../../src/cluster/migration/world.js';
import type { Change } from './data.js';
import { wordsOf } from './replication.js';
import { MIGRATION_PORT, type SimServer } from './server.js';
import type { Socket, SocketHandler } from './sockets.js';

export class SimMigration {
  readonly world: MigrationWorld;
  /** A link keeps its number when it becomes a client. */
  readonly #sockets = new Map<number, Socket>();
  readonly #clients = new Set<number>();
  readonly #exports = new Map<number, { readonly slots: readonly number[]; isGated: boolean }>();
  #numbers = 0;
  #isProceedDue = false;
  #running: readonly string[] = [];

  constructor(private readonly server: SimServer) {
    this.world = this.#world();
  }

  isGated(slot: number): boolean {
    return [...this.#exports.values()].some(({ slots, isGated }) => isGated && slots.includes(slot));
  }

  written(change: Change): void {
    for (const [client, { slots }] of this.#exports)
      if ('slot' in change && slots.includes(change.slot)) this.#send(client, change);
  }

  accept(socket: Socket): SocketHandler {
    const client = ++this.#numbers;
    this.#sockets.set(client, socket);
    this.#clients.add(client);
    return this.#handler(client);
  }

  /** A command from our primary or from the AOF. */
  track(argv: readonly string[]): void {
    const { migrations } = this.server;
    if (argv[2] === 'ESTABLISH') migrations.establish(argv, 0);
    else if (argv[2] === 'FINISH') migrations.finish(argv);
    else migrations.primaryCapability(argv.slice(3));
  }

  #handler(number: number): SocketHandler {
    const { server } = this;
    return {
      connected: () => server.migrations.linkEvent(number, 'connected', ''),
      received: (what) => {
        if (!this.#clients.has(number)) server.migrations.linkEvent(number, 'line', what as string);
        else if (typeof what === 'string') this.#command(number, what);
        else server.write(what as Change);
      },
      closed: () => {
        this.#sockets.delete(number);
        if (this.#clients.delete(number)) server.migrations.clientGone(number);
        else server.migrations.linkEvent(number, 'failed', 'closed');
      },
    };
  }

  #command(client: number, text: string): void {
    const { migrations } = this.server;
    const [argv] = wordsOf(text);
    if (argv === undefined) return;
    this.#running = argv;
    const word = argv[2]!.toLowerCase();
    const refusal =
      word === 'establish'
        ? migrations.establish(argv, client)
        : migrations.message(word, client, argv.slice(3));
    if (refusal !== undefined) this.#send(client, refusal === null ? '+OK' : `-ERR ${refusal}`);
  }

  #send(number: number, what: unknown): void {
    const socket = this.#sockets.get(number);
    if (socket !== undefined) this.server.send(socket, what);
  }

  #close(number: number): void {
    const socket = this.#sockets.get(number);
    this.#sockets.delete(number);
    this.#clients.delete(number);
    socket?.close();
  }

  #world(): MigrationWorld {
    const { server } = this;
    const { network, random, settings } = server.simulation;
    const topology = () => server.plane.topology;
    const propagate = (argv: readonly string[]) => {
      if (!server.replication.following && server.isLoaded) server.write({ kind: 'command', argv });
    };
    return {
      ownerOf: (slot) => topology().migration.ownerOf(slot),
      endOfRun: (first, end) => topology().migration.endOfRun(first, end),
      get handover() {
        return topology().migration.handover;
      },
      refusal: () => topology().migration.refusal(),
      targetRefusal: (target, slots) => topology().migration.targetRefusal(target, slots),
      sameShard: (a, b) => topology().migration.sameShard(a, b),
      isCommitted: (offset) => topology().migration.isCommitted(offset),
      myReplicas: () => topology().migration.myReplicas(),
      sendAbort: (peer, name, reason) => topology().migration.sendAbort(peer, name, reason),
      now: () => server.now,
      wallClock: () => server.now,
      randomId: () => random.id(),
      log: (_, text) => server.log(text),
      get myId() {
        return server.id;
      },
      get primary() {
        return topology().isPrimary;
      },
      get loading() {
        return !server.isLoaded;
      },
      find: (id) => {
        const node = topology().commands.find(id);
        return node && { id, nodename: '', host: node.ip, port: MIGRATION_PORT };
      },
      ...{ importingByKey: false, migratingByKey: false, user: null, password: null },
      ...{
        nodeTimeout: settings.nodeTimeout,
        replicationTimeout: 8000,
        logMaxLength: 20,
        maxFailoverBytes: 0,
      },
      pauseTimeout: HANDOVER_PAUSE * settings.manualFailoverTimeout,

      connect: ({ host, port }) => {
        const link = ++this.#numbers;
        this.#sockets.set(link, network.connect(server, host, port, this.#handler(link)));
        return link;
      },
      write: (link, bytes) => this.#send(link, bytes),
      listen: () => {},
      closeLink: (link) => this.#close(link),
      becomeClient: (link) => (this.#clients.add(link) && this.#sockets.has(link) ? link : 0),
      exportSlots: (client, slots, mark) => {
        this.#exports.set(client, { slots, isGated: false });
        for (const [slot, values] of server.lists)
          if (slots.includes(slot)) this.#send(client, { kind: 'set', slot, values });
        server.after(random.between(1, 200), () => {
          this.#send(client, mark);
          server.migrations.snapshotDone(client);
        });
        return '';
      },
      send: (client, bytes) => this.#send(client, bytes),
      awaitDrain: (client) => server.after(0, () => server.migrations.low(client, 0)),
      applied: () => {},
      closeGate: (client) => {
        this.#exports.get(client)!.isGated = true;
      },
      endExport: (client) => this.#exports.delete(client),
      remaining: () => 0,
      closeClient: (client) => this.#close(client),

      bytesReceived: () => 0,
      requestAcks: () => server.replication.offset,
      replicaLinks: () => server.replication.replicas.map(({ nodeId, ...link }) => ({ ...link, id: nodeId })),
      persist: () => () => (server.host.isDiskFull ? 'failed' : 'done'),
      proceedSoon: () => {
        if (this.#isProceedDue) return;
        this.#isProceedDue = true;
        server.after(10, () => {
          this.#isProceedDue = false;
          server.migrations.proceed();
        });
      },
      selectDatabaseZero: () => {},
      markImport: () => {},
      needOf: () => ({ bytes: { no: 0, yes: 0, dictionary: 0 }, tierable: 0 }),
      compression: 'no',
      replicatesSeveralDatabases: () => false,
      importRoom: () => null,
      admitImport: () => {},
      hide: (slots, hidden) => hidden && server.finishSweeps(slots),
      refuseFlushes: (slots) => {
        server.unflushable = slots;
      },
      occupiedSlots: (ranges) => slotsIn(ranges).filter((slot) => server.lists.has(slot)),
      deleteKeys: (slots) => server.sweep(slots),
      finishSweeps: () => server.finishSweeps(),
      propagateCommand: () => propagate(this.#running),
      propagate,
    };
  }
}
