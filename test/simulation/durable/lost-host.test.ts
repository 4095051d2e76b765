/** A lost host is told from a busy process, with the default timeouts. */
import { describe, expect, test } from 'vitest';
import { SLOTS_IN_USE } from './ledger.js';
import { cluster, commits, depose, SLOT } from './script.js';
import { longestOutage } from './service.js';
import { runSingleFault, SINGLE_FAULTS, steadyShard } from './single-fault.js';

describe.each(['group', 'cluster'] as const)('a %s', (kind) => {
  test.each(Object.keys(SINGLE_FAULTS))('serves again within the bound when %s', (name) => {
    expect(() => runSingleFault(kind, 1, name)).not.toThrow();
  });

  test('replaces a lost primary that did not lead the controller', () => {
    const { simulation, primary } = steadyShard(kind);
    depose(simulation, primary);
    primary.losePower();
    expect(longestOutage(simulation, SLOT, 3500)).toBeLessThan(3000);
  });

  test('finds a replica lost that writes have put out of sync first', () => {
    const { simulation, primary, replicas } = steadyShard(kind);
    const [lost] = replicas;
    lost.losePower();
    longestOutage(simulation, SLOT, 1500);
    expect(simulation.shardOf(primary)!.inSync).not.toContain(lost.id);
    longestOutage(simulation, SLOT, 2000);
    expect(primary.node.store.state.nodes.get(lost.id)!.health).toBe('gone');
  });

  test('keeps a primary that is busy for 10 s, and probes it only a few times', () => {
    const { simulation, primary } = steadyShard(kind);
    const { term } = simulation.shardOf(primary)!;
    simulation.network.attempts = 0;
    primary.server.freeze();
    simulation.run(10_000);
    expect(simulation.network.attempts).toBeLessThan(10);
    const reply = simulation.ledger.send(primary, SLOT, 'read');
    primary.server.thaw();
    simulation.run(50);
    expect(reply.answered).toBe(true);
    simulation.verify();
    expect(simulation.shardOf(primary)!.term).toBe(term);
  });

  test('keeps its primary under 2 % packet loss', () => {
    const { simulation, primary } = steadyShard(kind);
    const { term } = simulation.shardOf(primary)!;
    simulation.network.loss = 0.02;
    for (let second = 0; second < 60; second++) commits(simulation, primary);
    expect(simulation.shardOf(primary)!.term).toBe(term);
  });

  test('answers no read on a primary that is cut off once another is elected, and then stops serving there', () => {
    const { simulation, primary, replicas } = steadyShard(kind);
    simulation.separate([primary]);
    simulation.until('the election', () => replicas.some(({ stance }) => stance === 'primary'));
    const reply = simulation.ledger.send(primary, SLOT, 'read');
    simulation.until('the end of its service', () => !primary.server.serves(SLOT), 1500);
    simulation.network.heal();
    simulation.verify();
    expect(reply.answered).toBe(false);
  });

  test('answers no read on a replaced primary that had lost only the bus', () => {
    const { simulation, primary, replicas } = steadyShard(kind);
    simulation.network.firewalled.add(primary.ip);
    simulation.filter = (to, { from }) => (to === primary || from === primary.id ? 'taken' : 'pass');
    simulation.until('the election', () => replicas.some(({ stance }) => stance === 'primary'));
    expect(simulation.ledger.send(primary, SLOT, 'read').answered).toBe(false);
  });

  test('reads without a wait beside a frozen member', () => {
    const { simulation, primary, replicas } = steadyShard(kind);
    replicas[0].server.freeze();
    expect(longestOutage(simulation, SLOT, 5000, 'read')).toBeLessThan(11);
    simulation.ledger.send(primary, SLOT, 'append');
    expect(simulation.ledger.send(primary, SLOTS_IN_USE[1]!, 'read').answered).toBe(true);
    expect(simulation.ledger.send(primary, SLOT, 'read').answered).toBe(false);
  });

  test('keeps serving while replication works and the bus does not', () => {
    const { simulation } = steadyShard(kind);
    simulation.filter = () => 'taken';
    expect(longestOutage(simulation, SLOT, 6000, 'read')).toBeLessThan(11);
  });

  test.each([0, 1])('keeps a primary that has one broken link (%d)', (leads) => {
    const { simulation, primary, replicas } = steadyShard(kind);
    if (!leads) depose(simulation, primary);
    // A new leader does not yield at once.
    simulation.run(8000);
    const { term } = simulation.shardOf(primary)!;
    simulation.separate([primary], [leads ? replicas[0] : simulation.leader!]);
    expect(longestOutage(simulation, SLOT, 8000)).toBeLessThan(4000);
    expect(simulation.shardOf(primary)!.term).toBe(term);
  });
});

test('a primary keeps its clients while both replicas are busy', () => {
  const { simulation, primary, replicas } = steadyShard('group');
  for (const { server } of replicas) server.freeze();
  const reply = simulation.ledger.send(primary, SLOT, 'append');
  simulation.run(5000);
  expect(primary.server.serves(SLOT)).toBe(true);
  for (const { server } of replicas) server.thaw();
  simulation.until('the reply', () => reply.answered, 500);
});

test('a replaced primary that reached only its replica answers no read', () => {
  const { simulation, primary, replica } = cluster(3, 1);
  depose(simulation, primary, replica);
  simulation.filter = (_, { message }) => (message.type === 'cut-off' ? 'taken' : 'pass');
  simulation.separate(
    [primary],
    simulation.hosts.filter((host) => host !== primary && host !== replica),
  );
  simulation.until('the election', () => replica.stance === 'primary');
  expect(primary.server.serves(SLOT) && simulation.ledger.send(primary, SLOT, 'read').answered).toBe(false);
});

test('a frozen primary that led the controller is replaced after the node timeout', () => {
  const { simulation, primary, replicas } = steadyShard('cluster');
  expect(simulation.leader).toBe(primary);
  primary.server.freeze();
  simulation.until('the election', () => replicas.some(({ stance }) => stance === 'primary'), 16_000);
});

test('the only replica gives up the leadership, so that reads do not wait when it freezes', () => {
  const { simulation, replica } = cluster(3, 1, { nodeTimeout: 15_000 });
  const { node, server } = simulation.leader!;
  server.deliver(() => node.store.raft.transferTo(replica.node.store.raft.key));
  simulation.until('the transfer', () => simulation.leader === replica);
  simulation.run(3000);
  replica.server.freeze();
  expect(longestOutage(simulation, SLOT, 4000, 'read')).toBeLessThan(11);
});

test('reads do not wait after the node timeout is lowered', () => {
  const { simulation } = cluster(3, 1, { nodeTimeout: 1_200_000 });
  for (const host of simulation.hosts) host.configure({ nodeTimeout: 15_000 });
  expect(longestOutage(simulation, SLOT, 4000, 'read')).toBeLessThan(21);
});

test('a stall of the probers does not count as time without an answer', () => {
  const { simulation, primary, replicas } = steadyShard('group');
  const { term } = simulation.shardOf(primary)!;
  primary.server.freeze();
  simulation.separate([primary]);
  simulation.run(800);
  for (const { server } of replicas) server.freeze();
  simulation.run(1400);
  simulation.network.heal();
  for (const { server } of replicas) server.thaw();
  simulation.run(5000);
  expect(simulation.shardOf(primary)!.term).toBe(term);
});

test('writes go on within 3 s when the host of the only replica vanishes', () => {
  const { simulation, replica } = cluster(3, 1, { nodeTimeout: 15_000 });
  simulation.run(1000);
  replica.losePower();
  expect(longestOutage(simulation, SLOT, 3500)).toBeLessThan(3000);
});

test('the leader probes again at once when its probe has met the end of an old connection', () => {
  const { simulation, primary, replicas } = steadyShard('group');
  const [replica] = replicas;
  const { peers } = primary.node;
  // Earlier probes' connections expire.
  simulation.run(40_000);
  primary.server.deliver(() =>
    peers.sendTo(replica.node.store.myself!.description, replica.id, { type: 'probe' }),
  );
  simulation.run(10);
  const probed = [...replica.server.sockets].at(-1)!;
  replica.server.sockets.delete(probed);
  replica.crash();
  simulation.clock.after(10, () => probed.close());
  expect(longestOutage(simulation, SLOT, 500)).toBeLessThan(60);
});
