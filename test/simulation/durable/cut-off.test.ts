/** A primary that reaches every node but the controller's leader. */
import { expect, test } from 'vitest';
import { cluster, depose } from './script.js';

test('a voter asks the others about a silent leader before its own election timeout', () => {
  const { simulation, primary, replica } = cluster(1, 2);
  depose(simulation, ...simulation.hosts.filter((host) => host !== replica));
  simulation.run(2000);
  // The leader's appends still arrive, so that timeout never ends.
  simulation.filter = (to, { from, message }) =>
    to === replica && from === primary.id && message.type === 'heartbeat' ? 'taken' : 'pass';
  const { term } = primary.node.store.myShard!;
  simulation.run(5000);
  expect(simulation.leader === replica).toBe(false);
  expect(primary.node.store.myShard).toMatchObject({ primary: primary.id, term });
});
