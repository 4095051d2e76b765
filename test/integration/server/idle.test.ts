import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';

test('an idle server stops waking ten times a second, and still expires a key that it then gets', async () => {
  const server = await startKvasir();
  onTestFinished(() => server.kill());
  const client = await server.connect();
  const cycles = async () => Number(await infoField(client, 'eventloop_cycles'));
  const before = await cycles();
  // The subject is what happens without requests, so there is nothing to wait for.
  const began = performance.now();
  await sleep(10_000);
  expect((await cycles()) - before).toBeLessThan((performance.now() - began) / 100);
  await client.send('SET', 'key', 'value', 'PX', 10);
  await expect.poll(() => infoField(client, 'expired_keys')).toBe('1');
});
