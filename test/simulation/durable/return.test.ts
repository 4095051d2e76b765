/** Nodes that the state lacks, because they were forgotten or a new generation has never known them. */

import { expect, test } from 'vitest';
import type { Host } from './host.js';
import { asks, cluster, depose, failOver, hold, join, migrate, rebootUnsynced, SLOT } from './script.js';

const forget = (by: Host, host: Host) => by.order((commands) => commands.forget(host.id, 'test'));

test.each(['down', 'up'])(
  'a forgotten primary that is %s returns with the only copy of its slots',
  (health) => {
    const { simulation, groups, primary } = cluster(3, 0);
    if (health === 'down') primary.crash();
    expect(simulation.outcomeOf(forget(groups[1]![0]!, primary))).toBeNull();
    primary.start();
    simulation.verify();
    expect(primary.server.lists.get(SLOT)).toHaveLength(1);
  },
);

test('a forgotten primary stays out, with its keys, once others have its slots', () => {
  const { simulation, groups, primary } = cluster(3, 0);
  const other = groups[1]![0]!;
  const slots = [...primary.server.plane.topology.view.myself.slots];
  primary.crash();
  simulation.outcomeOf(forget(other, primary));
  simulation.outcomeOf(other.order((commands) => commands.addSlots(slots)));
  primary.start();
  simulation.run(3000);
  simulation.outcomeOf(other.order((commands) => commands.delSlots([SLOT])));
  simulation.run(3000);
  expect([primary.stance, primary.server.lists.has(SLOT)]).toEqual(['apart', true]);
});

test('a forgotten node without keys, and a forgotten replica, stay out', () => {
  const { simulation, groups, replica } = cluster(3, 1);
  const removed = [replica, groups[2]![1]!, groups[2]![0]!];
  for (const host of removed) expect(simulation.outcomeOf(forget(groups[1]![0]!, host))).toBeNull();
  simulation.run(3000);
  expect(removed.map(({ stance }) => stance)).toEqual(['apart', 'apart', 'apart']);
});

test.each(['source', 'target'] as const)(
  'the %s of a move, which crashed as it completed and was forgotten, returns with just the keys of its slots',
  (side) => {
    const { simulation, groups, primary: source } = cluster(3, 0);
    const target = join(simulation, source);
    const lost = { source, target }[side];
    // The source needs other keys to return at all.
    simulation.ledger.send(source, 2900, 'append');
    simulation.untilSettled();
    depose(simulation, source, target);
    const completion = hold(simulation, (envelope) => asks(envelope, 'complete-move'));
    migrate(source, target);
    completion.arrival();
    lost.crash();
    completion.release();
    simulation.until('the handover', () => simulation.shardOf(target)!.slots.length > 0);
    expect(simulation.outcomeOf(forget(groups[1]![0]!, lost))).toBeNull();
    lost.start();
    simulation.verify();
    expect([source, target].map(({ server }) => [...server.lists.keys()])).toEqual([[2900], [SLOT]]);
  },
);

test('a shard that a generation has missed does not return later, once others have had its slots', () => {
  const { simulation, groups, primary } = cluster(2, 1);
  const founder = groups[1]![1]!;
  depose(simulation, founder);
  founder.crash();
  const added = join(simulation, primary);
  const last = 16383;
  simulation.outcomeOf(
    added.order((commands) => commands.setSlot(last, { action: 'node', id: added.id }, false)),
  );
  simulation.separate([founder]);
  founder.start();
  simulation.run(100);
  expect(simulation.outcomeOf(failOver(founder, 'takeover'))).toBeNull();
  simulation.network.heal();
  simulation.until('the new generation', () => added.stance === 'apart');
  simulation.run(3000);
  expect(simulation.outcomeOf(founder.order((commands) => commands.delSlots([last])))).toBeNull();
  simulation.run(5000);
  expect(added.stance).toBe('apart');
});

test('a shard that the founder of a generation has missed keeps its slots and its replica', () => {
  const { simulation, append, groups, primary } = cluster(2, 1);
  const founder = groups[1]![1]!;
  const others = () => simulation.hosts.filter((host) => host !== founder);
  depose(simulation, founder);
  founder.crash();
  const [added, addedReplica] = [join(simulation, primary), join(simulation, primary)];
  simulation.outcomeOf(addedReplica.order((commands) => commands.replicate(added.id)));
  simulation.run(2000);
  migrate(primary, added);
  simulation.until('the move', () => added.server.serves(SLOT));
  append(added);
  simulation.separate([founder], others());
  founder.start();
  simulation.run(100);
  expect(simulation.outcomeOf(failOver(founder, 'takeover'))).toBeNull();
  simulation.network.heal();
  simulation.until('the return', () => founder.node.store.state.nodes.has(addedReplica.id));
  simulation.verify();
  expect([added.stance, addedReplica.stance]).toEqual(['primary', 'replica']);
  expect(added.server.lists.get(SLOT)).toHaveLength(2);
});

test('the only complete copy is not forgotten beside a replica that has lost its files', () => {
  const { simulation, groups, primary, replica } = cluster(3, 1);
  primary.crash();
  rebootUnsynced(replica);
  replica.start();
  simulation.run(3 * simulation.settings.nodeTimeout);
  expect(simulation.outcomeOf(forget(groups[1]![0]!, primary))).toMatch(/^Only this node/);
});

test('of two forgotten primaries of a shard, only the later one returns', () => {
  const { simulation, append, groups, primary, replica } = cluster(3, 1);
  const other = groups[1]![0]!;
  primary.crash();
  simulation.until('the failover', () => replica.server.serves(SLOT));
  append(replica);
  simulation.outcomeOf(forget(other, primary));
  replica.crash();
  simulation.outcomeOf(forget(other, replica));
  // The first one catches up by an image, and never sees the entry that deposed it.
  for (const { process } of simulation.hosts)
    process?.plane.controller?.node.store.raft.compact(simulation.state!.index);
  primary.start();
  simulation.run(3000);
  replica.start();
  simulation.until('the return', () => replica.server.serves(SLOT));
  expect([primary.stance, replica.server.lists.get(SLOT)!.length]).toEqual(['apart', 2]);
});

test('a new replica keeps its first sync through a takeover, although it has never acknowledged', () => {
  const { simulation, groups, primary } = cluster(3, 0);
  const replica = join(simulation, groups[1]![0]!);
  depose(simulation, primary);
  simulation.outcomeOf(replica.order((commands) => commands.replicate(primary.id)));
  while (replica.server.replication.fullSyncs === 0) simulation.run(0.5);
  primary.crash();
  expect(simulation.outcomeOf(failOver(replica, 'takeover'))).toBeNull();
  expect(replica.server.lists.get(SLOT)).toHaveLength(1);
});
