/** What a primary waits for before it commits a write, and before it hands its role over. */
import { describe, expect, test } from 'vitest';
import { copyIdOf } from '../../../src/controller/node/roles/primary.js';
import { asks, cluster, commits, depose, failOver, hold, join, restart, SLOT, stepUntil } from './script.js';
import type { SimSettings } from './simulation.js';

/** The first shard's requests to change its in-sync set are held from the call of `holdChanges` on. */
function shard(settings: Partial<SimSettings> = {}) {
  const parts = cluster(3, 1, settings);
  const { simulation, primary, replica } = parts;
  depose(simulation, primary, replica);
  return { ...parts, holdChanges: () => hold(simulation, (envelope) => asks(envelope, 'set-in-sync')) };
}

describe('a primary commits nothing', () => {
  test.each(['silent', 'dead'])('without a %s member whose removal is not committed', (fault) => {
    const { simulation, primary, replica, holdChanges } = shard();
    const changes = holdChanges();
    if (fault === 'dead') replica.crash();
    else simulation.separate([primary], [replica]);
    expect(commits(simulation, primary, 5000)).toBe(false);
    changes.release();
    expect(commits(simulation, primary)).toBe(true);
  });

  test('without a replica that it has asked to add', () => {
    const { simulation, primary, holdChanges } = shard();
    const changes = holdChanges();
    const added = join(simulation, primary);
    added.order((commands) => commands.replicate(primary.id));
    changes.arrival();
    simulation.separate([primary], [added]);
    expect(commits(simulation, primary, 5000)).toBe(false);
    changes.release();
    expect(commits(simulation, primary)).toBe(true);
  });

  test('while a restarted member is a candidate', () => {
    const { simulation, primary, replica } = shard();
    const changes = hold(simulation, (envelope) => asks(envelope, 'set-in-sync') || asks(envelope, 'renew'));
    restart(replica);
    simulation.until('the start entry', () => simulation.shardOf(primary)!.candidates.length > 0);
    simulation.run(50);
    expect(commits(simulation, primary)).toBe(false);
    changes.release();
    expect(commits(simulation, primary)).toBe(true);
  });

  test('while the replica that min-replicas-to-write needs is not a member yet', () => {
    const { simulation, groups, primary, replica, holdChanges } = shard({ minReplicas: 1 });
    simulation.outcomeOf(replica.order((commands) => commands.replicate(groups[1]![0]!.id)));
    simulation.untilSettled();
    const changes = holdChanges();
    replica.order((commands) => commands.replicate(primary.id));
    changes.arrival();
    expect(commits(simulation, primary)).toBe(false);
    changes.release();
    expect(commits(simulation, primary)).toBe(true);
  });

  test.each([
    ['incarnation', 1, 0],
    ['term', 0, 1],
  ])('on the acknowledgements of another %s', (_, incarnations, terms) => {
    const { simulation, primary, replica, holdChanges } = shard();
    const { myself, myShard } = replica.node.store;
    holdChanges();
    replica.server.replication.copyId = copyIdOf(myself!.incarnation + incarnations, myShard!.term + terms);
    simulation.run(200);
    expect(commits(simulation, primary)).toBe(false);
  });

  test('once its term has ended, although it has not heard of that', () => {
    const { simulation, primary, replica } = shard();
    hold(simulation, ({ from, message }, to) => {
      const isReport = message.type === 'heartbeat' && message.report.stoppedIn > 0;
      return isReport || from === primary.id || to === primary;
    });
    simulation.until('the end of the term', () => replica.stance === 'waiting');
    const { offset } = replica.node.role.report;
    expect([primary.server.serves(SLOT), commits(simulation, primary)]).toEqual([true, false]);
    expect([replica.node.role.report.offset, replica.server.isPaused]).toEqual([offset, true]);
  });
});

test('a primary stops waiting for a replica although its request to add it was lost', () => {
  const { simulation, primary, holdChanges } = shard();
  const changes = holdChanges();
  const added = join(simulation, primary);
  added.order((commands) => commands.replicate(primary.id));
  changes.arrival();
  simulation.separate([primary], [added]);
  expect(commits(simulation, primary, 5000)).toBe(false);
  simulation.filter = null;
  expect(commits(simulation, primary, 3000)).toBe(true);
});

test('a member that was removed below min-replicas-to-write can still be elected', () => {
  const { simulation, primary, replica } = shard({ minReplicas: 1 });
  simulation.separate([primary], [replica]);
  expect(commits(simulation, primary, 4000)).toBe(false);
  expect(simulation.shardOf(primary)!.inSync).toEqual([primary.id]);
  primary.crash();
  simulation.until('the failover', () => replica.stance === 'primary');
  simulation.ledger.verify();
});

test('a primary without the leader stops serving if a candidate could have been elected', () => {
  const { simulation, primary, replica } = shard({ minReplicas: 1 });
  simulation.separate([primary], [replica]);
  commits(simulation, primary, 4000);
  simulation.separate([primary]);
  simulation.run(3000);
  expect(primary.server.serves(SLOT)).toBe(false);
});

test('a new replica counts only once a restart would load its data', () => {
  const { simulation, primary } = cluster(1, 0);
  const added = join(simulation, primary);
  added.order((commands) => commands.replicate(primary.id));
  simulation.until('the first acknowledgement', () => added.server.replication.copyId !== 0);
  expect(added.directory.aof!.base.lists.has(SLOT)).toBe(true);
});

test('a replica does not acknowledge in a term that its file lacks', () => {
  const { simulation, groups, replica } = cluster(2, 2);
  const other = groups[0]![2]!;
  depose(simulation, other);
  failOver(replica, 'default');
  const { replication } = other.server;
  // A node whose disk is full opens no link, so it fills up during the handshake.
  stepUntil(
    simulation,
    'the handshake',
    () => replication.state.primary?.host === replica.ip && replication.state.phase === 'handshake',
  );
  other.isDiskFull = true;
  simulation.until('the link', () => replication.state.phase === 'connected');
  simulation.run(10);
  expect(replication.copyId).toBe(0);
});

describe('a planned failover', () => {
  test('waits until the target has the whole log, so that every write is answered', () => {
    const { simulation, primary, replica } = shard();
    simulation.network.cut(primary.ip, replica.ip);
    const reply = simulation.ledger.send(primary, SLOT, 'append');
    primary.server.deliver(() => {
      const { stance } = primary.node.role;
      if (stance.kind === 'primary') stance.primary.switchover.begin(replica.id);
    });
    simulation.run(500);
    simulation.network.heal();
    simulation.until('the switch', () => replica.stance === 'primary');
    expect(reply.answered).toBe(true);
  });

  test('pauses writes until the entry', () => {
    const { simulation, primary, replica } = shard();
    const request = hold(simulation, (envelope) => asks(envelope, 'switch'));
    failOver(replica, 'default');
    request.arrival();
    expect(commits(simulation, primary, 300)).toBe(false);
  });

  test.each(['primary', 'replica'] as const)(
    'precedes the stop of a %s, and writes do not wait for it',
    (role) => {
      const { simulation, primary, replica } = shard({ nodeTimeout: 15_000 });
      const [stopping, staying] = role === 'primary' ? [primary, replica] : [replica, primary];
      stopping.stop(() => stopping.losePower());
      simulation.until('the stop', () => stopping.process === null);
      expect(commits(simulation, staying, 100)).toBe(true);
    },
  );
});

test('a replica that catches up without a majority does not stop the shard when it dies', () => {
  const { simulation, groups, primary, replica } = cluster(3, 1);
  replica.server.freeze();
  expect(commits(simulation, primary, 3 * simulation.settings.nodeTimeout)).toBe(true);
  for (const host of groups.slice(1).flat()) host.losePower();
  simulation.run(3 * simulation.settings.nodeTimeout);
  replica.server.thaw();
  simulation.run(2000);
  replica.crash();
  expect(commits(simulation, primary, 3 * simulation.settings.nodeTimeout)).toBe(true);
});

test('no migration begins below min-replicas-to-write', () => {
  const { simulation, primary, replica } = cluster(3, 1, { minReplicas: 1 });
  replica.crash();
  simulation.run(2 * simulation.settings.nodeTimeout);
  expect(primary.server.plane.topology.migration.refusal()).toMatch(/min-replicas-to-write/);
});
