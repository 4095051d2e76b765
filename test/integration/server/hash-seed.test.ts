/** hash-seed: a SCAN cursor is valid on every server with the same seed. */
import { describe, expect, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import type { RespClient } from '../../support/resp-client.js';

async function fill(...seeds: (string | undefined)[]) {
  const servers = [];
  for (const seed of seeds) {
    const server = await startKvasir(seed === undefined ? [] : ['--hash-seed', seed]);
    const client = await server.connect();
    await client.pipeline(Array.from({ length: 200 }, (_, i) => ['SET', `key:${i}`, 'v']));
    servers.push({ server, client });
  }
  return servers;
}

/** The keys that a full SCAN finds when each step goes to another server. */
async function scanned(clients: RespClient[]): Promise<Set<string>> {
  const keys = new Set<string>();
  let cursor = '0';
  let turn = 0;
  do {
    const client = clients[turn++ % clients.length]!;
    const [next, found] = (await client.send('SCAN', cursor)) as [string, string[]];
    for (const key of found) keys.add(key);
    cursor = next;
  } while (cursor !== '0');
  return keys;
}

const order = async (client: RespClient) =>
  String((await client.send('SCAN', '0', 'COUNT', '1000')) as unknown[]);

describe('hash-seed', () => {
  test('the same seed gives the same order, and a scan can continue on the other server', async () => {
    const members = await fill('a seed', 'a seed');
    const clients = members.map(({ client }) => client);
    expect(await order(clients[0]!)).toBe(await order(clients[1]!));
    // Extra keys give one server a larger table.
    await clients[1]!.pipeline(Array.from({ length: 5000 }, (_, i) => ['SET', `more:${i}`, 'v']));
    const found = await scanned(clients);
    for (let i = 0; i < 200; i++) expect(found).toContain(`key:${i}`);
    for (const { server } of members) await server.stop();
  });

  test('another seed, or none, gives another order', async () => {
    const members = await fill('a seed', 'another', undefined);
    const orders = await Promise.all(members.map(({ client }) => order(client)));
    expect(new Set(orders).size).toBe(3);
    for (const { server } of members) await server.stop();
  });
});
