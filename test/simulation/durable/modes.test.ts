/** Switching between gossip and the controller while nodes are away. */
import { expect, test } from 'vitest';
import { decodeSaved } from '../../../src/controller/file-format.js';
import type { Host } from './host.js';
import { asks, cluster, depose, hold, migrate, SLOT } from './script.js';
import { Simulation } from './simulation.js';

const runsGossip = ({ server }: Host) => server.plane.controller === null;

test('the log does not end before the target of a migration has heard of its completion', () => {
  const { simulation, groups, primary: source } = cluster(4, 0);
  const target = groups[1]![0]!;
  depose(simulation, source, target);
  const completion = hold(simulation, (envelope) => asks(envelope, 'complete-move'));
  migrate(source, target);
  completion.arrival();
  for (const host of simulation.hosts) host.configure({ wantsController: false });
  simulation.run(200);
  target.crash();
  completion.release();
  simulation.run(3000);
  expect(runsGossip(source)).toBe(false);
  target.start();
  simulation.until('gossip', () => simulation.hosts.every(runsGossip) && target.server.serves(SLOT));
  expect(target.server.lists.get(SLOT)).toHaveLength(1);
});

test('with the mode off, a node syncs the entries that it applies, because the log may end', () => {
  const { simulation, primary, replica } = cluster(1, 1);
  replica.configure({ wantsController: false });
  simulation.run(2000);
  simulation.outcomeOf(primary.order((commands) => commands.delSlots([0])));
  simulation.run(100);
  const { controller, controllerSynced } = replica.directory;
  const { image } = decodeSaved(Buffer.concat(controller!.slice(0, controllerSynced)))!.saved;
  expect(image.index).toBe(simulation.state!.index);
});

test('the log does not end before a node that is up has applied all of it', () => {
  const { simulation, primary, replica } = cluster(1, 1);
  replica.configure({ wantsController: false });
  simulation.run(2000);
  const updates = hold(simulation, ({ message }, to) => to === replica && message.type === 'update');
  primary.configure({ wantsController: false });
  simulation.run(300);
  expect(runsGossip(primary)).toBe(false);
  updates.release();
  simulation.until('gossip', () => simulation.hosts.every(runsGossip));
});

test('no node promises to follow the controller while another one stalls', () => {
  const simulation = new Simulation(1, { durable: false, nodeTimeout: 15_000 });
  const hosts = simulation.form(3, 0).flat();
  const [, other, stalled] = hosts.sort((a, b) => (a.id < b.id ? -1 : 1)) as [Host, Host, Host];
  simulation.run(20_000);
  stalled.configure({ wantsController: true });
  simulation.until('the news', () =>
    hosts.every(({ server }) => server.plane.topology.commands.find(stalled.id)!.wantsController),
  );
  stalled.server.freeze();
  for (const host of hosts.slice(0, 2)) host.configure({ wantsController: true });
  for (let waited = 0; waited < 4000; waited += 50) {
    simulation.run(50);
    expect(other.server.plane.topology.nodesConfBytes(null).toString()).not.toContain('promised');
  }
  stalled.server.thaw();
  simulation.untilSettled();
});

test('a removed node stays out when the others return to gossip', () => {
  const { simulation, primary, replica } = cluster(3, 1);
  simulation.outcomeOf(primary.order((commands) => commands.forget(replica.id, 'test')));
  const others = simulation.hosts.filter((host) => host !== replica);
  for (const host of others) host.configure({ wantsController: false });
  simulation.until('gossip', () => others.every(runsGossip));
  simulation.run(3000);
  expect([runsGossip(replica), replica.stance]).toEqual([false, 'apart']);
});

test('all nodes can be reset at once', () => {
  const simulation = new Simulation(1, {});
  const hosts = simulation.form(5, 0).flat();
  const outcomes = hosts.map((host) => host.order((commands) => commands.reset(true, 'test')));
  expect(outcomes.map((outcome) => simulation.outcomeOf(outcome))).toEqual(hosts.map(() => null));
  expect(hosts.map(({ node }) => node.store.state.nodes.size)).toEqual(hosts.map(() => 1));
});

test('a node that was forgotten while it was down does not continue with gossip', () => {
  const { simulation, primary, replica } = cluster(3, 1);
  replica.crash();
  simulation.outcomeOf(primary.order((commands) => commands.forget(replica.id, 'test')));
  const others = simulation.hosts.filter((host) => host !== replica);
  for (const host of others) host.configure({ wantsController: false });
  simulation.until('gossip', () => others.every(runsGossip));
  replica.start();
  simulation.run(5000);
  expect([runsGossip(replica), replica.stance]).toEqual([false, 'waiting']);
});
