/** `rdb_changes_since_last_save` is above zero exactly when a save would improve the RDB file. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked } from '../../support/replication.js';
import type { RespArgument } from '../../support/resp-client.js';

async function start(...options: string[]) {
  const server = await startKvasir([
    ...['--enable-debug-command', 'yes', '--save', '', '--repl-diskless-sync-delay', '0'],
    ...['--rdbcompression', 'no', ...options],
  ]);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  const unsaved = async () => Number(await infoField(client, 'rdb_changes_since_last_save'));
  return { server, client, unsaved };
}

const library = (name: string) => `#!lua name=${name}\nredis.register_function('${name}', function() end)`;

test('changes of function libraries count, but not failed ones or a reload', async () => {
  const { client, unsaved } = await start();
  await client.send('FUNCTION', 'LOAD', library('dumped'));
  const dump = (await client.send('FUNCTION', 'DUMP')) as string;
  const steps: [RespArgument[], boolean][] = [
    [['FUNCTION', 'LOAD', library('other')], true],
    [['FUNCTION', 'LOAD', library('other')], false],
    [['FUNCTION', 'LOAD', 'REPLACE', library('other')], true],
    [['DEBUG', 'RELOAD'], false],
    [['FUNCTION', 'DELETE', 'other'], true],
    [['FUNCTION', 'DELETE', 'other'], false],
    [['FUNCTION', 'FLUSH'], true],
    [['FUNCTION', 'RESTORE', dump], true],
  ];
  for (const [command, counts] of steps) {
    await client.pipeline([['SAVE'], command]);
    expect((await unsaved()) > 0, command.join(' ')).toBe(counts);
  }
});

test('evictions count', async () => {
  const { client, unsaved } = await start('--maxmemory-policy', 'allkeys-random');
  await client.pipeline([['MSET', 'a', 1, 'b', 2], ['SAVE'], ['CONFIG', 'SET', 'maxmemory', 1]]);
  await expect.poll(unsaved).toBe(2);
});

test.each([
  ['disabled', 0],
  ['flush-before-load', 100],
  ['swapdb', 100],
])('a full sync with repl-diskless-load %s leaves %i changes', async (mode, changes) => {
  const [primary, replica] = await Promise.all([start(), start('--repl-diskless-load', mode)]);
  await primary.client.send('DEBUG', 'POPULATE', 100);
  await replica.client.pipeline([
    ['SET', 'replaced', 1],
    ['REPLICAOF', '127.0.0.1', primary.server.port],
  ]);
  await linked(replica.client);
  expect(await replica.unsaved()).toBe(changes);
});

test.each([
  ['flush-before-load', 0],
  ['swapdb', 1],
])(
  'after a failed sync with %s, neither a save point nor a shutdown empties the file',
  async (mode, changes) => {
    const [primary, replica] = await Promise.all([
      start('--rdb-key-save-delay', '10000'),
      start('--repl-diskless-load', mode),
    ]);
    await primary.client.send('DEBUG', 'POPULATE', 5000, 'key', 3000);
    await replica.client.pipeline([
      ['SET', 'saved', 'the last copy'],
      ['SAVE'],
      ['SET', 'unsaved', 1],
      ['REPLICAOF', '127.0.0.1', primary.server.port],
    ]);
    await replica.server.logged(/Loading RDB produced by/);
    await primary.server.kill();
    await replica.server.logged(/Failed to load RDB/);
    expect(await replica.unsaved()).toBe(changes);

    await replica.client.send('CONFIG', 'SET', 'save', '3600 1');
    replica.client.write('SHUTDOWN\r\n');
    await replica.server.exit();
    expect(readFileSync(join(replica.server.directory, 'dump.rdb'), 'latin1')).toContain('the last copy');
  },
);
