import { randomBytes } from 'node:crypto';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { PART_BYTES } from '../../../src/backup/archive/manifest.js';
import { backedUp, startServer, TestStore } from '../../support/backup.js';
import { temporaryDirectory } from '../../support/tool-process.js';

test.each(['yes', 'no'])('a transaction may span parts, with aof-use-rdb-preamble %s', async (preamble) => {
  const store = new TestStore();
  const { client } = await startServer([...store.options, '--aof-use-rdb-preamble', preamble]);
  await client.send('SELECT', 3);
  await client.send('INCR', 'n');
  await client.send('MULTI');
  await client.send('INCR', 'n');
  await client.send('SELECT', 12);
  await client.send(
    'SET',
    'long',
    randomBytes(1000)
      .toString('hex')
      .repeat(PART_BYTES / 800),
  );
  await client.send('EXEC');
  await client.send('INCR', 'n');
  await backedUp(client);
  expect(await store.query({}, 'DEBUG DIGEST')).toEqual([await client.send('DEBUG', 'DIGEST')]);

  rmSync(join(store.path, store.chains[0]!, 'incr-00000003.aof.gz'));
  const dir = temporaryDirectory();
  await expect(store.restore(undefined, { dir })).rejects.toThrow('incr-00000003.aof.gz is missing');
  expect(readdirSync(dir)).toEqual([]);
});
