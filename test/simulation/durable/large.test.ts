/** A cluster that is large enough for the leader to spread out its updates. */
import { expect, test } from 'vitest';
import { Simulation } from './simulation.js';

test('entries reach the shards that they concern at once, and the others with their next heartbeat', () => {
  const simulation = new Simulation(1, { nodeTimeout: 15_000, sharesUsers: true });
  const groups = simulation.form(34, 1);
  const isVoter = ({ node }: (typeof groups)[0][0]) => simulation.state!.voters.includes(node.store.raft.key);
  const [primary, replica] = groups.find((hosts) => !hosts.some(isVoter))!;
  // A change of users concerns all nodes.
  const change = simulation.users.change(replica!);
  simulation.until('the reply', () => 'refusal' in change);
  expect(change.refusal).toBeNull();
  expect(replica!.node.users.lagging).toEqual([]);
  simulation.users.verify();
  simulation.run(3000);
  // An election must not wait for new connections.
  const voters = simulation.hosts.filter(isVoter);
  simulation.until('links between all voters', () =>
    voters.every((a) =>
      voters.every((b) => a === b || [...a.server.sockets].some(({ peerIp }) => peerIp === b.ip)),
    ),
  );
  primary!.crash();
  expect(simulation.until('the failover', () => replica!.stance === 'primary')).toBeLessThan(500);
  const informed = () =>
    simulation.hosts.filter(
      (host) => host.process && host.node.store.state.shardOf(replica!.id)!.primary === replica!.id,
    );
  expect(informed().length).toBeLessThan(30);
  simulation.run(3200);
  expect(informed()).toHaveLength(67);

  const leader = simulation.leader!;
  const victims = groups.filter(
    (hosts, i) => hosts[0] !== primary && (hosts.includes(leader) || (i < 16 && !hosts.some(isVoter))),
  );
  const { index } = simulation.state!;
  const survivors = victims.map(
    (hosts) => hosts.find((host) => host !== (hosts.includes(leader) ? leader : hosts[0]))!,
  );
  for (const host of victims.flat()) if (!survivors.includes(host)) host.crash();
  expect(
    simulation.until('the failovers', () => survivors.every(({ stance }) => stance === 'primary')),
  ).toBeLessThan(2000);
  expect(simulation.state!.index - index).toBeLessThan(victims.length);
}, 120_000);
