/** What the server makes of its host: volumes of another user, a memory limit, and the list of processes. */
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startServer } from '../../support/backup.js';
import { cgroupOf } from '../../support/cgroup.js';
import { freePort } from '../../support/kvasir.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';
import { UNPRIVILEGED } from '../../support/unprivileged.js';

const NO_FILES = ['--appendonly', 'no', '--save', ''];

/** Runs the entry point on a volume in which `name` has this mode. */
async function runWith(name: string, mode: number, options: readonly string[]): Promise<ToolProcess> {
  const volume = temporaryDirectory();
  const path = join(volume, name);
  mkdirSync(name.endsWith('/') ? path : dirname(path), { recursive: true });
  if (!name.endsWith('/')) writeFileSync(path, '');
  chmodSync(path, mode);
  onTestFinished(() => chmodSync(path, 0o700));
  const ports = ['--bind', '127.0.0.1', '--port', await freePort(), '--http-port', 0];
  return new ToolProcess([...UNPRIVILEGED, ...KVASIR, 'container', '--dir', volume, ...ports, ...options], {
    KVASIR_PASSWORD: 'secret',
  });
}

test.each([
  ['/', 0o555, []],
  ['/', 0o555, ['--appendonly', 'no']],
  ['/', 0o555, [...NO_FILES, '--cluster-enabled', 'yes']],
  ['appendonlydir/', 0o555, []],
  ['appendonlydir/appendonly.aof.1.incr.aof', 0o444, []],
  ['dump.rdb', 0, NO_FILES],
  ['nodes.conf', 0o444, ['--cluster-enabled', 'yes']],
])('the entry point names the cure for %s with the mode %i and %j', async (name, mode, options) => {
  const { code, stderr } = await (await runWith(name, mode, options)).finish();
  expect(code).toBe(1);
  expect(stderr).toContain(`${name.replace(/\/$/, '')}: Permission denied`);
  expect(stderr).toContain(`chown IMAGE -R ${process.getuid!()}:`);
});

test('a container that keeps no files needs no writable volume', async () => {
  const server = await runWith('/', 0o555, NO_FILES);
  await expect.poll(() => server.stdout).toContain('Ready to accept connections');
});

test("a maxmemory above the cgroup's limit gets a warning, at the start and from CONFIG SET", async () => {
  const { server, client } = await startServer(['--maxmemory', '1gb'], { env: cgroupOf(512 << 20) });
  for (const value of ['300mb', '0', '2gb']) await client.send('CONFIG', 'SET', 'maxmemory', value);
  await expect.poll(() => server.log.match(/(?<=maxmemory is )\d+(?=.* 512 MB)/g)).toEqual(['1024', '2048']);
});

test.each([[[]], [['--set-proc-title', 'no', '--primaryauth', 'secret']]])(
  'the process is called kvasir-server, with %j',
  async (options) => {
    const { server } = await startServer(options);
    expect(readFileSync(`/proc/${server.pid}/comm`, 'utf8')).toBe('kvasir-server\n');
  },
);
