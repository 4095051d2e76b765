/** Implements MigrationWorld (src/cluster/migration/world.ts) for simulated nodes. */
import { slotsIn } from '../../src/base/slots.js';
import { gossipMigration } from '../../src/cluster/gossip/migration.js';
import type { GrantHandover, MigrationWorld, Peer } from '../../src/cluster/migration/world.js';
import type { KeyedData } from './keyed-data.js';
import type { End, Holder } from './network.js';
import { BUS_PORT } from './node.js';
import { type ExportItem, SlotExport } from './slot-export.js';

/** Accepts migration connections on the client port. */
export interface MigrationAcceptor {
  serve(peer: () => End): Holder;
}

/** ms */
const PROCEED_SOON = 10;

interface Client {
  readonly end: End;
  received: number;
}

function words(text: string): string[] {
  return text.split('\r\n').filter((line, i) => i > 0 && i % 2 === 0 && line !== '');
}

function command(argv: readonly string[]): string {
  return `*${argv.length}\r\n${argv.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
}

export function migrationWorld(data: KeyedData): { world: MigrationWorld; acceptor: MigrationAcceptor } {
  const { node, keyspace } = data;
  const { simulation } = node;
  const { network, random, hosts } = simulation;
  const settings = simulation.settings.keys!;
  const bus = node.bus!;
  const clients = new Map<number, Client>();
  /** Outbound links that have not become clients yet. */
  const links = new Map<number, End>();
  let numbers = 0;
  let proceeds = false;

  const newClient = (end: End): number => {
    clients.set(++numbers, { end, received: 0 });
    return numbers;
  };
  const gone = (client: number) => {
    clients.delete(client);
    data.exports.get(client)?.forget();
    data.migrations!.clientGone(client);
  };
  const received = (client: number, what: ExportItem) => {
    const { migrations } = data;
    const known = clients.get(client);
    if (known === undefined) return;
    known.received++;
    if (typeof what !== 'string') {
      data.change(what);
      return;
    }
    // Ignore anything but commands, such as replies from a node that no longer knows the job.
    if (!what.startsWith('*')) return;
    const argv = words(what);
    const word = argv[2]!.toLowerCase();
    if (bus.myself.isReplica && word !== 'establish') return;
    const refusal =
      word === 'establish'
        ? data.runAsCommand(argv, () => migrations!.establish(argv, client))
        : migrations!.message(word, client, argv.slice(3));
    if (refusal !== undefined) network.pass(known.end, refusal === null ? '+OK' : `-ERR ${refusal}`);
  };

  const acceptor: MigrationAcceptor = {
    serve: (peer) => {
      let client = 0;
      return {
        up: () => {},
        received: (what) => {
          if (client === 0) client = newClient(peer());
          received(client, what as ExportItem);
        },
        down: () => gone(client),
      };
    },
  };

  const peerOf = (id: string): Peer | undefined => {
    const found = bus.table.find(id);
    return found && { id, nodename: '', host: found.ip, port: found.tcpPort };
  };

  const connect = ({ host }: Peer): number | string => {
    const target = hosts.get(`${host}:${BUS_PORT}`);
    if (target === undefined) return 'no such host';
    const number = ++numbers;
    /** The link's client ID, once it has become a client. */
    const client = () => [...clients].find(([, { end: of }]) => of === end)?.[0];
    const end: End = network.open(
      node,
      {
        up: () => data.migrations!.linkEvent(number, 'connected', ''),
        received: (what) => {
          const who = client();
          if (who !== undefined) received(who, what as ExportItem);
          else data.migrations!.linkEvent(number, 'line', what as string);
        },
        down: (error) => {
          const who = client();
          links.delete(number);
          if (who !== undefined) gone(who);
          else data.migrations!.linkEvent(number, 'failed', error);
        },
      },
      target,
      (peer) => target.data.serve!(peer),
    );
    links.set(number, end);
    return number;
  };

  const onBus = gossipMigration(bus, {
    settle: () => node.settle(),
    settleSoon: () => simulation.clock.after(0, () => node.turn(() => {})),
  });
  const handover = onBus.handover as GrantHandover;
  const world: MigrationWorld = {
    ...onBus,
    handover: {
      ...handover,
      grant: (slots, target) => {
        handover.grant(slots, target);
        simulation.ledger?.granted(node, slotsIn(slots));
      },
      take: (slots) => {
        handover.take(slots);
        simulation.ledger?.took(node, slotsIn(slots));
      },
    },
    now: () => node.now,
    wallClock: () => node.now,
    randomId: () => random.id(),
    log: (level, text) => {
      simulation.trace?.(node, level, text);
      simulation.onMigrationLog?.(node, text);
    },
    get myId() {
      return bus.myself.id;
    },
    get primary() {
      return bus.myself.isPrimary;
    },
    get loading() {
      return data.loading;
    },
    find: peerOf,
    importingByKey: false,
    migratingByKey: false,
    nodeTimeout: simulation.settings.bus.nodeTimeout ?? 15_000,
    pauseTimeout: settings.pauseTimeout,
    replicationTimeout: settings.replicationTimeout,
    logMaxLength: 20,
    maxFailoverBytes: settings.maxFailoverBytes,
    user: null,
    password: null,

    connect,
    write: (link, bytes) => network.pass(links.get(link)!, bytes),
    listen: () => {},
    closeLink: (link) => {
      const end = links.get(link);
      links.delete(link);
      if (end !== undefined) network.shut(end);
    },
    becomeClient: (link) => {
      const end = links.get(link);
      links.delete(link);
      return end === undefined || end.closed ? 0 : newClient(end);
    },
    exportSlots: (client, slots, mark) => {
      const { end } = clients.get(client)!;
      const job = new SlotExport(node, end, new Set(slots), keyspace, mark, {
        snapshotDone: () => data.migrations!.snapshotDone(client),
        low: (rest) => data.migrations!.low(client, rest),
        opened: () => data.retryWaiting(),
      });
      data.exports.set(client, job);
      return '';
    },
    send: (client, bytes) => {
      const job = data.exports.get(client);
      if (job !== undefined) job.send(bytes);
      else if (clients.has(client)) network.pass(clients.get(client)!.end, bytes);
    },
    awaitDrain: (client, bytes) => data.exports.get(client)?.awaitDrain(bytes),
    applied: (client, place) => data.exports.get(client)?.applied(place),
    closeGate: (client) => data.exports.get(client)?.closeGate(),
    endExport: (client) => {
      const job = data.exports.get(client);
      data.exports.delete(client);
      job?.open();
    },
    remaining: (client) => data.exports.get(client)?.remaining ?? 0,
    closeClient: (client) => {
      const known = clients.get(client);
      clients.delete(client);
      if (known !== undefined) network.shut(known.end);
    },

    bytesReceived: (client) => clients.get(client)?.received ?? 0,
    requestAcks: () => keyspace.offset,
    replicaLinks: () => data.stream.links,
    persist: () => () => 'done',
    proceedSoon: () => {
      if (proceeds) return;
      proceeds = true;
      simulation.clock.after(PROCEED_SOON, () =>
        node.turn((current) => {
          proceeds = false;
          if (current === bus) data.migrations!.proceed();
        }),
      );
    },
    selectDatabaseZero: () => {},
    markImport: () => {},
    needOf: () => ({ bytes: { no: 0, yes: 0, dictionary: 0 }, tierable: 0 }),
    compression: 'no',
    replicatesSeveralDatabases: () => false,
    importRoom: () => null,
    admitImport: () => {},
    hide: (slots, hidden) => data.hide(slots, hidden),
    refuseFlushes: () => {},
    occupiedSlots: (ranges) => slotsIn(ranges).filter((slot) => data.keyspace.count(slot) > 0),
    deleteKeys: (slots) => data.sweep(slots),
    finishSweeps: () => data.finishSweeps(),
    propagateCommand: () => {
      if (bus.myself.isPrimary && !data.loading) data.propagateRunning();
    },
    propagate: (argv) => data.change({ kind: 'command', argv }),
  };
  return { world, acceptor };
}

/** Runs CLUSTER MIGRATESLOTS on a simulated node. */
export function migrate(
  data: KeyedData,
  ranges: readonly (readonly [number, number])[],
  target: string,
): string | null {
  const slots = ranges.flatMap(([first, last]) => [`${first}`, `${last}`]);
  const argv = ['CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', ...slots, 'NODE', target];
  return data.migrations!.migrate(words(command(argv)), 'simulation');
}
