/** What nodes conclude from pulses and probes, with the default timeouts. */
import { expect, test } from 'vitest';
import { listPeers, planeOf } from './group-scenario.js';
import { asks, cluster, commits, depose, failOver, hold, join, SLOT, stop } from './script.js';
import { longestOutage } from './service.js';
import { Simulation } from './simulation.js';
import { steadyShard } from './single-fault.js';

test.each(['group', 'cluster'] as const)('a %s takes writes as soon as its network is back', (kind) => {
  const { simulation, primary } = steadyShard(kind);
  simulation.network.backsOff = true;
  for (const host of simulation.hosts) simulation.separate([host]);
  commits(simulation, primary, 5000);
  simulation.network.heal();
  expect(longestOutage(simulation, SLOT, 1500)).toBeLessThan(1000);
});

test('a replica that pauses again and again stays ready on every node', () => {
  const { simulation, primary, replicas } = steadyShard('group');
  for (let i = 0; i < 8; i++) {
    replicas[0].server.pause(150);
    commits(simulation, primary, 5000);
  }
  expect(simulation.shardOf(primary)!.inSync).not.toContain(replicas[0].id);
  expect(simulation.hosts.map((host) => planeOf(host).member!.readers.has(replicas[0].id))).toEqual([
    true,
    true,
    true,
  ]);
});

test('short pauses leave a majority of five nodes in sync', () => {
  const { simulation, primary, groups } = cluster(1, 4, { nodeTimeout: 15_000 });
  simulation.until('the primary to lead the controller', () => simulation.leader === primary);
  for (const { server } of groups[0]!.slice(2)) {
    server.pause(150);
    commits(simulation, primary, 500);
  }
  expect(simulation.shardOf(primary)!.inSync.length).toBeGreaterThanOrEqual(3);
});

test.each([
  ['primary', 0],
  ['primary', 3000],
  ['replica', 0],
  ['replica', 3000],
])('a %s that stops %d ms after another node has frozen leaves the third serving', (role, delay) => {
  const { simulation, primary, replicas } = steadyShard('group');
  const [stopping, staying] = role === 'primary' ? [primary, replicas[1]] : [replicas[1], primary];
  replicas[0].server.freeze();
  simulation.run(delay);
  stop(simulation, stopping);
  expect(commits(simulation, staying)).toBe(true);
});

test('a primary that stops waits for the full sync of its only replica', () => {
  const { simulation, primary } = cluster(3, 0, { nodeTimeout: 15_000 });
  const replica = join(simulation, primary);
  replica.syncLoadMs = 8000;
  replica.order((commands) => commands.replicate(primary.id));
  simulation.until('the sync', () => primary.server.replication.replicas.length > 0);
  stop(simulation, primary);
  expect(commits(simulation, replica)).toBe(true);
});

test('nodes that stopped cleanly start at new addresses without the node timeout', () => {
  const { simulation } = steadyShard('group');
  const { hosts } = simulation;
  for (const host of hosts) host.stop();
  simulation.until('the stops', () => hosts.every(({ process }) => process === null));
  for (const host of hosts) host.moveTo(simulation.newIp());
  listPeers(simulation);
  for (const host of hosts) host.start();
  expect(simulation.until('rest', () => simulation.unsettled === null)).toBeLessThan(6000);
});

test.each(['012', '102', '120'].flatMap((order) => [0, 1, 2].map((lost) => [order, lost] as const)))(
  'a group stopped in the order %s comes back without node %d, if another has a complete copy',
  (order, lost) => {
    const { simulation, primary, replicas } = steadyShard('group');
    const hosts = [primary, ...replicas];
    commits(simulation, primary);
    for (const place of order) {
      hosts[Number(place)]!.stop();
      // The last node could have taken writes alone, had it run for longer.
      simulation.run(Number(order[2]) === lost ? 1500 : 7000);
    }
    simulation.until('the stops', () => hosts.every(({ process }) => process === null));
    simulation.hosts = hosts.filter((_, place) => place !== lost);
    for (const host of simulation.hosts) host.start();
    const serving = () => simulation.hosts.find(({ server }) => server.serves(SLOT));
    simulation.until('a primary', serving, 25_000);
    expect(commits(simulation, serving()!)).toBe(true);
    simulation.ledger.verify();
  },
);

test('the request of a switch that has timed out is refused when it arrives', () => {
  const { simulation, primary, replica } = cluster(3, 1);
  depose(simulation, primary);
  const requests = hold(simulation, (envelope) => asks(envelope, 'switch'));
  failOver(replica, 'default');
  requests.arrival();
  expect(commits(simulation, primary, 1500)).toBe(true);
  requests.release();
  simulation.run(500);
  expect(primary.stance).toBe('primary');
});

test('while a cluster forms, a busy primary is kept and a dead one is replaced', () => {
  const simulation = new Simulation(1);
  const primary = simulation.addHost();
  primary.start();
  simulation.run(100);
  const [replica] = [join(simulation, primary), join(simulation, primary)];
  replica.order((commands) => commands.replicate(primary.id));
  simulation.run(3000);
  primary.server.freeze();
  simulation.run(8000);
  expect(replica.stance).toBe('replica');
  primary.crash();
  simulation.until('the failover', () => replica.stance === 'primary', 3000);
});

test('a stopping primary passes over a successor that answers pulses but acknowledges nothing', () => {
  const { simulation, primary, replicas } = steadyShard('group');
  const leading = primary.node.role.leading!;
  const paused = leading.switchover.successor!.id;
  const linkOf = leading.linkOf.bind(leading);
  leading.linkOf = (id) => (id === paused ? { ...linkOf(id)!, ackOffset: -1 } : linkOf(id));
  primary.stop();
  simulation.run(900);
  expect(replicas.find(({ id }) => id !== paused)!.stance).toBe('primary');
});

test("a stopping primary waits for a slow change of the controller's leader", () => {
  const { simulation, primary } = steadyShard('group');
  const release = simulation.clock.now + 800;
  simulation.filter = (_, { message }, deliver) => {
    const isHeld = message.type === 'echo' || message.type === 'update';
    if (!isHeld || simulation.clock.now >= release) return 'pass';
    simulation.clock.after(release - simulation.clock.now, deliver);
    return 'taken';
  };
  primary.node.session.renew();
  let stance = '';
  primary.stop(() => {
    stance = primary.stance;
    primary.crash();
  });
  simulation.until('the stop', () => stance !== '');
  expect(stance).toBe('replica');
});

test('a successor that stops before its first commit keeps its stopping members electable', () => {
  const { simulation, primary, replicas } = steadyShard('cluster');
  const [successor, other] = replicas;
  other.fsyncMs = 5000;
  primary.server.deliver(() => primary.node.role.leading!.switchover.begin(successor.id));
  simulation.until('the switch', () => successor.stance === 'primary');
  const ids = [primary.id, successor.id, other.id];
  for (const host of [primary, other, successor]) host.server.deliver(() => host.node.departure.begin(false));
  simulation.run(2000);
  const { inSync, candidates } = simulation.state!.shardOf(ids[0]!)!;
  expect([...inSync, ...candidates].sort()).toEqual(ids.sort());
});
