/** An SMB share does not replace a file that is open, so the server must hold none of those that it replaces. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { temporaryDirectory } from '../../support/tool-process.js';

test.each([
  ['a standalone server', []],
  ["a gossip cluster's node", ['--cluster-enabled', 'yes']],
  ["a durable cluster's node", ['--cluster-enabled', 'yes', '--durable-replication', 'yes']],
])('%s saves again and again, and restarts with its data', async (_, options) => {
  const library = join(temporaryDirectory(), 'smb-share.so');
  execFileSync('cc', [
    '-shared',
    '-fPIC',
    join(import.meta.dirname, '../../support/smb-share.c'),
    '-o',
    library,
  ]);
  const env = { LD_PRELOAD: `${process.env.LD_PRELOAD ?? ''} ${library}`, UV_USE_IO_URING: '0' };
  const server = await startKvasir(
    ['--save', '3600 1', '--cluster-port', `${await freePort()}`, ...options],
    { env },
  );
  onTestFinished(() => server.kill());
  let client = await server.connect();
  if (options.length > 0) await client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await expect.poll(() => client.send('SET', 'k', 1)).toBe('OK');
  for (let i = 0; i < 3; i++) {
    expect(await client.pipeline([['SAVE'], ['SAVE'], ['BGSAVE']])).toEqual([
      'OK',
      'OK',
      'Background saving started',
    ]);
    await expect.poll(() => infoField(client, 'rdb_bgsave_in_progress')).toBe('0');
    expect(await infoField(client, 'rdb_last_bgsave_status')).toBe('ok');
    if (options.length > 0) expect(await client.send('CLUSTER', 'SAVECONFIG')).toBe('OK');
  }
  await server.restart();
  client = await server.connect();
  await expect.poll(() => client.send('GET', 'k')).toBe('1');
  expect(server.log).not.toContain('Permission denied');
});
