/** SCRIPT DEBUG YES leaves no change behind. */
import { expect, onTestFinished, test } from 'vitest';
import { freePort, startKvasir } from '../../support/kvasir.js';

test('irreversible commands are refused under any name', async () => {
  const cluster = ['--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`];
  const server = await startKvasir([...cluster, '--rename-command', 'flushall', 'wipe']);
  onTestFinished(() => server.kill());
  const admin = await server.connect();
  await admin.send('CLUSTER', 'ADDSLOTSRANGE', '0', '16383');
  await expect.poll(() => admin.send('SET', 'k', 'v')).toBe('OK');
  for (const argv of [['wipe'], ['cluster', 'delslots', '0'], ['migrate', '', '0', 'missing', '0', '1']]) {
    const client = await server.connect();
    await client.send('SCRIPT', 'DEBUG', 'YES');
    await client.send('EVAL', 'return server.pcall(unpack(ARGV))', '0', ...argv);
    await client.send('continue');
    expect(await client.readReply()).toEqual({ message: expect.stringContaining('cannot be rolled back') });
  }
  expect(await admin.send('GET', 'k')).toBe('v');
});
