import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';

const ESTABLISHED = '01';
const NO_TIMER = '00';
const KEEPALIVE_TIMER = '02';

/** Seconds until the first probe of a connection that was accepted at `port`: 0 for none, NaN while another timer runs. */
function secondsToProbe(port: number): number {
  for (const line of readFileSync('/proc/net/tcp', 'latin1').trim().split('\n').slice(1)) {
    const [, local, , state, , timer] = line.trim().split(/\s+/);
    if (Number.parseInt(local!.split(':')[1]!, 16) !== port || state !== ESTABLISHED) continue;
    const [kind, ticks] = timer!.split(':');
    if (kind === NO_TIMER) return 0;
    if (kind === KEEPALIVE_TIMER) return Number.parseInt(ticks!, 16) / 100;
  }
  return Number.NaN;
}

test('a change of tcp-keepalive applies to each connection that is accepted afterwards', async () => {
  const server = await startKvasir(['--tcp-keepalive', '0']);
  onTestFinished(() => server.kill());
  for (const seconds of [1000, 0, 5000, 300]) {
    const admin = await server.connect();
    await admin.pipeline([['CONFIG', 'SET', 'tcp-keepalive', seconds], ['QUIT']]);
    await admin.closed();
    // The first connection was in the backlog before the listener had the new value. The second inherits the
    // value.
    for (let i = 0; i < 2; i++) {
      const client = await server.connect();
      expect(await client.send('PING')).toBe('PONG');
      const hundreds = () => Math.round(secondsToProbe(server.port) / 100);
      await expect.poll(hundreds, { timeout: 10_000 }).toBe(seconds / 100);
      await client.send('QUIT');
      await client.closed();
    }
  }
});

test("a tcp-keepalive beyond the kernel's limit counts as that limit", async () => {
  const server = await startKvasir(['--tcp-keepalive', '100000']);
  onTestFinished(() => server.kill());
  expect(await (await server.connect()).send('PING')).toBe('PONG');
  await expect.poll(() => secondsToProbe(server.port), { timeout: 10_000 }).toBeGreaterThan(32_000);
});
