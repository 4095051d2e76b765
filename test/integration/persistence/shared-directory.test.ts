/** Servers whose directory is shared with other containers, is renamed, or is on a limited file system. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type KvasirSettings, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';

async function start(options: string[] = [], settings: KvasirSettings = {}) {
  const server = await startKvasir(options, settings);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

function makeDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-shared-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** The environment of a process whose C library has these functions replaced. */
function preload(source: string): Record<string, string> {
  const library = join(makeDirectory(), 'preload.so');
  execFileSync('cc', ['-shared', '-fPIC', '-xc', '-', '-o', library], { input: source });
  return { LD_PRELOAD: [process.env.LD_PRELOAD, library].filter(Boolean).join(':') };
}

test.each([
  { command: 'BGSAVE', running: 'rdb_bgsave_in_progress', status: 'rdb_last_bgsave_status', aof: 'no' },
  {
    command: 'BGREWRITEAOF',
    running: 'aof_rewrite_in_progress',
    status: 'aof_last_bgrewrite_status',
    aof: 'yes',
  },
])('$command of two servers with one pid and directory keeps their data apart', async (job) => {
  const directory = makeDirectory();
  const env = {
    NODE_OPTIONS: `--import=data:text/javascript,Object.defineProperty(process,'pid',{value:1})`,
  };
  const options = (name: string) => [
    ...['--dir', directory, '--save', '', '--appendonly', job.aof],
    ...['--dbfilename', `${name}.rdb`, '--appendfilename', `${name}.aof`],
  ];
  const nodes = [];
  for (const name of ['a', 'b']) {
    const node = await start(options(name), { env });
    expect(await infoField(node.client, 'process_id')).toBe('1');
    for (let key = 0; key < 10; key++) await node.client.send('SET', key, name);
    await node.client.send('CONFIG', 'SET', 'rdb-key-save-delay', 100_000);
    nodes.push({ name, ...node });
  }
  await Promise.all(nodes.map(({ client }) => client.send(job.command)));
  for (const { name, server, client } of nodes) {
    await expect.poll(() => infoField(client, job.running)).toBe('0');
    expect(await infoField(client, job.status)).toBe('ok');
    await server.kill();
    const restarted = await start(options(name));
    expect(`${await restarted.client.send('GET', 0)}`).toBe(name);
  }
});

test('CONFIG SET dir recovers from a renamed directory', async () => {
  const parent = makeDirectory();
  const [before, after] = [join(parent, 'before'), join(parent, 'after')];
  mkdirSync(before);
  const { server, client } = await start([
    '--dir',
    before,
    '--appendonly',
    'yes',
    '--enable-protected-configs',
    'yes',
  ]);
  await client.send('INCR', 'count');
  renameSync(before, after);
  await client.send('INCR', 'count');
  expect(await client.send('CONFIG', 'SET', 'dir', after)).toBe('OK');
  await client.send('BGREWRITEAOF');
  await expect.poll(() => infoField(client, 'aof_rewrite_in_progress')).toBe('0');
  expect(await infoField(client, 'aof_last_bgrewrite_status')).toBe('ok');
  await client.send('INCR', 'count');
  await client.send('WAITAOF', 1, 0, 0);
  await server.kill();
  const restarted = await start(['--dir', after, '--appendonly', 'yes']);
  expect(`${await restarted.client.send('GET', 'count')}`).toBe('3');
});

test('a full sync works from a file system without sendfile', async () => {
  const refuse = '() { errno = EINVAL; return -1; }';
  const env = preload(`#include <errno.h>\nlong sendfile${refuse}\nlong sendfile64${refuse}`);
  const primary = await start(['--repl-diskless-sync', 'no', '--rdbcompression', 'no'], { env });
  await primary.client.send('SETRANGE', 'key', 1_000_000, 'end');
  const { client } = await start(['--replicaof', '127.0.0.1', `${primary.server.port}`]);
  await expect.poll(() => infoField(client, 'master_link_status')).toBe('up');
  expect(`${await client.send('GETRANGE', 'key', 1_000_000, -1)}`).toBe('end');
});
