/** A client that half-closes while the cluster changes an index for it. */
import { once } from 'node:events';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Member, startCluster } from '../../support/cluster.js';

let node: Member;
beforeAll(async () => {
  [node] = (await startCluster(1, 0, [])) as [Member];
});
afterAll(() => node.server.kill());

const PAUSE = ['CLIENT', 'PAUSE', 600_000, 'WRITE'];
const blocked = (count: number) =>
  expect.poll(() => node.client.send('INFO', 'clients')).toContain(`blocked_clients:${count}\r\n`);

test('the change and the writes behind it run', async () => {
  const client = await node.server.connect();
  const replies = client.pipeline([
    ['FT.CREATE', 'old', 'SCHEMA', 'f', 'TAG'],
    ['HSET', 'key', 'f', 'value'],
    ['FT.DROPINDEX', 'old'],
  ]);
  await once(client.socket.end(), 'finish');
  expect(await replies).toEqual(['OK', 1, 'OK']);
  expect(await node.client.send('FLUSHALL')).toBe('OK');
});

test('the deletion of documents does not wait for the writes behind it', async () => {
  const [client, pauser] = await Promise.all([node.server.connect(), node.server.connect()]);
  await client.pipeline([['FT.CREATE', 'index', 'SCHEMA', 'f', 'TAG'], ['HSET', 'key', 'f', 'old'], PAUSE]);
  const replies = client.pipeline([
    ['FT.DROPINDEX', 'index', 'DD'],
    ['HSET', 'key', 'f', 'new'],
  ]);
  await blocked(1);
  // The second pause begins just after the command, and holds its deletion.
  const paused = pauser.pipeline([['SET', 'other', 1], PAUSE]);
  await blocked(2);
  await node.client.send('CLIENT', 'UNPAUSE');
  await paused;
  await blocked(2);
  await once(client.socket.end(), 'finish');
  await node.client.send('CLIENT', 'UNPAUSE');
  expect(await replies).toEqual(['OK', 1]);
  expect(await node.client.send('HGET', 'key', 'f')).toBe('new');
});
