/** Redis logs the options of HSETEX and HPEXPIREAT where the client put them, which may be after the fields. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { infoField } from '../../support/replication.js';
import { encodeCommand } from '../../support/resp-client.js';

test('a cluster node replays such writes in the slot of their key', async () => {
  const { server, client } = (
    await startCluster(1, 0, ['--appendonly', 'yes', '--enable-debug-command', 'yes'])
  )[0]!;
  onTestFinished(() => server.kill());
  await expect.poll(() => infoField(client, 'aof_rewrite_in_progress', 'persistence')).toBe('0');
  const AT = 4_000_000_000_000;
  const log = [
    ['HSET', 'cart', 'a', 1],
    ['HSETEX', 'cart', 'FIELDS', 1, 'b', 2, 'PXAT', AT],
    ['HPEXPIREAT', 'cart', AT, 'FIELDS', 1, 'a', 'NX'],
  ];
  writeFileSync(
    join(server.directory, 'appendonlydir/appendonly.aof.1.incr.aof'),
    Buffer.concat(log.map(encodeCommand)),
  );
  expect(await client.send('DEBUG', 'LOADAOF')).toBe('OK');
  expect(await client.send('KEYS', '*')).toEqual(['cart']);
  expect(await client.send('HPEXPIRETIME', 'cart', 'FIELDS', 2, 'a', 'b')).toEqual([AT, AT]);
});
