/** Files and commands with the indexes of Redis and Valkey. They are assembled here, not recorded. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { runImport } from '../../support/moving.js';
import { byte, rdbFile, string } from '../../support/rdb-bytes.js';
import { found, must } from '../../support/search.js';

const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** A module's data outside keys. Its numbers must be below 64. */
function moduleAux(type: string, ...parts: (string | number)[]): string {
  const id = Buffer.alloc(8);
  id.writeBigUInt64BE(
    [...type].reduce((n, letter) => (n << 6n) | BigInt(LETTERS.indexOf(letter)), 0n) << 10n,
  );
  const tagged = parts.map((part) => (typeof part === 'number' ? byte(2, part) : byte(5) + string(part)));
  return `\xf7\x81${id.toString('latin1')}${byte(2, 1)}${tagged.join('')}\0`;
}

const redisIndex = (name: string) => [
  `${name}\0`,
  51,
  1,
  'title\0',
  0,
  1,
  0,
  'HASH\0',
  1,
  'doc:\0',
  0,
  1,
  'lang\0',
  0,
  0,
];
const valkeySection = (name: string, supplements: number) =>
  `${byte(8, 1, 16, supplements, 26)}${string(`\n${string(name)}`)}`;

async function start() {
  const server = await startKvasir(['--enable-debug-command', 'yes']);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

test.each([
  [
    'Redis',
    moduleAux('scdtype00', 0) + moduleAux('ft_index0', 2, ...redisIndex('first'), ...redisIndex('second')),
    ['first', 'second'],
  ],
  ['Redis without indexes', moduleAux('scdtype00', 0) + moduleAux('ft_index0', 0), []],
  [
    'Valkey',
    moduleAux(
      'Vk-Search',
      1,
      2,
      valkeySection('first', 1),
      '',
      valkeySection('chunk', 0),
      '',
      valkeySection('second', 0),
    ),
    ['first', 'second'],
  ],
])('a file from %s brings its keys, and each index is named', async (_name, aux, names) => {
  const { server, client } = await start();
  const file = join(server.directory, 'dump.rdb');
  writeFileSync(file, rdbFile('REDIS0009', `${aux}\xfe\0\0${string('key')}${string('value')}`));
  const named = (text: string) =>
    [...text.matchAll(/Search index '(.*?)' is not carried over/g)].map(([, name]) => name);
  expect(await must(client, 'DEBUG RELOAD NOSAVE', 'GET key')).toEqual(['OK', 'value']);
  await server.logged(/Done loading RDB/);
  expect(named(server.log)).toEqual(names);
  expect(named(await runImport(0, '--check', file))).toEqual(names);
});

test('the forms that Redis replicates can be repeated', async () => {
  const { client } = await start();
  const twice = (...commands: string[]) => must(client, ...commands.flatMap((command) => [command, command]));
  await twice(
    'FT._CREATEIFNX i SCHEMA t TEXT',
    'FT._ALTERIFNX i SCHEMA ADD g AS h TAG',
    'FT._ALIASADDIFNX a i',
  );
  await must(client, 'HSET k g red', 'DEBUG RELOAD', 'FT.INFO a');
  expect(await found(client, '@h:{red}')).toEqual(['k']);
  await twice('FT._ALIASDELIFX a', 'FT._DROPINDEXIFX i _FORCEKEEPDOCS');
  expect(await must(client, 'FT._LIST', 'DBSIZE')).toEqual([[], 1]);
});
