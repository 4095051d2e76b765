/** Building blocks of the scripted scenarios. */
import { expect } from 'vitest';
import type { Envelope } from '../../../src/controller/node/messages.js';
import type { Host } from './host.js';
import { type SimSettings, Simulation } from './simulation.js';

/** A slot of the first shard. */
export const SLOT = 100;

export function cluster(shards: number, replicas: number, settings: Partial<SimSettings> = {}) {
  const simulation = new Simulation(1, settings);
  const groups = simulation.form(shards, replicas);
  const append = (host: Host) => {
    const reply = simulation.ledger.send(host, SLOT, 'append');
    simulation.until('the reply', () => reply.answered);
  };
  append(groups[0]![0]!);
  return { simulation, groups, append, primary: groups[0]![0]!, replica: groups[0]![1]! };
}

export const asks = (envelope: Envelope, type: string) =>
  envelope.message.type === 'request' && envelope.message.change.type === type;

export function migrate(source: Host, target: Host): void {
  const argv = ['CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', `${SLOT}`, `${SLOT}`, 'NODE', target.id];
  source.server.deliver(() => expect(source.server.migrations.migrate(argv, 'test')).toBeNull());
}

/** Moves the leadership away, so that the host's requests cross the network. */
export function depose(simulation: Simulation, ...hosts: Host[]): void {
  // Otherwise a replica would give it back to its primary.
  for (const host of simulation.hosts)
    if (host.process !== null) host.node.peers.cutOffAt = simulation.clock.now;
  while (hosts.includes(simulation.leader!)) {
    const leader = simulation.leader!;
    const to = simulation.hosts.find(
      (host) => !hosts.includes(host) && simulation.state!.voters.includes(host.node.store.raft.key),
    )!;
    leader.server.deliver(() => leader.node.store.raft.transferTo(to.node.store.raft.key));
    simulation.run(200);
    simulation.untilSettled();
  }
}

/** Keeps the matching messages from their receivers. release() lets later ones pass, and delivers the kept ones. */
export function hold(simulation: Simulation, matches: (envelope: Envelope, to: Host) => boolean) {
  const held: (() => void)[] = [];
  simulation.filter = (to, envelope, deliver) =>
    matches(envelope, to) && held.push(deliver) ? 'taken' : 'pass';
  return {
    arrival: () => simulation.until('a message to hold', () => held.length > 0),
    release: () => {
      simulation.filter = null;
      for (const deliver of held.splice(0)) deliver();
    },
  };
}

export function failOver(host: Host, how: 'default' | 'force' | 'takeover') {
  return host.order((commands) => commands.failover(how, 'test', false));
}

export function restart(...hosts: Host[]): void {
  for (const host of hosts) host.crash();
  for (const host of hosts) host.start();
}

/** Whether an append to SLOT is answered within `ms`. */
export function commits(simulation: Simulation, host: Host, ms = 1000): boolean {
  const reply = simulation.ledger.send(host, SLOT, 'append');
  simulation.run(ms);
  return reply.answered;
}

/** Adds a node that has met `other`. */
export function join(simulation: Simulation, other: Host): Host {
  const host = simulation.addHost();
  host.start();
  simulation.until('the start', () => host.server.isLoaded);
  simulation.meet(host, other);
  simulation.until('the meeting', () => host.node.store.state.nodes.has(other.id));
  return host;
}

/** Like Simulation.until(), in steps short enough to stop between two messages. */
export function stepUntil(simulation: Simulation, goal: string, holds: () => boolean): void {
  const deadline = simulation.clock.now + 10_000;
  while (!holds()) {
    if (simulation.clock.now > deadline) throw new Error(`timed out waiting for ${goal}`);
    simulation.run(0.05);
  }
}

/** Crashes the nodes after their AOFs have ceased to be synced, and reboots their hosts. The files happen to keep every write. */
export function rebootUnsynced(...hosts: Host[]): void {
  for (const host of hosts) {
    host.persistence = 'everysec';
    host.server.deliver(() => host.server.shard.configured(['appendfsync']));
    host.crash();
    host.boot += '1';
  }
}

export function stop(simulation: Simulation, ...hosts: Host[]): void {
  for (const host of hosts) {
    host.stop();
    simulation.until('the stop', () => host.process === null);
  }
}
