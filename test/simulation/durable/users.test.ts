/** Shared users under single faults. The random scenarios change them too. */
import { expect, test } from 'vitest';
import type { Host } from './host.js';
import { asks, cluster, depose, failOver, hold, join } from './script.js';
import type { Simulation } from './simulation.js';

function change(simulation: Simulation, host: Host) {
  const outcome = simulation.users.change(host);
  simulation.until('the reply', () => 'refusal' in outcome);
  return outcome.refusal;
}

const logged = (simulation: Simulation, text: string) =>
  simulation.until(text, () => simulation.lines.some((line) => line.includes(text)));

test('all nodes have a change at its reply, and keep it through a power loss', () => {
  const { simulation, replica } = cluster(2, 1, { sharesUsers: true });
  expect(change(simulation, replica)).toBeNull();
  expect(replica.node.users.lagging).toEqual([]);
  for (const host of simulation.hosts) {
    host.losePower();
    host.start();
    expect(host.server.users.lines()).toContain('user u1 on');
  }
});

test('a node that cannot save a change applies it, and is listed until it can', () => {
  const { simulation, primary, replica } = cluster(1, 2, { sharesUsers: true });
  depose(simulation, replica);
  replica.isDiskFull = true;
  expect(change(simulation, primary)).toBeNull();
  expect(replica.server.users.lines()).toContain('user u1 on');
  expect(primary.node.users.lagging).toEqual([`${replica.ip}:6379`]);
  replica.isDiskFull = false;
  simulation.verify();
});

test('a change between the offer of its node and the last offer is not undone', () => {
  const { simulation, primary, replica } = cluster(1, 2);
  depose(simulation, replica);
  const offer = hold(simulation, (envelope) => asks(envelope, 'command') && envelope.from === replica.id);
  for (const host of simulation.hosts) host.configure({ sharesUsers: true });
  offer.arrival();
  expect(change(simulation, primary)).toBeNull();
  offer.release();
  logged(simulation, 'differs from this node in user u1');
  expect(simulation.state!.users).toBeNull();
  expect(primary.server.users.lines()).toContain('user u1 on');
});

test('a new node takes the users of the cluster, and one with other users is refused', () => {
  const { simulation, primary } = cluster(1, 2, { sharesUsers: true });
  change(simulation, primary);
  expect(join(simulation, primary).server.users.lines()).toContain('user u1 on');

  const other = simulation.addHost();
  other.start();
  simulation.until('its own users', () => other.server.users.isShared);
  change(simulation, other);
  simulation.meet(other, primary);
  logged(simulation, 'the clusters have different users');
  other.configure({ sharesUsers: false });
  simulation.meet(primary, other);
  logged(simulation, 'only one of the clusters shares its users');
  simulation.run(2000);
  expect(other.node.store.state.nodes.size).toBe(1);
});

test('users change again after a TAKEOVER, and the nodes that return follow', () => {
  const { simulation, primary, replica } = cluster(1, 2, { sharesUsers: true });
  change(simulation, primary);
  for (const host of simulation.hosts) if (host !== replica) host.crash();
  simulation.run(3000);
  expect(change(simulation, replica)).toContain('no majority');
  expect(simulation.outcomeOf(failOver(replica, 'takeover'))).toBeNull();
  expect(change(simulation, replica)).toBeNull();
  for (const host of simulation.hosts) host.start();
  simulation.users.verify();
  expect(primary.server.users.lines()).toEqual(['user default on', 'user u1 on', 'user u3 on']);
});

test('only the node that a reply has not waited for closes its revoked clients', () => {
  const { simulation, primary, replica } = cluster(1, 2, { sharesUsers: true, nodeTimeout: 60_000 });
  depose(simulation, replica);
  for (const { server } of simulation.hosts) server.users.timesLate = 0;
  const messages = hold(simulation, (_, to) => to === replica);
  expect(change(simulation, primary)).toBeNull();
  expect(simulation.state!.nodes.get(replica.id)!.health).toBe('up');
  messages.release();
  simulation.verify();
  const late = simulation.hosts.filter(({ server }) => server.users.timesLate > 0);
  expect(late.map(({ id }) => id)).toEqual([replica.id]);
});
