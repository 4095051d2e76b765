/** Slow and full disks, with the default timeouts. */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { DiskWatch } from '../../../src/controller/node/storage/disk-watch.js';
import { endedWrite } from '../../../src/controller/node/storage/saved.js';
import { ControllerFile } from '../../../src/node/controller-file.js';
import { planeOf } from './group-scenario.js';
import { SLOTS_IN_USE } from './ledger.js';
import { cluster, commits, failOver, SLOT } from './script.js';
import { longestOutage } from './service.js';
import { steadyShard } from './single-fault.js';

const UNCHANGED = SLOTS_IN_USE[1]!;
const NEVER = 1e9;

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

  test('a new primary whose fsync never ends hands over', () => {
    const { simulation, primary, replicas } = steadyShard(kind);
    const [hung, other] = replicas;
    hung.fsyncMs = NEVER;
    primary.server.deliver(() => primary.node.role.leading!.switchover.begin(hung.id));
    simulation.until('the switch', () => hung.stance === 'primary');
    simulation.run(100);
    const successor = () => [primary, other].find(({ stance }) => stance === 'primary');
    simulation.until('the next switch', successor, 20_000);
    expect(commits(simulation, successor()!, 3000)).toBe(true);
  });

  test('a primary prefers a successor whose disk is quick', () => {
    const { simulation, primary, replicas } = steadyShard(kind);
    const { switchover } = primary.node.role.leading!;
    const slow = replicas.find(({ id }) => id === switchover.successor!.id)!;
    slow.fsyncMs = NEVER;
    slow.server.deliver(() => slow.node.store.invalidate());
    simulation.run(3000);
    expect(switchover.successor!.id).not.toBe(slow.id);
  });

  test.each([0, 1])('an election passes over replica %d, whose disk is slow', (i) => {
    const { simulation, primary, replicas } = steadyShard(kind);
    const slow = replicas[i]!;
    slow.fsyncMs = 1500;
    slow.server.deliver(() => slow.node.store.invalidate());
    simulation.run(3000);
    primary.crash();
    simulation.until('the failover', () => replicas.some(({ stance }) => stance === 'primary'), 20_000);
    expect(slow.stance).not.toBe('primary');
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

test.each([700, 1500])('a primary whose fsyncs take %d ms causes no series of elections', (ms) => {
  const { simulation, primary, replicas } = steadyShard('group');
  const { raft } = primary.node.store;
  const { term } = raft;
  replicas[0].fsyncMs = ms;
  primary.server.deliver(() => primary.node.role.leading!.switchover.begin(replicas[0].id));
  simulation.run(12_000);
  expect(replicas[0].stance).toBe('primary');
  expect(raft.term - term).toBeLessThanOrEqual(2);
});

test('a stopping primary does not withdraw a switch that waits for slow disks', () => {
  const { simulation, primary, replicas } = steadyShard('group');
  for (const host of simulation.hosts) host.fsyncMs = 3000;
  primary.stop();
  simulation.until('the switch', () => replicas.some(({ stance }) => stance === 'primary'), 7000);
});

test('a full primary does not hand over to replicas that have room only in their last blocks', () => {
  const { simulation, primary } = steadyShard('group');
  const rewrite = vi.spyOn(ControllerFile.prototype, 'beginRewrite').mockReturnValue(endedWrite(false));
  onTestFinished(() => rewrite.mockRestore());
  primary.isDiskFull = true;
  commits(simulation, primary);
  simulation.run(10_000);
  expect(primary.stance).toBe('primary');
  expect(longestOutage(simulation, UNCHANGED, 500, 'read')).toBeLessThan(11);
});

test('the status names a hung disk on which the majority depends', () => {
  const { simulation, primary, replicas } = steadyShard('group');
  const [hung, other] = replicas;
  hung.fsyncMs = NEVER;
  hung.server.deliver(() => hung.node.store.invalidate());
  simulation.run(3000);
  expect(planeOf(primary).member!.failoverObstacle).toContain('fsync');
  expect(primary.node.waits.current).toBeNull();
  other.stop();
  simulation.run(3000);
  expect(primary.node.waits.current).toEqual({ type: 'slow-disks', voters: [`${hung.ip}:6379`] });
});

test('a node that is alone saves no entry about its slow disk', () => {
  const { simulation, primary } = cluster(1, 0);
  const { index } = primary.node.store.state;
  const isSlow = vi.spyOn(DiskWatch.prototype, 'isSlow', 'get').mockReturnValue(true);
  onTestFinished(() => isSlow.mockRestore());
  commits(simulation, primary);
  expect(isSlow).toHaveBeenCalled();
  expect(primary.node.store.state.index).toBe(index);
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
