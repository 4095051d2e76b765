/** The rules of groups (docs/internals/group.md) in the simulator, and a few random runs. */
import { expect, test } from 'vitest';
import type { Newcomer } from '../../../src/group/newcomer.js';
import { emptyDirectory } from './data.js';
import { addNode, GroupScenario, listPeers, planeOf, seed } from './group-scenario.js';
import type { Host } from './host.js';
import { SLOTS_IN_USE } from './ledger.js';
import { Simulation } from './simulation.js';

const SLOT = SLOTS_IN_USE[0]!;

function three(randomSeed = 1) {
  const simulation = new Simulation(randomSeed);
  const hosts = [addNode(simulation), addNode(simulation), addNode(simulation)] as const;
  listPeers(simulation);
  const primary = () => hosts.find(({ process }) => process?.serves(SLOT))!;
  return { simulation, hosts, primary };
}

const obstacleOf = (host: Host) => (planeOf(host).phase as Newcomer).obstacle;

test('empty nodes wait for the peer that has data, and take them', () => {
  const { simulation, hosts, primary } = three();
  seed(hosts[2], [7]);
  for (const host of hosts.slice(0, 2)) host.start();
  simulation.run(10_000);
  expect(obstacleOf(hosts[0]).reason).toContain(`waiting for ${hosts[2].ip}`);
  hosts[2].start();
  simulation.verify();
  expect(primary().server.lists.get(SLOT)).toEqual([7]);
});

test('different data form no group', () => {
  const { simulation, hosts } = three();
  seed(hosts[0], [1]);
  seed(hosts[1], [2]);
  for (const host of hosts) host.start();
  simulation.run(5000);
  for (const host of hosts)
    expect(obstacleOf(host)).toMatchObject({
      isError: true,
      reason: expect.stringMatching(/different data/),
    });
});

test('a backer keeps its word while the claimant is silent, although a better founder appears', () => {
  const { simulation, hosts } = three();
  for (const host of hosts) host.start();
  const backerOf = () => hosts.find((host) => (planeOf(host).phase as Newcomer).backs);
  simulation.until('a backer', backerOf);
  const backer = backerOf()!;
  const { backs } = planeOf(backer).phase as Newcomer;
  const claimant = hosts.find((host) => (planeOf(host).phase as Newcomer).claims === backs)!;
  claimant.server.freeze();
  backer.settings = { ...backer.settings, replicaPriority: 0 };
  claimant.settings = { ...claimant.settings, replicaPriority: 9 };
  simulation.run(5000);
  expect(planeOf(backer).phase).toMatchObject({ backs, claims: '' });
  claimant.server.thaw();
  simulation.verify();
});

test('the first write waits until it would survive the founder', () => {
  const { simulation, hosts, primary } = three();
  for (const host of hosts) host.start();
  simulation.until('the founder', primary);
  const founder = primary();
  const reply = simulation.ledger.send(founder, SLOT, 'append');
  simulation.until('the reply', () => reply.answered);
  founder.crash();
  simulation.until('the failover', primary);
  simulation.ledger.verify();
});

test('two emptied nodes neither found a second group nor outvote the member', () => {
  const { simulation, hosts, primary } = three();
  for (const host of hosts) host.start();
  simulation.untilSettled();
  for (const host of hosts.filter((one) => one !== primary())) {
    host.crash();
    host.directory = emptyDirectory();
  }
  const emptied = hosts.filter(({ process }) => process === null);
  for (const host of emptied) host.start();
  simulation.run(10_000);
  for (const host of emptied) expect(obstacleOf(host).reason).toMatch(/waiting to be admitted/);
});

test('a delayed request does not admit a removed node again', () => {
  const { simulation, hosts, primary } = three();
  for (const host of hosts) host.start();
  simulation.untilSettled();
  const removed = hosts.find((host) => host !== primary())!;
  const { id, process, description, shard } = removed.node.store.myself!;
  const { node, server } = primary();
  server.deliver(() =>
    node.commands.add(
      () => ({ type: 'forget', node: id }),
      () => {},
    ),
  );
  simulation.until('the removal', () => !node.store.state.nodes.has(id));
  server.deliver(() => node.session.ask({ type: 'admit', id, process, description, shard }));
  simulation.run(2000);
  expect(node.store.state.nodes.has(id)).toBe(false);
});

test.each([1, 2, 3, 4])('random run %i', (number) => {
  expect(new GroupScenario(number).run().acknowledged).toBeGreaterThan(0);
});
