/** A start removes the temporary files of killed servers, and nothing else. */
import { closeSync, mkdirSync, openSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { DiskServer } from '../../support/disk-servers.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const temporaryFiles = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) => name.includes('temp-'));

async function startAndKill(directory: string, ...options: string[]): Promise<void> {
  await (await KvasirProcess.start(directory, options)).kill();
}

const JOBS: Record<string, (server: DiskServer) => Promise<unknown>> = {
  'a save': ({ client }) => client.send('BGSAVE'),
  'a rewrite': ({ client }) => client.send('BGREWRITEAOF'),
  'the first rewrite': ({ client }) => client.send('CONFIG', 'SET', 'appendonly', 'yes'),
  'a full sync': async ({ client }) =>
    client.send('REPLICAOF', '127.0.0.1', (await DiskServer.start()).process.port),
};

test.each(Object.keys(JOBS).flatMap((job) => (['sync', 'rename'] as const).map((call) => ({ job, call }))))(
  'the files of $job that waits in $call stay until its server is killed',
  async ({ job, call }) => {
    const server = await DiskServer.start('--repl-diskless-load', 'disabled');
    const { directory } = server.disk;
    server.disk.hold(call, call === 'sync' ? { path: 'temp-*' } : {});
    await JOBS[job]!(server);
    await expect.poll(() => server.disk.calls().map(({ outcome }) => outcome)).toContain('held');
    const files = temporaryFiles(directory);
    expect(files).not.toEqual([]);
    await startAndKill(directory);
    expect(temporaryFiles(directory)).toEqual(files);
    await server.process.kill();
    await startAndKill(directory);
    expect(temporaryFiles(directory)).toEqual([]);
  },
);

test("other names, the server's own RDB file and a file that another program has open stay", async () => {
  const directory = temporaryDirectory();
  const first = await KvasirProcess.start(directory, ['--dbfilename', 'temp-1.rdb']);
  await (await first.connect()).send('SAVE');
  await first.kill();
  const foreign = ['temp-notes.txt', 'temp-copy.rdb', 'temp-2.rdb.bak', 'temp-2026-01-01.rdb'];
  const abandoned = [
    'temp-0a1b2c3d.rdb',
    'temp-7-0a1b2c3d-0123456789ab.rdb',
    'temp-rewriteaof-7.aof',
    'temp-backup-20260101T000000Z-0123456789ab.rdb',
    'nodes.conf.tmp-7-1767225600000',
  ];
  for (const name of [...foreign, ...abandoned]) writeFileSync(join(directory, name), 'x');
  mkdirSync(join(directory, 'temp-3.rdb'));
  const fd = openSync(join(directory, 'temp-4.rdb'), 'w');
  onTestFinished(() => closeSync(fd));
  await startAndKill(directory, '--dbfilename', 'temp-1.rdb');
  expect(readdirSync(directory).sort()).toEqual(
    [...foreign, 'temp-1.rdb', 'temp-3.rdb', 'temp-4.rdb'].sort(),
  );
});
