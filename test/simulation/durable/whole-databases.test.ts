/** The agreement on whole databases in a simulated durable cluster. */
import { expect, test } from 'vitest';
import { type DatabaseLayout, slotOfWholeDatabase } from '../../../src/base/whole-databases.js';
import type { Host } from './host.js';
import { Scenario } from './scenario.js';
import { cluster, commits, restart, SLOT } from './script.js';
import { Simulation } from './simulation.js';

/** Reversing the bits of a slot gives the number of its database. */
const DB = slotOfWholeDatabase(SLOT);
const WHOLE = { count: DB + 1, firstWhole: 1 };
const PLAIN = { count: 1, firstWhole: -1 };

function setLayout(host: Host, layout: DatabaseLayout | undefined): void {
  const { databases: _, ...others } = host.settings;
  host.settings = { ...others, ...(layout && { databases: layout }) };
}

function restartWith(simulation: Simulation, host: Host, layout: DatabaseLayout | undefined): void {
  setLayout(host, layout);
  restart(host);
  simulation.run(10_000);
}

test('a whole database is served while another shard is down, in spite of cluster-require-full-coverage', () => {
  const { simulation, groups, primary } = cluster(3, 1, { databases: WHOLE, requireFullCoverage: true });
  for (const host of groups[2]!) host.crash();
  simulation.until('the failure', () => !primary.server.plane.topology.view.up);
  expect(commits(simulation, primary)).toBe(true);
});

test('an added whole database is served once every node of its shard has it, and moves only to such a shard', () => {
  const simulation = new Simulation(1, { databases: PLAIN });
  const [shard, [other]] = simulation.form(3, 1) as [Host[], Host[]];
  const served = () => shard.map(({ server }) => server.plane.topology.view.servedDatabases);
  restartWith(simulation, shard[1]!, WHOLE);
  expect(served()).toEqual([0, 1]);
  restartWith(simulation, shard[0]!, WHOLE);
  expect(served()).toEqual([WHOLE.count, WHOLE.count]);
  const { migrations } = shard.find(({ stance }) => stance === 'primary')!.server;
  const argv = ['CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', `${SLOT}`, `${SLOT}`, 'NODE', other!.id];
  expect(migrations.migrate(argv, 'test')).toContain(`lacks the whole database ${DB}`);
  simulation.verify();
});

test.each([
  ['disagrees', { ...WHOLE, firstWhole: 2 }, 'disagrees about database 1'],
  ['runs an earlier release', undefined, 'has not run a release that knows first-whole-database'],
])('a node that %s does not start or join', (_, layout, reason) => {
  const { simulation, primary, replica } = cluster(3, 1, { databases: WHOLE });
  restartWith(simulation, replica, layout);
  expect(replica.node.store.isRegistered).toBe(false);
  expect(replica.server.plane.topology.durableStatus.controller?.wait?.reason).toContain(reason);
  restartWith(simulation, replica, WHOLE);
  simulation.verify();

  const stranger = simulation.addHost();
  setLayout(stranger, layout);
  stranger.start();
  simulation.run(100);
  simulation.meet(stranger, primary);
  simulation.run(5000);
  expect([stranger, primary].map(({ node }) => node.store.state.nodes.size)).toEqual([1, 6]);
  expect(stranger.node.meeting.isMerging).toBe(false);
  expect(simulation.lines.join('\n')).toMatch(new RegExp(`Not merging .*${reason}`));
});

test('of two nodes that add different whole databases at once, one is refused', () => {
  const simulation = new Simulation(1, { databases: PLAIN });
  const hosts = simulation
    .form(3, 1)
    .map((shard) => shard[1]!)
    .slice(1);
  for (const [i, host] of hosts.entries()) setLayout(host, { count: 16, firstWhole: 1 + i });
  restart(...hosts);
  simulation.run(10_000);
  expect(hosts.filter(({ node }) => node.store.isRegistered)).toHaveLength(1);
});

test('a node with fewer databases does not become a replica', () => {
  const { simulation, primary } = cluster(3, 0, { databases: WHOLE });
  const small = simulation.addHost();
  setLayout(small, { ...WHOLE, count: 2 });
  small.start();
  simulation.run(100);
  simulation.meet(small, primary);
  simulation.until('the meeting', () => small.node.store.state.nodes.has(primary.id));
  const outcome = small.order((commands) => commands.replicate(primary.id));
  expect(simulation.outcomeOf(outcome)).toContain(`needs cluster-databases ${WHOLE.count}`);
});

test('a node with whole databases does not join gossip', () => {
  const simulation = new Simulation(1, { durable: false });
  const [[old]] = simulation.form(1, 0) as [[Host]];
  const host = simulation.addHost();
  host.settings = { ...host.settings, wantsController: true, databases: WHOLE };
  host.loadMs = 3000;
  host.start();
  for (let i = 0; i < 2; i++) {
    simulation.meet(old, host);
    simulation.run(5000);
  }
  simulation.meet(host, old);
  simulation.run(5000);
  expect([host.server.plane.controller !== null, host.server.plane.topology.view.table.count]).toEqual([
    true,
    1,
  ]);
});

test.each([6, 12])('random faults with seed %i lose nothing in whole databases that move', (seed) => {
  const scenario = new Scenario(seed);
  expect(scenario.simulation.settings.databases).toBeDefined();
  const { acknowledged, moves } = scenario.run();
  expect(acknowledged).toBeGreaterThan(0);
  expect(moves).toBeGreaterThan(0);
});
