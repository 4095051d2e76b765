/** One slow replica of two, with the default timeouts: how long writers wait, and when it may be left out. */
import { expect, test } from 'vitest';
import type { Host } from './host.js';
import { cluster, commits, depose, failOver, SLOT } from './script.js';
import type { SimSettings } from './simulation.js';

function stall({ server }: Host, ms: number) {
  server.freeze();
  server.simulation.clock.after(ms, () => server.thaw());
}

function shard(settings: Partial<SimSettings> = {}) {
  const { simulation, groups } = cluster(1, 2, { nodeTimeout: 15_000, ...settings });
  const [primary, slow, other] = groups[0] as [Host, Host, Host];
  if (settings.replicaMaxLag === 0) depose(simulation, slow, other);
  simulation.until('the primary to lead the controller', () => simulation.leader === primary);
  simulation.untilSettled();
  /** Writes for `ms`, and returns the waits that were longer than a commit takes. */
  const waits = (ms: number) => {
    const all: number[] = [];
    for (const end = simulation.clock.now + ms; simulation.clock.now < end; simulation.run(10)) {
      const reply = simulation.ledger.send(primary, SLOT, 'append');
      all.push(simulation.until('the reply', () => reply.answered));
    }
    return all.filter((wait) => wait > 20);
  };
  const isMember = (host: Host) => simulation.shardOf(host)!.inSync.includes(host.id);
  return { simulation, primary, slow, other, waits, isMember };
}

test('a replica that stalls again and again delays the writers once, and joins when it has calmed down', () => {
  const { simulation, slow, waits, isMember } = shard();
  const seen = Array.from({ length: 15 }, () => {
    stall(slow, 300);
    return waits(1000);
  }).flat();
  expect(seen).toHaveLength(1);
  expect(seen[0]).toBeLessThan(100);
  expect(isMember(slow)).toBe(false);
  expect(waits(11_000)).toEqual([]);
  expect(isMember(slow)).toBe(true);
  simulation.verify();
});

test('the removed replica returns at once when the other one stalls', () => {
  const { simulation, slow, other, waits, isMember } = shard();
  stall(slow, 300);
  waits(500);
  stall(other, 5000);
  expect(Math.max(...waits(500))).toBeLessThan(150);
  expect([slow, other].map(isMember)).toEqual([true, false]);
  simulation.verify();
});

test('a write waits for the removed replica when the other one has died', () => {
  const { simulation, groups, primary, replica } = cluster(3, 2, { nodeTimeout: 15_000 });
  const other = groups[0]![2]!;
  depose(simulation, replica, other);
  stall(replica, 5000);
  expect(commits(simulation, primary, 150)).toBe(true);
  other.crash();
  expect(commits(simulation, primary, 3000)).toBe(false);
  expect(simulation.shardOf(primary)!.inSync).toEqual([primary.id]);
  expect(commits(simulation, primary, 3000)).toBe(true);
});

test('a successor waits for the replica that its predecessor has removed early', () => {
  const { simulation, groups, primary, replica } = cluster(3, 2, { nodeTimeout: 15_000 });
  const other = groups[0]![2]!;
  depose(simulation, primary, replica, other);
  stall(replica, 2000);
  expect(commits(simulation, primary, 150)).toBe(true);
  primary.crash();
  simulation.until('the failover', () => other.stance === 'primary');
  expect(commits(simulation, other, 500)).toBe(false);
  expect(commits(simulation, other, 2000)).toBe(true);
});

test('the removed replica can be the target of a switch', () => {
  const { simulation, slow, waits } = shard();
  stall(slow, 300);
  waits(500);
  failOver(slow, 'default');
  simulation.until('the switch', () => slow.stance === 'primary', 500);
  simulation.verify();
});

test('a stall of both replicas, or of the primary, removes none', () => {
  const { primary, slow, other, waits, isMember } = shard();
  for (const hosts of [[slow, other], [primary]]) {
    for (const host of hosts) stall(host, 800);
    waits(1000);
    expect([slow, other].map(isMember)).toEqual([true, true]);
  }
});

test.each([
  ['min-replicas-to-write needs it', { minReplicas: 2 }, {}],
  ['early removal is off', { replicaMaxLag: 0 }, {}],
  ['the other copies share a machine', {}, { machine: 'a' }],
  ['the other replica may not be promoted', {}, { replicaNoFailover: true }],
])('a slow replica stays if %s', (_, settings, own) => {
  const { simulation, primary, slow, other, waits, isMember } = shard(settings);
  for (const host of [primary, other]) host.configure(own);
  simulation.run(500);
  stall(slow, 1000);
  expect(waits(100)[0]).toBeGreaterThan(900);
  expect(isMember(slow)).toBe(true);
});

test.each([
  [0, false],
  [200, true],
])('with durable-replica-timeout %d, a write passes the only replica: %s', (replicaTimeout, passes) => {
  const { simulation, primary, replica } = cluster(1, 1, { nodeTimeout: 15_000, replicaTimeout });
  stall(replica, 5000);
  expect(commits(simulation, primary, 400)).toBe(passes);
});

test('a leader with a lower node timeout fails no healthy node', () => {
  const { simulation } = cluster(3, 1, { nodeTimeout: 15_000 });
  simulation.run(5000);
  const { index } = simulation.state!;
  simulation.leader!.configure({ nodeTimeout: 2000 });
  simulation.run(20_000);
  expect(simulation.state!.index).toBe(index);
});

test('an idle primary that stops does not hand over to a frozen replica', () => {
  const { simulation, primary, slow, other } = shard();
  const frozen = simulation.hostOf(primary.node.role.leading!.switchover.successor!.id);
  frozen.server.freeze();
  primary.stop();
  simulation.until('the switch', () => (frozen === slow ? other : slow).stance === 'primary', 1000);
});
