/** A restore may delete a large value before it builds the saved one, so it must know that the target will take it. */
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { addressOf, run } from '../../support/moving.js';
import { checkRestore } from '../../support/restore-check.js';

const kilobytes = (count: number) => 'x'.repeat(count << 10);
const ELEMENTS = Array.from({ length: 4 }, () => kilobytes(600));

async function check(write: string[], limits: string) {
  const server = await startKvasir(['--rdbcompression', 'no']);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  await run(client, write, 'SAVE', 'SET k own');
  // The limits could close the first connection, whose buffer is large.
  await run(await server.connect(), `CONFIG SET ${limits}`);
  return checkRestore(server.directory, addressOf(server), { replace: true });
}

test.each([
  ['a string', 'proto-max-bulk-len 1mb', ['SET', 'k', kilobytes(1025)]],
  ['a string in pieces', 'proto-max-bulk-len 17mb', ['SETRANGE', 'k', `${17 << 20}`, 'x']],
  ['a field', 'proto-max-bulk-len 1mb', ['HSET', 'k', 'f', kilobytes(1025)]],
  ['a document', 'proto-max-bulk-len 1mb', ['JSON.SET', 'k', '.', `"${kilobytes(1025)}"`]],
  [
    'a document',
    'json.max-document-size 1kb proto-max-bulk-len 1mb',
    ['JSON.SET', 'k', '.', `"${kilobytes(600)}"`],
  ],
  ['a list', 'maxmemory-clients 1500kb', ['RPUSH', 'k', ...Array(60).fill(kilobytes(30))]],
  ['an entry', 'client-query-buffer-limit 2mb', ['XADD', 'k', '*', ...ELEMENTS]],
  ['a filter', 'bf.bloom-memory-usage-limit 0 proto-max-bulk-len 1mb', ['BF.RESERVE', 'k', '0.01', '600000']],
])('the check refuses %s above %s', async (_, limits, write) => {
  await expect(check(write, limits)).rejects.toThrow(`Raise ${limits.split(' ')[0]} on the target`);
});

test.each([
  ['a string', ['SET', 'k', kilobytes(1024)]],
  ['an entry', ['XADD', 'k', '*', ...ELEMENTS]],
])('the check accepts %s whose arguments fit', async (_, write) => {
  expect((await check(write, 'proto-max-bulk-len 1mb')).keys).toBe(1);
});
