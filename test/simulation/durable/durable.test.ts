/** Scripted faults in a simulated durable cluster, and a few random runs. */

import { describe, expect, test } from 'vitest';
import { copyOf } from './data.js';
import type { Host } from './host.js';
import { Scenario } from './scenario.js';
import { asks, cluster, depose, migrate, rebootUnsynced, SLOT } from './script.js';

describe('failover', () => {
  test('a crashed primary is replaced within 2 s, also when it led the controller', () => {
    const { simulation, groups } = cluster(3, 1, { nodeTimeout: 15_000 });
    const shard = groups.find((hosts) => hosts.includes(simulation.leader!))!;
    const [leader, other] = [simulation.leader!, shard.find((host) => host !== simulation.leader)!];
    if (leader.stance !== 'primary') leader.order((commands) => commands.failover('default', 'test', false));
    simulation.until('the switch', () => leader.stance === 'primary');
    simulation.untilSettled();
    leader.crash();
    expect(simulation.until('the failover', () => other.stance === 'primary')).toBeLessThan(2000);
  });

  test('a replica that has left the set is not elected', () => {
    const { simulation, append, primary, replica } = cluster(3, 1);
    simulation.separate([primary], [replica]);
    append(primary);
    primary.crash();
    simulation.run(10_000);
    expect(replica.stance).toBe('replica');
    expect(replica.order((commands) => commands.failover('force', 'test', false))).toMatch(/not in sync/);
    simulation.network.heal();
    primary.start();
    simulation.verify();
  });

  test('a primary that is cut off commits nothing, and stops serving', () => {
    const { simulation, append, primary, replica } = cluster(3, 1);
    simulation.separate([primary]);
    const reply = simulation.ledger.send(primary, SLOT, 'append');
    simulation.run(5000);
    expect([reply.answered, primary.server.serves(SLOT)]).toEqual([false, false]);
    append(replica);
    simulation.network.heal();
    simulation.verify();
  });

  test('the leadership moves when one node cannot reach the leader', () => {
    const { simulation } = cluster(3, 1);
    const leader = simulation.leader!;
    const cutOff = simulation.hosts.find(
      (host) => simulation.shardOf(host)!.id !== simulation.shardOf(leader)!.id,
    )!;
    simulation.separate([leader], [cutOff]);
    simulation.run(10_000);
    simulation.untilSettled();
    expect([leader, cutOff]).not.toContain(simulation.leader);
  });

  test('writes go on without a majority of voters', () => {
    const { simulation, append, groups, primary } = cluster(3, 1);
    for (const host of groups.slice(1).flat()) host.crash();
    simulation.run(10_000);
    expect(primary.node.session.isConnected).toBe(false);
    append(primary);
  });

  test('files that a power loss cut stay incomplete through a second, clean restart', () => {
    const { simulation, append, primary, replica } = cluster(3, 1);
    append(primary);
    rebootUnsynced(primary);
    for (const host of simulation.hosts) host.crash();
    primary.directory.aof!.changes.length = 0;
    primary.start();
    simulation.run(200);
    primary.crash();
    for (const host of simulation.hosts) if (host !== replica) host.start();
    simulation.run(15_000);
    expect(primary.stance).toBe('waiting');
    replica.start();
    simulation.verify();
  });

  test('a rolled-back primary yields to its replica after both have restarted', () => {
    const { simulation, append, primary, replica } = cluster(3, 1);
    const old = copyOf(primary.directory);
    append(primary);
    for (const host of [primary, replica]) host.crash();
    primary.directory = old;
    for (const host of [primary, replica]) host.start();
    simulation.verify();
    expect(replica.stance).toBe('primary');
  });

  test('a primary with a full disk hands over, and does not replicate until it can write', () => {
    const { simulation, append, primary, replica } = cluster(3, 1);
    primary.isDiskFull = true;
    simulation.ledger.send(primary, SLOT, 'append');
    simulation.until('the switch', () => replica.stance === 'primary');
    for (let i = 0; i < 3; i++) append(replica);
    simulation.run(3000);
    expect(primary.stance).toBe('replica');
    primary.isDiskFull = false;
    simulation.verify();
  });

  test('TAKEOVER without a majority starts a generation that the other nodes join', () => {
    const { simulation, append, groups, primary, replica } = cluster(3, 1);
    const down = [primary, ...groups.slice(1).flat()];
    for (const host of down) host.crash();
    simulation.run(1000);
    expect(
      simulation.outcomeOf(replica.order((commands) => commands.failover('takeover', 'test', false))),
    ).toBeNull();
    append(replica);
    for (const host of down) host.start();
    simulation.verify();
    expect(primary.node.store.state.header.generation.number).toBe(1);
  });
});

describe('handover', () => {
  test('a delayed request to complete a move is refused once the source has resumed', () => {
    const { simulation, append, groups, primary } = cluster(3, 1);
    depose(simulation, primary);
    const delayed: (() => void)[] = [];
    simulation.filter = (_, envelope, deliver) =>
      asks(envelope, 'complete-move') && delayed.push(deliver) ? 'taken' : 'pass';
    migrate(primary, groups[1]![0]!);
    simulation.until('the request', () => delayed.length > 0);
    append(primary);
    for (const deliver of delayed) deliver();
    simulation.verify();
    expect(primary.server.serves(SLOT)).toBe(true);
  });

  test('a target that loses the source keeps its import until the move has closed', () => {
    const { simulation, groups, primary } = cluster(3, 1);
    const target = groups[1]![0]!;
    depose(simulation, primary, target);
    const delayed: (() => void)[] = [];
    simulation.filter = (_, envelope, deliver) =>
      asks(envelope, 'close-move') || (asks(envelope, 'complete-move') && delayed.push(deliver))
        ? 'taken'
        : 'pass';
    migrate(primary, target);
    simulation.until('the request', () => delayed.length > 0);
    target.server.deliver(() => target.server.migrations.jobs[0]!.lost());
    simulation.run(500);
    for (const deliver of delayed) deliver();
    simulation.filter = null;
    simulation.verify();
    expect(target.server.serves(SLOT)).toBe(true);
  });

  test('an import that an election interrupts is deleted by the next primary', () => {
    const { simulation, groups, primary } = cluster(3, 1);
    const [target, successor] = groups[1] as [Host, Host];
    simulation.filter = (_, envelope) => (asks(envelope, 'open-move') ? 'taken' : 'pass');
    depose(simulation, target);
    migrate(primary, target);
    simulation.until('the import', () => successor.server.lists.has(SLOT));
    target.crash();
    simulation.until('the failover', () => successor.stance === 'primary');
    target.start();
    simulation.verify();
    expect(successor.server.lists.has(SLOT)).toBe(false);
  });
});

test('two clusters with keys do not merge', () => {
  const { simulation, primary } = cluster(1, 0);
  const other = simulation.addHost();
  other.start();
  simulation.run(100);
  other.order((commands) => commands.addSlots([SLOT]));
  other.server.deliver(() => other.server.write({ kind: 'append', slot: SLOT, value: -1 }));
  simulation.meet(other, primary);
  simulation.run(3000);
  expect([primary, other].map(({ node }) => node.store.state.nodes.size)).toEqual([1, 1]);
  expect(simulation.lines.join('\n')).toContain('both clusters have had keys');
});

test.each([1, 2, 3, 4, 5])('random faults with seed %i lose nothing', (seed) => {
  expect(new Scenario(seed).run().acknowledged).toBeGreaterThan(0);
});
