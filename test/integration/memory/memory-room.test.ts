/** Commands that build far more than they are sent measure their room as `maxmemory` does. */
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';

test('the hash table of a large keyspace is not taken for free memory', async () => {
  const server = await startKvasir(['--enable-debug-command', 'yes']);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  await client.send('DEBUG', 'POPULATE', 1e6);
  await client.send('JSON.SET', 'doc', '$', JSON.stringify(Array(400).fill(0)));
  const used = Number(await infoField(client, 'used_memory', 'memory'));
  await client.send('CONFIG', 'SET', 'maxmemory', used + 500_000);
  const replies = await client.pipeline([
    ['BF.RESERVE', 'filter', 0.01, 3e6],
    ['JSON.SET', 'doc', '$[*]', JSON.stringify('x'.repeat(10_000))],
    ['SET', 'small', 1],
  ]);
  const refused = { message: expect.stringMatching(/^OOM /) };
  expect(replies).toMatchObject([refused, refused, 'OK']);
});
