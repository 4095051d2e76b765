/** Slow and full disks, with the default timeouts. */
import { describe, expect, test } from 'vitest';
import { SLOTS_IN_USE } from './ledger.js';
import { commits, failOver, SLOT } from './script.js';
import { longestOutage } from './service.js';
import { steadyShard } from './single-fault.js';

const UNCHANGED = SLOTS_IN_USE[1]!;

describe.each(['group', 'cluster'] as const)('in a %s', (kind) => {
  test("no read waits for the primary's disk while a replica is removed", () => {
    const { simulation, primary, replicas } = steadyShard(kind);
    primary.fsyncMs = 3000;
    replicas[0].server.pause(150);
    simulation.ledger.send(primary, SLOT, 'append');
    expect(longestOutage(simulation, UNCHANGED, 4000, 'read')).toBeLessThan(11);
    expect(simulation.shardOf(primary)!.inSync).not.toContain(replicas[0].id);
  });

  test('a failover ends although each fsync outlasts the election timeout', () => {
    const { simulation, primary, replicas } = steadyShard(kind);
    for (const host of simulation.hosts) host.fsyncMs = 5000;
    primary.crash();
    simulation.until('the failover', () => replicas.some(({ stance }) => stance === 'primary'), 40_000);
    expect(simulation.state!.nodes.get(simulation.leader!.id)!.description.slowDisk).toBe(true);
  });

  test('reads go on when all disks are full', () => {
    const { simulation, primary } = steadyShard(kind);
    for (const host of simulation.hosts) host.isDiskFull = host !== primary;
    commits(simulation, primary);
    primary.isDiskFull = true;
    simulation.run(20_000);
    expect(longestOutage(simulation, UNCHANGED, 500, 'read')).toBeLessThan(11);
  });
});

test('a replica keeps its link, and acknowledges nothing, until its new term is saved', () => {
  const { simulation, replicas } = steadyShard('cluster');
  const [successor, slow] = replicas;
  slow.fsyncMs = 1000;
  failOver(successor, 'default');
  simulation.run(500);
  expect(successor.stance).toBe('primary');
  expect(slow.server.replication).toMatchObject({ copyId: 0, state: { phase: 'connected' } });
  simulation.verify();
});
