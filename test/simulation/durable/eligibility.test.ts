/** When an outdated replica may lead, and which nodes may join. */
import { expect, test } from 'vitest';
import type { Host } from './host.js';
import { cluster, commits, failOver, restart, SLOT } from './script.js';
import { PORT } from './server.js';
import { Simulation } from './simulation.js';

const statusOf = ({ server }: Host) => server.plane.topology.durableStatus;

function logged(simulation: Simulation, { name }: Host, text: RegExp): void {
  simulation.until(`${text}`, () =>
    simulation.lines.some((line) => line.split(' ')[1] === name && text.test(line)),
  );
}

test('a replica that lacks a write is not elected, until the operator takes over', () => {
  const { simulation, append, primary, replica } = cluster(3, 1);
  replica.server.freeze();
  append(primary);
  expect(statusOf(primary).inSyncReplicas).toEqual([]);
  primary.crash();
  replica.server.thaw();
  logged(simulation, replica, /unable to failover: I am not in the in-sync set/);
  expect(simulation.outcomeOf(failOver(replica, 'force'))).toMatch(/not in sync/);
  simulation.run(10_000);
  expect(replica.stance).toBe('replica');

  expect(simulation.outcomeOf(failOver(replica, 'takeover'))).toBeNull();
  // A takeover may lose acknowledged writes.
  simulation.ledger.shown.clear();
  simulation.until('the promotion', () => replica.server.serves(SLOT));
  append(replica);
  expect(statusOf(replica).mode).toBe('in-force');
});

test('an outdated replica is preferred to a primary that has lost everything', () => {
  const simulation = new Simulation(1);
  const [primary, replica] = simulation.form(1, 1, () => 'none')[0] as [Host, Host];
  expect(commits(simulation, primary)).toBe(true);
  replica.server.freeze();
  simulation.until('its removal from the set', () => simulation.shardOf(primary)!.inSync.length === 1);
  restart(primary);
  simulation.run(10_000);
  expect(statusOf(primary).reason).toBe(`waiting for ${replica.ip}:${PORT}, which may have newer data`);
  replica.server.thaw();
  simulation.verify();
  expect(replica.stance).toBe('primary');
});

test('a node without the mode is refused, and the guarantee stays', () => {
  const { simulation, append, primary, replica } = cluster(2, 1);
  const stranger = simulation.addHost();
  stranger.configure({ wantsController: false });
  stranger.start();
  simulation.until('the start', () => stranger.server.isLoaded);
  simulation.meet(stranger, primary);
  logged(simulation, primary, /Refusing to meet .* durable-replication yes/);
  expect(primary.server.plane.topology.view.table.count).toBe(4);
  append(primary);
  expect(statusOf(replica).inSync).toBe(true);
  primary.crash();
  simulation.until('the failover', () => replica.server.serves(SLOT));
  simulation.ledger.verify();
});
