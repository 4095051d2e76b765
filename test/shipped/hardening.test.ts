/** A loaded server under the system call filter of deploy/kvasir.service, and under Node's hardening flags. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readPage } from '../docs/pages.js';
import { KVASIR_SERVER, type KvasirSettings, startKvasir } from '../support/kvasir.js';
import { run as send } from '../support/moving.js';
import { infoField, linked, same } from '../support/replication.js';
import { WAIT_MS } from '../support/timeouts.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { run } from './programs.js';

const PATIENT = { timeout: WAIT_MS };

/** Takes a primary through scripts, a rewrite, a full sync and a restart. Returns the restarted server. */
async function exercise(settings: KvasirSettings, ...parameters: string[]) {
  const start = async (...options: string[]) => {
    const server = await startKvasir(
      ['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0', ...options],
      settings,
    );
    onTestFinished(() => server.kill());
    return { server, client: await server.connect() };
  };
  const options = [
    '--dir',
    temporaryDirectory(),
    '--appendonly',
    'yes',
    '--io-threads',
    '2',
    '--io-threads-always-active',
    'yes',
    ...parameters,
  ];
  const { server, client } = await start(...options);
  await send(
    client,
    'DEBUG POPULATE 20000 gone 1000',
    'FLUSHALL ASYNC',
    'DEBUG POPULATE 60000 key 1000',
    'SETRANGE large 8000000 x',
    'MEMORY PURGE',
  );
  await send(
    client,
    ['FUNCTION', 'LOAD', "#!js name=app\nserver.registerFunction('one', () => 1)"],
    'SAVE',
    'BGREWRITEAOF',
    'INFO everything',
  );
  expect(await client.send('EVAL', 'local n = 0 for i = 1, 1e6 do n = n + 1 end return n', 0)).toBe(1e6);
  await expect.poll(() => infoField(client, 'aof_rewrite_in_progress', 'persistence'), PATIENT).toBe('0');
  const replica = await start('--replicaof', 'localhost', `${server.port}`);
  await linked(replica.client);
  await same(client, replica.client);
  await server.stop();
  const restarted = await start(...options);
  expect(await send(restarted.client, 'FCALL one 0', 'DBSIZE')).toEqual([1, 60_001]);
  return restarted.server;
}

async function systemCalls(name: string): Promise<string[]> {
  if (!name.startsWith('@')) return [name];
  const members = (await run('/', ['systemd-analyze', 'syscall-filter', name])).match(/(?<=^ +)[@\w-]+$/gm)!;
  return (await Promise.all(members.map(systemCalls))).flat();
}

function hugePageKb(pid: number): number {
  return Number(/AnonHugePages:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))![1]);
}

async function underUnitFilter(): Promise<KvasirSettings> {
  const groups = /^SystemCallFilter=(.*)/m.exec(readPage('deploy/kvasir.service'))![1]!;
  expect(readPage('docs/guides/deployment.md')).toContain(`| \`SystemCallFilter\` | \`${groups}\``);
  const calls = await Promise.all(['@default', ...groups.split(' ')].map(systemCalls));
  const program = join(temporaryDirectory(), 'syscall-filter');
  await run(import.meta.dirname, ['cc', 'syscall-filter.c', '-lseccomp', '-o', program]);
  return { wrapper: [program, calls.join()] };
}

test("a tier works under the unit's filter", async () => {
  const tier = [
    '--tier-dir',
    '/var/tmp',
    '--tier-size',
    '256mb',
    '--maxmemory',
    '1gb',
    '--debug-force-tier',
    'yes',
  ];
  const client = await (await exercise(await underUnitFilter(), ...tier)).connect();
  await expect
    .poll(async () => Number(await infoField(client, 'tier_cold_keys', 'everything')), PATIENT)
    .toBeGreaterThan(0);
  expect(await client.send('GET', 'key:7')).toMatch(/^value:7/);
});

test("the unit's filter in kill mode costs neither the server nor its huge pages", async () => {
  const plain = await exercise({});
  const filtered = await exercise(await underUnitFilter());
  await expect
    .poll(() => hugePageKb(filtered.pid), PATIENT)
    .toBeGreaterThanOrEqual(hugePageKb(plain.pid) * 0.8);
});

test.each([
  '--disable-proto=throw --disallow-code-generation-from-strings',
  '--disable-proto=delete --jitless',
])('a server works with %s', async (flags) => {
  await exercise({ nodeFlags: flags.split(' ') });
});

test.each(['--frozen-intrinsics', '--no-addons'])('%s is refused by name', async (flag) => {
  await expect(
    run(temporaryDirectory(), [process.execPath, flag, KVASIR_SERVER, '--port', '0']),
  ).rejects.toThrow(new RegExp(`^Kvasir .*${flag}`, 'm'));
});

test('under the permission model a cache and its snapshots work, and an AOF names what Node forbids', async () => {
  const nodeFlags = ['--permission', '--allow-addons', '--allow-fs-read=*', '--allow-fs-write=*'];
  const server = await startKvasir(['--save', '3600 1'], { nodeFlags });
  onTestFinished(() => server.kill());
  const client = await server.connect();
  expect(await client.send('EVAL', "return server.call('INCR', 'n')", 0)).toBe(1);
  expect(await client.pipeline([['SAVE'], ['BGSAVE']])).toEqual(['OK', 'Background saving started']);
  await server.logged(/Background saving terminated with success/);
  await expect(startKvasir(['--appendonly', 'yes'], { nodeFlags })).rejects.toThrow('fsync API is disabled');
});
