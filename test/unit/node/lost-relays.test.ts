import { expect, test } from 'vitest';
import type { ControllerNode } from '../../../src/controller/node/controller-node.js';
import { LostRelays } from '../../../src/node/lost-relays.js';
import type { RoutesDependencies } from '../../../src/node/routes.js';

test('the blocked clients of a lost host are closed, but not those beside a node that was stopped', async () => {
  const closed: string[] = [];
  const relays = new LostRelays(
    {
      boundary: { wrap: (_task: string, _policy: string, work: unknown) => work },
      config: { log: () => {} },
      native: { reactor: { closeBlockedClientsOf: (ip: string) => closed.push(ip) } },
    } as unknown as RoutesDependencies,
    false,
  );
  const nodes = [
    { health: 'gone', description: { ip: '127.0.0.2', leaving: true } },
    { health: 'gone', description: { ip: '127.0.0.3', leaving: false } },
    { health: 'gone', description: { ip: '127.0.0.4', leaving: true, failingDisk: true } },
    { health: 'failed', description: { ip: '127.0.0.5', leaving: true } },
  ];
  const node = { store: { state: { nodes: new Map(nodes.entries()) } }, table: { verdictOn: () => 'lost' } };
  relays.update(node as unknown as ControllerNode);
  await expect.poll(() => closed.sort()).toEqual(['127.0.0.3', '127.0.0.4', '127.0.0.5']);
});
