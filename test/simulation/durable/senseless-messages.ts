/** A busy cluster in which some messages are changed on their way, so that they are well-formed but make no sense. */

import { decodeFrame } from '../../../src/bus/frames.js';
import { moduleBody } from '../../../src/bus/wire/codec.js';
import { KVASIR_MODULE, KvasirEvent, MessageType } from '../../../src/bus/wire/wire.js';
import type { Envelope } from '../../../src/controller/node/messages.js';
import { lightMessage } from '../../support/bus-messages.js';
import type { Random } from '../random.js';
import type { Host } from './host.js';
import { Simulation } from './simulation.js';

type Tree = Record<string, unknown>;

const ROUNDS = 12;
/** The share of changed messages. Most messages are heartbeats without content. */
const RATE = { empty: 0.03, other: 0.25 };

/** Like encodeFrame(), for any value. */
export function frameOf(value: unknown): Buffer {
  const body = moduleBody(KVASIR_MODULE, KvasirEvent.controller, Buffer.from(JSON.stringify(value)));
  return lightMessage(MessageType.module, body);
}

/** Every object or array in the value, with each of its keys. */
export function placesIn(value: unknown): [parent: Tree, key: string][] {
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, child]): [Tree, string][] => [
    [value as Tree, key],
    ...placesIn(child),
  ]);
}

function otherValue(value: unknown, random: Random, ids: readonly string[]): unknown {
  if (typeof value === 'boolean') return !value;
  if (typeof value === 'number')
    return random.pick([0, value - 1, value + 1, value + 100, Number.MAX_SAFE_INTEGER]);
  if (typeof value === 'string') return value.replace(/[0-9a-f]{40}/, random.pick(ids));
  if (Array.isArray(value))
    return random.pick([[], value.slice(1), [...value, ...value], [...value, random.pick(ids)]]);
  return random.pick([null, random.pick(ids)]);
}

/** Returns the number of changed messages that passed the decoder. @throws if a node does, also at its next start */
export function runSenselessMessages(seed: number): number {
  const simulation = new Simulation(seed);
  const { random } = simulation;
  simulation.form(random.pick([1, 2]), 1);
  const { hosts } = simulation;
  const ids = [random.id(), ...hosts.flatMap((host) => [host.id, simulation.shardOf(host)!.id])];
  let delivered = 0;
  // With such messages the nodes need not agree.
  simulation.turnEnded = () => {};
  simulation.filter = (_, envelope, deliver) => {
    const text = JSON.stringify(envelope);
    if (!random.chance(/"entries":\[\]|"heartbeat"|"appended"/.test(text) ? RATE.empty : RATE.other))
      return 'pass';
    const changed = JSON.parse(text) as Envelope;
    const places = placesIn(random.chance(0.9) ? changed.message : changed);
    for (const [parent, key] of random.sample(places, Math.min(places.length, 1 + random.below(2))))
      parent[key] = otherValue(parent[key], random, ids);
    const decoded = decodeFrame(frameOf(changed));
    if (decoded === null || JSON.stringify(changed) === text) return 'pass';
    delivered++;
    Object.assign(envelope, decoded);
    deliver();
    return 'taken';
  };
  const restart = (host: Host) => {
    host.crash();
    host.start();
  };
  const events: ((host: Host, other: Host) => unknown)[] = [
    restart,
    (host) => {
      host.crash();
      host.directory.controller = null;
      host.start();
    },
    (host) =>
      host.order((commands) =>
        commands.failover(random.pick(['default', 'force', 'takeover']), 'test', false),
      ),
    (host, { id }) => host.order((commands) => commands.replicate(id)),
    ({ server }, { id }) =>
      server.deliver(() =>
        server.migrations.migrate(`CLUSTER MIGRATESLOTS SLOTSRANGE 1 1 NODE ${id}`.split(' '), 'test'),
      ),
    (host) => {
      const guest = simulation.addHost();
      guest.start();
      simulation.run(60);
      simulation.meet(guest, host);
    },
    (host) => {
      simulation.separate([host]);
      host.order((commands) => commands.failover('takeover', 'test', false));
      simulation.run(2500);
      simulation.network.heal();
    },
  ];
  for (let round = 0; round < ROUNDS; round++) {
    random.pick(events)(random.pick(hosts), random.pick(hosts));
    simulation.run(600);
    for (const { server } of hosts) server.plane.topology.nodesConfBytes(null);
  }
  for (const host of hosts) restart(host);
  simulation.run(500);
  return delivered;
}
