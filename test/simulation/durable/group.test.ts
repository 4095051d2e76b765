/** The rules of groups (docs/internals/group.md) in the simulator, and a few random runs. */
import { expect, test } from 'vitest';
import { encodeFrame } from '../../../src/bus/frames.js';
import type { Newcomer } from '../../../src/group/newcomer.js';
import { emptyDirectory } from './data.js';
import { addNode, GroupScenario, listPeers, planeOf, seed } from './group-scenario.js';
import type { Host } from './host.js';
import { SLOTS_IN_USE } from './ledger.js';
import { restart, stepUntil } from './script.js';
import { BUS_PORT } from './server.js';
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

test('a node that has joined with a copy keeps it when it is promoted before its first sync', () => {
  const { simulation, hosts, primary } = three();
  for (const host of hosts) seed(host, [7]);
  for (const host of hosts) host.start();
  simulation.until('the founder', primary);
  const founder = primary();
  const joined = hosts.find((host) => host !== founder)!;
  stepUntil(simulation, 'the admission', () => joined.stance === 'replica');
  expect(joined.server.replication.fullSyncs).toBe(0);
  for (const host of hosts) if (host !== joined) host.crash();
  joined.server.deliver(() => joined.node.operations.takeOver(() => {}));
  simulation.until('the takeover', () => joined.stance === 'primary');
  expect(joined.server.lists.get(SLOT)).toEqual([7]);
});

test('a node that is still loading does not pass for an empty one', () => {
  const { simulation, hosts, primary } = three();
  seed(hosts[2], [7]);
  hosts[2].loadMs = 1_000_000;
  for (const host of hosts) host.start();
  simulation.run(5000);
  expect([hosts[2].server.isLoaded, primary()]).toEqual([false, undefined]);
  expect(obstacleOf(hosts[0]).reason).toContain(`waiting for ${hosts[2].ip}`);
});

test('a member that waits for its start entry feeds no replica', () => {
  const { simulation, hosts, primary } = three();
  for (const host of hosts) host.start();
  simulation.untilSettled();
  const restarted = primary();
  simulation.separate([restarted]);
  restart(restarted);
  simulation.until('the load', () => restarted.server.isLoaded);
  expect([restarted.server.refusesSyncs, planeOf(restarted).member!.isServing]).toEqual([true, false]);
});

test('a member ignores a cluster that asks to be absorbed', () => {
  const { simulation, hosts, primary } = three();
  for (const host of hosts) host.start();
  simulation.untilSettled();
  const other = new Simulation(2).form(1, 0)[0]![0]!;
  const { server, node } = primary();
  const { image } = other.node.store.state;
  const successor = { id: node.store.id, ip: server.ip, busPort: BUS_PORT };
  const request = other.node.peers.envelope('', {
    type: 'join',
    image: { ...image, header: { ...image.header, successor } },
  });
  const link = server.plane.accepted('10.9.9.9', server.ip, { send: () => {}, close: () => {} });
  server.deliver(() => server.plane.received(link, encodeFrame(request)));
  simulation.run(200);
  expect(node.store.state.nodes.size).toBe(3);
});

test.each([
  ['a port each', 2, (i: number) => 7000 + i],
  ['one port', 3, () => 0],
])('a node that is down is not replaced by others that announce its name with %s', (_, count, portOf) => {
  const simulation = new Simulation(1);
  const hosts = Array.from({ length: count }, () => addNode(simulation));
  listPeers(simulation);
  for (const [i, host] of hosts.entries()) {
    const announced = { ...host.settings.announced, hostname: 'nat.example', clientPort: portOf(i) };
    host.settings = { ...host.settings, announced };
    host.start();
  }
  simulation.untilSettled();
  const primary = hosts.find(({ process }) => process?.serves(SLOT))!;
  hosts.find((host) => host !== primary)!.crash();
  const { store } = primary.node;
  simulation.until('a smaller in-sync set', () => store.myShard!.inSync.length < count);
  simulation.run(1000);
  expect(store.state.nodes.size).toBe(count);
});

test.each([1, 2, 3, 4])('random run %i', (number) => {
  expect(new GroupScenario(number).run().acknowledged).toBeGreaterThan(0);
});

test('an election without a complete copy does not wait for a node that was replaced', () => {
  const simulation = new Simulation(1);
  const hosts = [false, false, true].map((isWitness) => addNode(simulation, isWitness, 'none'));
  listPeers(simulation);
  for (const host of hosts) host.start();
  simulation.untilSettled();
  const primary = hosts.find(({ process }) => process?.serves(SLOT))!;
  const replica = hosts.slice(0, 2).find((host) => host !== primary)!;
  const formerId = replica.id;
  replica.crash();
  simulation.until('its removal from the set', () => simulation.shardOf(primary)!.inSync.length === 1);
  simulation.run(100);
  restart(primary);
  simulation.until('a term without a primary', () => !simulation.state!.shardOf(formerId)!.led);
  replica.directory = emptyDirectory();
  replica.start();
  simulation.untilSettled();
  expect(simulation.state!.nodes.has(formerId)).toBe(false);
});

test("a witness's lost host is found before the node timeout", () => {
  const simulation = new Simulation(1, { nodeTimeout: 15_000 });
  const hosts = [false, false, true].map((isWitness) => addNode(simulation, isWitness));
  listPeers(simulation);
  for (const host of hosts) host.start();
  simulation.run(10_000);
  const { id } = hosts[2]!;
  const health = () => hosts[0]!.node.store.state.nodes.get(id)!.health;
  expect(health()).toBe('up');
  hosts[2]!.losePower();
  simulation.run(4000);
  expect(health()).toBe('gone');
});
