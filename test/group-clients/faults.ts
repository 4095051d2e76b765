/** The faults that clients of a group must survive. */
import { expect } from 'vitest';
import { type GroupNode, NAME, primaryAmong } from '../support/group.js';
import { drop } from './firewall.js';

/** A client's name, and a function that lists the numbers that it has had acknowledged. */
export type Writer = readonly [name: string, acknowledged: () => string[]];

type Fault = (primary: GroupNode, others: GroupNode[]) => Promise<unknown>;

/** Waits until each client has had `count` more writes acknowledged. */
export async function expectProgress(
  clients: readonly Writer[],
  count: number,
  message: string,
): Promise<void> {
  const before = clients.map(([, numbers]) => numbers().length);
  const stuck = () =>
    clients.filter(([, numbers], i) => numbers().length < before[i]! + count).map(([name]) => name);
  await expect.poll(stuck, { message, interval: 250 }).toEqual([]);
}

/** Cause them in this order, each on a settled group. `progress` waits until all clients write again. */
export function groupFaults(
  nodes: readonly GroupNode[],
  progress: (message: string) => Promise<void>,
): Record<string, Fault> {
  const stop = (signal: NodeJS.Signals) => async (primary: GroupNode) => {
    await primary.kill(signal);
    await progress(`after ${signal}`);
    await primary.start();
  };
  return {
    'SENTINEL FAILOVER': (primary, others) =>
      primary.send('SENTINEL', 'FAILOVER', NAME).then(() => primaryAmong(others)),
    crash: stop('SIGKILL'),
    shutdown: stop('SIGTERM'),
    async freeze(primary, others) {
      primary.signal('SIGSTOP');
      await primaryAmong(others);
      primary.signal('SIGCONT');
    },
    async FAILOVER(primary, others) {
      await primary.send('FAILOVER');
      await primaryAmong(others);
    },
    async 'FAILOVER TO'(primary) {
      const first = nodes[0]!;
      if (primary !== first) await primary.send('FAILOVER', 'TO', first.host, first.port);
      await primaryAmong([first]);
    },
    // Clients still reach the former primary, and must leave it by themselves. It is also the Sentinel that they ask first.
    async partition({ host }, others) {
      expect(host).toBe(nodes[0]!.host);
      const rest = `{ ${others.map((node) => node.host).join()} }`;
      const heal = drop(`ip saddr ${host} ip daddr ${rest}`, `ip saddr ${rest} ip daddr ${host}`);
      await primaryAmong(others);
      await progress('during the partition');
      heal();
    },
    async restart() {
      await Promise.all(nodes.map((node) => node.kill()));
      await Promise.all(nodes.map((node) => node.start()));
    },
  };
}
