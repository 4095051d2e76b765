import { expect, test } from 'vitest';
import { LostRelays } from '../../../src/group/lost-relays.js';
import type { Member } from '../../../src/group/member.js';
import type { PrimaryPortDependencies } from '../../../src/group/primary-port.js';

test('the blocked clients of a lost host are closed, but not those beside a node that was stopped', async () => {
  const closed: string[] = [];
  const relays = new LostRelays({
    boundary: { wrap: (_task: string, _policy: string, work: unknown) => work },
    config: { log: () => {} },
    native: { reactor: { closeBlockedClientsOf: (ip: string) => closed.push(ip) } },
  } as unknown as PrimaryPortDependencies);
  const nodes = [
    { health: 'gone', description: { ip: '127.0.0.2', leaving: true } },
    { health: 'gone', description: { ip: '127.0.0.3', leaving: false } },
    { health: 'gone', description: { ip: '127.0.0.4', leaving: true, failingDisk: true } },
    { health: 'failed', description: { ip: '127.0.0.5', leaving: true } },
  ];
  const node = { store: { state: { nodes: new Map(nodes.entries()) } }, table: { verdictOn: () => 'lost' } };
  relays.update({ node } as unknown as Member);
  await expect.poll(() => closed.sort()).toEqual(['127.0.0.3', '127.0.0.4', '127.0.0.5']);
});
