/** Every node restarts at another address, as under Docker Compose. */
import { expect, test } from 'vitest';
import { Simulation } from './simulation.js';

function stopped() {
  const simulation = new Simulation(1, {});
  simulation.form(3, 1);
  const { hosts } = simulation;
  const other = hosts.find(({ node }) => !simulation.state!.voters.includes(node.store.raft.key))!;
  const reply = simulation.ledger.send(
    simulation.hostOf(
      [...simulation.state!.shards.values()].find(({ slots }) => slots[0]![0] === 0)!.primary,
    ),
    100,
    'append',
  );
  simulation.until('the reply', () => reply.answered);
  for (const host of hosts) host.losePower();
  return { simulation, hosts, other };
}

test('the cluster recovers once one node, even one that does not vote, has met all others', () => {
  const { simulation, hosts, other } = stopped();
  for (const host of hosts) host.moveTo(simulation.newIp());
  for (const host of hosts) host.start();
  simulation.run(3000);
  expect(simulation.leader).toBeUndefined();
  for (const host of hosts) if (host !== other) simulation.meet(other, host);
  simulation.verify();
});

test('it recovers by itself if the nodes have only exchanged addresses', () => {
  const { simulation, hosts } = stopped();
  const ips = hosts.map(({ ip }) => ip);
  for (const host of hosts) host.moveTo(simulation.newIp());
  for (const [i, host] of hosts.entries()) host.moveTo(ips.at(i - 1)!);
  for (const host of hosts) host.start();
  simulation.verify();
});
