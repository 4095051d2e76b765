/** Adds a node to a group, and removes it again while clients write. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseGroup } from '../../../src/client/cluster/group.js';
import type { Random } from '../../interop/differential/random.js';
import { eventually } from '../walk/process.js';
import type { Cluster, Node } from './cluster.js';
import { GROUP_NAME } from './plan.js';

const RETRY_MS = 300;

export async function visitGroup(
  cluster: Cluster,
  random: Random,
  durationMs: number,
  joined?: (guest: Node) => void,
): Promise<void> {
  const { patienceMs } = cluster.settings;
  const guest = cluster.addGuest(0);
  guest.isWitness = random.chance(0.3);
  await cluster.start(guest);
  const other = random.pick(cluster.nodes);
  // A primary that is demoted closes its clients, the control connection included.
  const info = () => other.process.info('group').catch(() => other.process.info('group'));
  const record = async () => parseGroup(await info())!.nodes.find(({ id }) => id === guest.id);
  await eventually(
    () => `${guest.name} does not join`,
    patienceMs,
    async () => (await record()) !== undefined,
  );
  joined?.(guest);
  await sleep(durationMs);
  const leaves = random.chance(0.5);
  await eventually(
    () => `${guest.name} is not removed`,
    patienceMs,
    async () => {
      const role = (await record())?.role;
      if (role === undefined) return true;
      if (role === 'primary') await cluster.order(other, 'SENTINEL', 'FAILOVER', GROUP_NAME);
      else if (leaves) await cluster.order(guest, 'GROUP', 'LEAVE');
      else await cluster.order(other, 'GROUP', 'FORGET', guest.id);
      await sleep(RETRY_MS);
      return false;
    },
  );
  // Its relays may still be passing on replies.
  await cluster.shutDown(guest);
  await cluster.removeGuest(guest);
}
