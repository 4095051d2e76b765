/** A sole voter needs no vote, so it must not lead from a directory that is out of date. */
import { expect, test } from 'vitest';
import { copyOf } from './data.js';
import { join } from './script.js';
import { Simulation } from './simulation.js';

function pair() {
  const simulation = new Simulation(1, {});
  const [primary, replica] = simulation.form(1, 1)[0]!;
  simulation.run(2000);
  simulation.untilSettled();
  expect(simulation.state!.voters).toEqual([primary!.node.store.raft.key]);
  return { simulation, primary: primary!, replica: replica! };
}

test('a copy of its directory does not lead while the original does', () => {
  const { simulation, primary } = pair();
  const twin = simulation.addHost();
  twin.directory = copyOf(primary.directory);
  twin.start();
  // Long enough for the copy's search for a leader to reach its longest interval.
  simulation.run(70_000);
  expect([twin.node.store.raft.isLeader, twin.stance, primary.stance]).toEqual([false, 'waiting', 'primary']);
});

test.each(['reachable', 'cut off'])(
  'a copy of its directory does not lead beside a leader that joined later and is %s',
  (leaderIs) => {
    const { simulation, primary, replica } = pair();
    const backup = copyOf(primary.directory);
    const third = join(simulation, primary);
    simulation.untilSettled();
    primary.server.deliver(() => primary.node.store.raft.transferTo(third.node.store.raft.key));
    simulation.until('the new leader', () =>
      [primary, replica].every(({ node }) => node.session.isConnected && node.session.leader === third.id),
    );
    const twin = simulation.addHost();
    twin.directory = backup;
    if (leaderIs === 'cut off') {
      simulation.separate([twin], [third]);
      simulation.filter = (to, { message }) => (to === twin && message.type === 'state' ? 'taken' : 'pass');
    }
    twin.start();
    simulation.run(10_000);
    expect([twin.node.store.raft.isLeader, twin.stance]).toEqual([false, 'waiting']);
    if (leaderIs === 'reachable') expect(twin.node.session.isCopy).toBe(true);
  },
);

test('after a rollback it continues from the state of the other node, and loses no write', () => {
  const { simulation, primary, replica } = pair();
  const backup = copyOf(primary.directory);
  replica.crash();
  replica.start();
  simulation.run(100);
  simulation.untilSettled();
  const reply = simulation.ledger.send(primary, 100, 'append');
  simulation.until('the reply', () => reply.answered);
  primary.crash();
  primary.directory = backup;
  primary.start();
  simulation.run(100);
  simulation.verify();
});

test('after a restart it leads as soon as the other node says that it has no leader', () => {
  const { simulation, primary } = pair();
  primary.crash();
  simulation.run(50);
  primary.start();
  expect(simulation.until('the election', () => primary.node.store.raft.isLeader)).toBeLessThan(300);
});

test.each([2, 3])('a directory from when it was alone rejoins a cluster of %i, whose writes stay', (size) => {
  const simulation = new Simulation(1, {});
  const first = simulation.form(1, 0)[0]![0]!;
  const backup = copyOf(first.directory);
  for (let i = 1; i < size; i++) {
    const host = simulation.addHost();
    host.start();
    simulation.until('the start', () => host.server.isLoaded);
    simulation.meet(first, host);
    simulation.until('the meeting', () => host.server.plane.topology.commands.find(first.id));
    host.order((commands) => commands.replicate(first.id));
  }
  simulation.run(500);
  simulation.untilSettled();
  const reply = simulation.ledger.send(first, 100, 'append');
  simulation.until('the reply', () => reply.answered);
  first.crash();
  first.directory = backup;
  first.start();
  simulation.run(500);
  simulation.verify();
});
