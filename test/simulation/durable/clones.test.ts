/** A copy of a running node's directory is started on another host. */
import { describe, expect, test } from 'vitest';
import { planeOf } from './group-scenario.js';
import { commits, hold } from './script.js';
import { steadyShard } from './single-fault.js';

describe.each(['primary', 'replica'])('a copy of a %s', (role) => {
  function cloned(kind: 'group' | 'cluster') {
    const shard = steadyShard(kind);
    const original = role === 'primary' ? shard.primary : shard.replicas[0];
    const twin = original.clone();
    twin.start();
    shard.simulation.run(5000);
    return { ...shard, original, twin };
  }

  test('names no primary, and says that its original runs', () => {
    const { twin } = cloned('group');
    expect(planeOf(twin).member!.announcedPrimary).toBeNull();
    expect(twin.node.waits.current?.type).toBe('copy');
  });

  test.each(['group', 'cluster'] as const)('stays out of its %s while the original is down', (kind) => {
    const { simulation, original, twin } = cloned(kind);
    original.crash();
    simulation.run(20_000);
    expect(twin.node.store.isRegistered).toBe(false);
    original.start();
    simulation.until('its return', () => original.stance === 'replica', 3000);
  });

  test.each(['group', 'cluster'] as const)('stays out of its %s after a restart', (kind) => {
    const { simulation, original, twin } = cloned(kind);
    original.crash();
    twin.crash();
    twin.start();
    simulation.run(20_000);
    expect([twin.node.store.isRegistered, twin.node.waits.current?.type]).toEqual([false, 'copy']);
    original.start();
    simulation.until('its return', () => original.stance === 'replica', 3000);
  });

  test('replaces a stopped original once its mark is removed', () => {
    const { simulation, original, twin } = cloned('group');
    original.crash();
    twin.crash();
    twin.directory.copyMark = null;
    twin.start();
    simulation.until('the move', () => twin.stance === 'replica');
    original.start();
    simulation.run(5000);
    expect(original.node.waits.current?.type).toBe('previous-process');
    twin.crash();
    simulation.until('the return, without a restart', () => original.stance === 'replica');
  });

  test.each(['group', 'cluster'] as const)('cannot take a %s over', (kind) => {
    const { simulation, primary, twin } = cloned(kind);
    const outcomes: unknown[] = [];
    twin.server.deliver(() => twin.node.operations.takeOver((refusal) => outcomes.push(refusal)));
    simulation.until('the outcome', () => outcomes.length > 0);
    expect(outcomes).toEqual([expect.stringContaining('Another process')]);
    expect(commits(simulation, primary)).toBe(true);
  });
});

test('a node that only cannot reach the leader starts no generation', () => {
  const { simulation, primary, replicas } = steadyShard('group');
  const [replica] = replicas;
  hold(simulation, ({ message }) => message.type === 'cut-off');
  simulation.separate([replica], [primary]);
  const outcomes: unknown[] = [];
  replica.server.deliver(() => replica.node.operations.takeOver((refusal) => outcomes.push(refusal)));
  simulation.until('the outcome', () => outcomes.length > 0);
  expect(outcomes).toEqual([expect.stringContaining('has a leader')]);
});

test.each([
  [3, 6000],
  [2, 20_000],
])('%d copies that were alone for %d ms do not capture the live nodes', (count, ms) => {
  const { simulation, primary, replicas } = steadyShard('group');
  const live = [primary, ...replicas];
  const twins = live.slice(0, count).map((host) => host.clone());
  const { term } = primary.node.store.raft;
  // The copies have a log of their own, so the simulator's comparison of all logs does not apply.
  simulation.turnEnded = () => {};
  simulation.separate(twins);
  for (const twin of twins) twin.start();
  for (const twin of twins)
    for (const { id, ip, node } of twins)
      twin.node.peers.learn(id, { ip, busPort: node.store.myself!.description.busPort });
  simulation.until('their leader', () => twins.some(({ node }) => node.store.raft.isLeader), 30_000);
  simulation.run(ms);
  simulation.network.heal();
  simulation.run(12_000);
  expect(live.map(({ node }) => [node.store.raft.term, node.session.isConnected])).toEqual(
    live.map(() => [term, true]),
  );
  expect(commits(simulation, primary)).toBe(true);
});

test('a copy finds an original that has a full disk and no majority', () => {
  const { simulation, primary, replicas } = steadyShard('group');
  replicas[0].isDiskFull = true;
  commits(simulation, primary);
  const twin = replicas[0].clone();
  for (const host of [primary, replicas[1]]) host.crash();
  twin.start();
  simulation.run(3000);
  expect(twin.node.session.isCopy).toBe(true);
});
