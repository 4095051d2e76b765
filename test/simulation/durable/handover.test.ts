/** A slot is served and deleted only as the controller's entries say. */
import { describe, expect, test } from 'vitest';
import type { ExportJob } from '../../../src/cluster/migration/export.js';
import type { ImportJob } from '../../../src/cluster/migration/import.js';
import type { Host } from './host.js';
import { asks, cluster, commits, depose, hold, migrate, SLOT, stepUntil } from './script.js';

function shards() {
  const parts = cluster(3, 1);
  const [target, targetReplica] = parts.groups[1] as [Host, Host];
  depose(parts.simulation, parts.primary, target, targetReplica);
  return { ...parts, source: parts.primary, target, targetReplica };
}

describe('a source that has asked to complete the move takes no write until it has closed', () => {
  test.each<[string, (source: Host, target: Host) => unknown, number]>([
    ['after a cancellation', ({ server }) => server.deliver(() => server.migrations.cancel('test')), 100],
    [
      'after the target has aborted',
      (_, { server }) => server.deliver(() => server.migrations.jobs[0]!.lost()),
      100,
    ],
    ['after its pause has expired', () => {}, 8000],
  ])('%s', (_, event, ms) => {
    const { simulation, source, target } = shards();
    const requests = hold(
      simulation,
      (envelope) => asks(envelope, 'complete-move') || asks(envelope, 'close-move'),
    );
    migrate(source, target);
    requests.arrival();
    event(source, target);
    simulation.run(ms);
    expect(commits(simulation, source, 300)).toBe(false);
    requests.release();
    simulation.verify();
    expect([target.server.serves(SLOT), source.server.lists.has(SLOT)]).toEqual([true, false]);
  });
});

describe('a target that has asked for the slots keeps its import until the move has closed', () => {
  test.each<[string, (target: Host) => unknown]>([
    [
      'after a grant, which only gossip has',
      ({ server }) => {
        const job = server.migrations.jobs[0] as ImportJob;
        job.granted();
        job.lost();
      },
    ],
    [
      'after a reload of its data',
      ({ server }) => {
        server.load(server.snapshot());
        server.migrations.restored();
      },
    ],
  ])('%s', (_, event) => {
    const { simulation, source, target } = shards();
    const requests = hold(
      simulation,
      (envelope) => asks(envelope, 'complete-move') || asks(envelope, 'close-move'),
    );
    migrate(source, target);
    requests.arrival();
    target.server.deliver(() => event(target));
    simulation.run(300);
    requests.release();
    simulation.verify();
    expect([target.server.serves(SLOT), target.server.lists.has(SLOT)]).toEqual([true, true]);
  });
});

test('a target refuses flushes from its request for the slots on', () => {
  const { simulation, source, target } = shards();
  const completion = hold(simulation, (envelope) => asks(envelope, 'complete-move'));
  migrate(source, target);
  completion.arrival();
  expect(target.server.unflushable).toEqual([SLOT]);
});

test('a source does not ask to complete a move that has closed meanwhile', () => {
  const { simulation, source, target } = shards();
  migrate(source, target);
  const job = source.server.migrations.jobs[0]!;
  stepUntil(simulation, 'the pause', () => job.state === 'failover-paused');
  hold(simulation, ({ message }) => message.type === 'abort-migration');
  simulation.network.cut(target.ip, source.ip);
  source.server.deliver(() => source.node.session.ask({ type: 'close-move', id: job.name }));
  simulation.until('the closing', () => source.node.store.state.moves.size === 0);
  source.server.deliver(() => (job as ExportJob).failoverRequested());
  expect(job.state).toBe('failover-paused');
  simulation.network.heal();
  simulation.verify();
  expect(source.server.serves(SLOT)).toBe(true);
});

test('a source does not pause writes for a move that it has not seen open', () => {
  const { simulation, source, target } = shards();
  const entries = hold(simulation, ({ message }, to) => to === source && message.type !== 'abort-migration');
  migrate(source, target);
  simulation.until('the move', () => simulation.state!.moves.size > 0);
  simulation.run(100);
  expect(commits(simulation, source, 100)).toBe(true);
  entries.release();
  simulation.verify();
  expect(target.server.serves(SLOT)).toBe(true);
});

test('a target opens no move while a member that lacks the import could be elected', () => {
  const { simulation, source, target, targetReplica } = shards();
  const removal = hold(simulation, (envelope) => asks(envelope, 'set-in-sync'));
  targetReplica.crash();
  removal.arrival();
  migrate(source, target);
  simulation.run(1500);
  expect([source.server.serves(SLOT), simulation.state!.moves.size]).toEqual([true, 0]);
  removal.release();
  simulation.until('the handover', () => target.server.serves(SLOT));
});

test('a slot that is only unassigned keeps its keys', () => {
  const { simulation, primary } = cluster(2, 0);
  simulation.outcomeOf(primary.order((commands) => commands.delSlots([SLOT])));
  simulation.run(500);
  simulation.outcomeOf(primary.order((commands) => commands.addSlots([SLOT])));
  simulation.verify();
});

test('a slot that returns does not lose new keys to the deletion of its old ones', () => {
  const { simulation, primary, groups } = cluster(2, 0);
  const target = groups[1]![0]!;
  migrate(primary, target);
  simulation.until('the handover', () => !primary.server.serves(SLOT));
  simulation.outcomeOf(
    primary.order((commands) => commands.setSlot(SLOT, { action: 'node', id: primary.id }, false)),
  );
  primary.server.deliver(() => primary.server.write({ kind: 'append', slot: SLOT, value: -1 }));
  simulation.run(500);
  expect(primary.server.lists.get(SLOT)).toEqual([-1]);
});
