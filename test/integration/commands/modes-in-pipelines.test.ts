/** A mode that begins in the middle of a pipeline applies from the next request on, although modes are tested once per batch. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { encodeCommand, type RespClient } from '../../support/resp-client.js';

let server: RunningKvasir;
let client: RespClient;
let admin: RespClient;

beforeAll(async () => {
  server = await startKvasir([]);
  admin = await server.connect();
});
afterAll(() => server.stop());
beforeEach(async () => {
  await admin.send('CONFIG', 'SET', 'min-replicas-to-write', '0', 'maxmemory', '0', 'requirepass', '');
  await admin.send('FLUSHALL');
  client = await server.connect();
  return () => client.close();
});

const words = (lines: string[]): string[][] => lines.map((line) => line.split(' '));
const afterWrite = (...lines: string[]) => client.pipeline(words(['SET k before', ...lines]));

test.each([
  ['NOREPLICAS', ['CONFIG SET min-replicas-to-write 1']],
  ['OOM', ['CONFIG SET maxmemory 1']],
  ['NOAUTH', ['CONFIG SET requirepass secret', 'RESET']],
  ['NOPERM', ['ACL SETUSER reader on nopass ~* +get', 'AUTH reader any']],
  ['QUEUED', ['MULTI']],
  ['allowed in this context', ['SUBSCRIBE news']],
])('the next write is answered with "%s" after %j', async (answer, lines) => {
  expect(JSON.stringify((await afterWrite(...lines, 'SET k after')).at(-1))).toContain(answer);
  expect(await admin.send('GET', 'k')).toBe('before');
});

test('each request has its number of arguments checked', async () => {
  expect(JSON.stringify((await afterWrite('SET k')).at(-1))).toContain('wrong number of arguments');
});

test('a pause holds the next write', async () => {
  const replies = afterWrite('CLIENT PAUSE 600000 WRITE', 'SET k after');
  await expect.poll(() => admin.send('INFO', 'clients')).toContain('blocked_clients:1');
  expect(await admin.send('GET', 'k')).toBe('before');
  await admin.send('CLIENT', 'UNPAUSE');
  expect(await replies).toEqual(['OK', 'OK', 'OK']);
});

test('CLIENT REPLY mutes exactly the requests that it names', async () => {
  const lines = [
    'INCR n',
    'CLIENT REPLY SKIP',
    'INCR n',
    'INCR n',
    'CLIENT REPLY OFF',
    'INCR n',
    'CLIENT REPLY ON',
    'INCR n',
  ];
  client.write(Buffer.concat(words(lines).map(encodeCommand)));
  for (const expected of [1, 3, 'OK', 5]) expect(await client.readReply()).toBe(expected);
});

test('tracking remembers the next read', async () => {
  await afterWrite('CLIENT TRACKING ON', 'GET k');
  expect(await admin.send('INFO', 'stats')).toContain('tracking_total_keys:1');
});

test('a blocked client is served before the next request', async () => {
  const popped = admin.send('BLPOP', 'list', '0');
  await expect.poll(() => client.send('INFO', 'clients')).toContain('blocked_clients:1');
  expect(await afterWrite('LPUSH list a', 'LLEN list')).toEqual(['OK', 1, 0]);
  expect(await popped).toEqual(['list', 'a']);
});
