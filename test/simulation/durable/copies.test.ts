/** When a node may discard its data, and what it reports about them after a restart. */

import { describe, expect, test } from 'vitest';
import { decodeSaved } from '../../../src/controller/file-format.js';
import { STALE } from '../../../src/controller/metadata/changes.js';
import { copyOf, emptyDirectory } from './data.js';
import type { Host } from './host.js';
import {
  asks,
  cluster,
  commits,
  depose,
  failOver,
  hold,
  join,
  rebootUnsynced,
  restart,
  SLOT,
  stepUntil,
} from './script.js';
import type { Simulation } from './simulation.js';

const lengthOf = ({ server }: Host) => server.lists.get(SLOT)?.length ?? 0;

/** More than the backlog holds. */
function writeMany(simulation: Simulation, primary: Host): void {
  for (let i = 0; i < 70; i++) simulation.ledger.send(primary, SLOT, 'append');
}

/** The replica has the first write only, is cut off from its primary, and is neither member nor candidate. */
function withOutdatedReplica() {
  const parts = cluster(3, 1);
  const { simulation, append, primary, replica } = parts;
  depose(simulation, primary, replica);
  simulation.separate([primary], [replica]);
  restart(replica);
  append(primary);
  simulation.until('the start entry', () => replica.stance === 'replica');
  return parts;
}

describe('a full sync waits for a new incarnation', () => {
  test('on a candidate', () => {
    const { simulation, primary, replica } = cluster(3, 1);
    depose(simulation, primary, replica);
    const requests = hold(simulation, (envelope) => asks(envelope, 'renew') || asks(envelope, 'set-in-sync'));
    restart(replica);
    writeMany(simulation, primary);
    simulation.run(2000);
    expect(lengthOf(replica)).toBe(1);
    requests.release();
    simulation.verify();
  });

  test('on a replica that the primary may have asked to add', () => {
    const { simulation, primary, replica } = withOutdatedReplica();
    const requests = hold(simulation, (envelope) => asks(envelope, 'renew') || asks(envelope, 'set-in-sync'));
    simulation.network.heal();
    requests.arrival();
    replica.server.deliver(() => replica.server.replication.step({ type: 'detach' }));
    writeMany(simulation, primary);
    simulation.run(2500);
    expect(lengthOf(replica)).toBe(2);
    requests.release();
    simulation.verify();
  });

  test('on a replica that has asked to be promoted, which makes that request stale', () => {
    const { simulation, primary, replica } = withOutdatedReplica();
    const command = hold(simulation, (envelope) => asks(envelope, 'command'));
    const outcome = failOver(replica, 'takeover');
    command.arrival();
    simulation.network.heal();
    simulation.until('the full sync', () => lengthOf(replica) === lengthOf(primary));
    command.release();
    expect(simulation.outcomeOf(outcome)).toBe(STALE);
  });
});

describe('a restarted primary', () => {
  test('neither leads nor feeds a replica before its start entry', () => {
    const { simulation, primary, replica } = withOutdatedReplica();
    hold(simulation, ({ from }, to) => from === primary.id || to === primary);
    primary.crash();
    primary.directory.aof = null;
    simulation.network.heal();
    primary.start();
    simulation.run(3000);
    expect([primary.stance, primary.server.serves(SLOT), lengthOf(replica)]).toEqual(['waiting', false, 1]);
  });

  test('remembers that its files were incomplete, also if it crashes at once', () => {
    const { simulation, primary, replica } = cluster(3, 1);
    replica.crash();
    rebootUnsynced(primary);
    simulation.separate([primary]);
    for (let i = 0; i < 2; i++) {
      restart(primary);
      simulation.until('the load', () => primary.server.isLoaded);
    }
    expect(primary.node.role.report.complete).toBe(false);
  });
});

test('a directory from before an earlier restart is not elected while the newer copy is down', () => {
  const { simulation, append, primary, replica } = cluster(3, 1);
  const old = copyOf(replica.directory);
  restart(replica);
  simulation.run(100);
  simulation.untilSettled();
  append(primary);
  primary.crash();
  replica.crash();
  replica.directory = old;
  replica.start();
  simulation.run(8000);
  expect(replica.stance).not.toBe('primary');
  primary.start();
  simulation.verify();
});

test.each(['primary', 'replica'])('a %s of a later term beats a longer log of an earlier one', (role) => {
  const { simulation, append, groups, primary } = cluster(3, 2);
  const others = groups[0]!.slice(1);
  simulation.separate([primary]);
  writeMany(simulation, primary);
  const old = copyOf(primary.directory);
  simulation.until('the failover', () => others.some(({ stance }) => stance === 'primary'));
  simulation.run(4000);
  simulation.network.heal();
  simulation.untilSettled();
  append(others.find(({ stance }) => stance === 'primary')!);
  const lost = others.find(({ stance }) => stance !== role)!;
  for (const host of groups[0]!) host.crash();
  primary.directory = old;
  lost.directory = { ...emptyDirectory(), nodesConf: lost.directory.nodesConf };
  for (const host of groups[0]!) host.start();
  simulation.run(100);
  simulation.verify();
});

describe('when no copy is complete', () => {
  /** Restarts the nodes with incomplete files, and returns the one that is elected. */
  function electedAmong(simulation: Simulation, hosts: Host[]): Host {
    rebootUnsynced(...hosts.filter(({ process }) => process !== null));
    simulation.network.heal();
    for (const host of hosts) host.start();
    simulation.until('the election', () => hosts.some(({ stance }) => stance === 'primary'));
    return hosts.find(({ stance }) => stance === 'primary')!;
  }

  /** The old primary has all three writes. Both replicas have entered a later term since. */
  function afterFailover() {
    const { simulation, append, groups, primary } = cluster(3, 2);
    append(primary);
    append(primary);
    rebootUnsynced(primary);
    const others = groups[0]!.slice(1);
    simulation.until('the failover', () => others.some(({ stance }) => stance === 'primary'));
    simulation.run(4000);
    return { simulation, append, primary, others };
  }

  const keepFirstWrite = ({ directory }: Host) => {
    const { changes } = directory.aof!;
    changes.length = changes.findIndex(({ change }) => change.kind === 'append') + 1;
  };

  test.each(['primary', 'replica'])("a %s's AOF that ends before its term loses to a longer one", (role) => {
    const { simulation, primary, others } = afterFailover();
    const cut = others.find(({ stance }) => stance === role)!;
    const lost = others.find((host) => host !== cut)!;
    rebootUnsynced(...others);
    keepFirstWrite(cut);
    lost.directory.aof = null;
    expect(electedAmong(simulation, [primary, ...others]).name).toBe(primary.name);
    simulation.verify();
  });

  test("such an AOF does not let a deposed primary's longer log beat a later term", () => {
    const { simulation, append, groups, primary } = cluster(3, 2);
    append(primary);
    const others = groups[0]!.slice(1);
    simulation.separate([primary]);
    writeMany(simulation, primary);
    simulation.until('the failover', () => others.some(({ stance }) => stance === 'primary'));
    simulation.run(4000);
    const successor = others.find(({ stance }) => stance === 'primary')!;
    const cut = others.find((host) => host !== successor)!;
    append(successor);
    rebootUnsynced(cut);
    keepFirstWrite(cut);
    expect(electedAmong(simulation, groups[0]!).name).toBe(successor.name);
    simulation.verify();
  });
});

test('a new primary has its term on disk before it takes a write', () => {
  const { simulation, replica } = cluster(1, 1);
  failOver(replica, 'default');
  simulation.until('the switch', () => replica.stance === 'primary');
  const { controller, controllerSynced } = replica.directory;
  const { local } = decodeSaved(Buffer.concat(controller!.slice(0, controllerSynced)))!.saved;
  expect(local.copy.term).toBe(replica.node.store.myShard!.term);
});

test('a replica keeps the first sync after a second CLUSTER REPLICATE through a takeover', () => {
  const { simulation, groups, primary } = cluster(3, 0);
  const firstChoice = groups[1]![0]!;
  const replica = join(simulation, firstChoice);
  depose(simulation, primary, firstChoice);
  simulation.separate([replica], [firstChoice]);
  simulation.outcomeOf(replica.order((commands) => commands.replicate(firstChoice.id)));
  expect(replica.server.replication.state.phase).toBe('connecting');
  simulation.outcomeOf(replica.order((commands) => commands.replicate(primary.id)));
  simulation.network.heal();
  stepUntil(simulation, 'the sync', () => replica.server.replication.fullSyncs > 0);
  primary.crash();
  expect([simulation.outcomeOf(failOver(replica, 'takeover')), lengthOf(replica)]).toEqual([null, 1]);
});

test('a replica that crashes before it learns of its membership replaces a lost primary', () => {
  const { simulation, append, primary } = cluster(5, 0);
  const replica = join(simulation, primary);
  depose(simulation, primary, replica);
  const request = hold(simulation, (envelope) => asks(envelope, 'set-in-sync'));
  replica.order((commands) => commands.replicate(primary.id));
  request.arrival();
  request.release();
  hold(simulation, (_, to) => to === replica);
  stepUntil(simulation, 'the entry', () => primary.node.store.myShard!.inSync.includes(replica.id));
  append(primary);
  expect(replica.node.store.myShard!.inSync).toEqual([primary.id]);
  primary.crash();
  restart(replica);
  simulation.filter = null;
  simulation.until('the failover', () => replica.stance === 'primary');
  expect(lengthOf(replica)).toBe(2);
});

test('an incomplete candidate that joins after a partial sync and crashes replaces a lost primary', () => {
  const { simulation, append, primary, replica } = cluster(3, 1, { minReplicas: 1 });
  depose(simulation, primary, replica);
  const isMember = () => primary.node.store.myShard!.inSync.includes(replica.id);
  rebootUnsynced(replica);
  simulation.until('the removal', () => !isMember());
  const request = hold(simulation, (envelope) => asks(envelope, 'set-in-sync'));
  replica.start();
  stepUntil(simulation, 'the load', () => replica.server.isLoaded);
  // As after loading an RDB file, which has the replication ID.
  replica.server.replication.id = primary.server.replication.id;
  replica.server.deliver(() => replica.server.replication.step({ type: 'restored' }));
  request.arrival();
  request.release();
  hold(simulation, (_, to) => to === replica);
  stepUntil(simulation, 'the entry', isMember);
  append(primary);
  expect([replica.server.replication.fullSyncs, replica.node.store.myShard!.inSync]).toEqual([
    0,
    [primary.id],
  ]);
  primary.crash();
  restart(replica);
  simulation.filter = null;
  simulation.until('the failover', () => replica.stance === 'primary');
  expect(lengthOf(replica)).toBe(2);
});

test('a member that has diverged is not elected', () => {
  const { simulation, primary, replica } = cluster(3, 1);
  replica.server.hasDiverged = true;
  primary.crash();
  simulation.run(5000);
  expect(replica.stance).not.toBe('primary');
});

test("another shard's data count for nothing in an election, and are deleted by a takeover", () => {
  const { simulation, groups, replica } = cluster(3, 1);
  const other = groups[1]![0]!;
  depose(simulation, replica, other);
  simulation.separate([replica], [other]);
  simulation.outcomeOf(replica.order((commands) => commands.replicate(other.id)));
  expect(replica.node.role.report).toMatchObject({ term: 0, offset: 0, complete: false });
  expect([simulation.outcomeOf(failOver(replica, 'takeover')), lengthOf(replica)]).toEqual([null, 0]);
});

test('a primary that was forgotten commits nothing, and keeps its keys also when it is met', () => {
  const { simulation, groups, primary } = cluster(3, 1);
  const other = groups[1]![0]!;
  simulation.outcomeOf(other.order((commands) => commands.forget(primary.id, 'test')));
  simulation.run(100);
  simulation.meet(other, primary);
  expect([commits(simulation, primary), primary.stance, lengthOf(primary)]).toEqual([false, 'apart', 1]);
});
