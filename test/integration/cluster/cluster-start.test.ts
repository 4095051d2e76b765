/** `kvasir cluster start`. */
import { once } from 'node:events';
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { resolveManifest } from '../../../src/cli/cluster/local/layout.js';
import { prepareConfig } from '../../../src/cli/cluster/local/node-config.js';
import { Certificates } from '../../support/certificates.js';
import { runCli } from '../../support/cluster-cli.js';
import { freePort } from '../../support/kvasir.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const start = (dir: string, ...args: (string | number)[]) =>
  new ToolProcess([...KVASIR, 'cluster', 'start', '--dir', dir, ...args]);
const pidsOf = ({ stdout }: ToolProcess) => [...stdout.matchAll(/pid (\d+)/g)].map(([, pid]) => Number(pid));
/** A zombie has no working directory. */
const isRunning = (pid: number) => existsSync(`/proc/${pid}/cwd`);

/** The first of `count` consecutive free ports. */
async function freePorts(count: number): Promise<number> {
  const first = await freePort();
  for (let i = 1; i < count; i++) if ((await freePort()) !== first + i) return freePorts(count);
  return first;
}

test('a cluster keeps its data and settings through a crash, a stop and a move', async () => {
  const root = temporaryDirectory();
  const port = await freePorts(8);
  const send = async (lines: string) =>
    (await new ToolProcess([...KVASIR, 'cli', '-c', '-p', port, '-n', 1, '-a', 'p w']).finish(lines)).stdout;
  const parameters = ['--', '--cluster-port', port + 4, '--cluster-databases', 2];
  const first = start(
    join(root, 'a'),
    '--shards',
    2,
    '--replicas',
    1,
    '--port',
    port,
    '-a',
    'p w',
    ...parameters,
  );
  await first.printed('Cluster ready');
  expect(await send('set a 1\nset b 2\nwait 1 0\nconfig rewrite\n')).toBe('OK\nOK\n1\nOK\n');
  process.kill(pidsOf(first)[0]!, 'SIGKILL');
  await first.printed(`${port} restarted`);
  expect(await first.kill('SIGINT')).toMatchObject({ code: 0, stderr: '' });
  expect(pidsOf(first).map(isRunning)).toEqual(Array(5).fill(false));

  const dir = join(root, 'b');
  renameSync(join(root, 'a'), dir);
  expect(() => resolveManifest({ dir, shards: 3 }, [])).toThrow('holds a cluster with --shards 2');
  const second = start(dir, '--', '--hz', 20);
  await second.printed('Cluster ready');
  expect(await send('get a\nget b\nconfig get hz\n')).toBe('1\n2\nhz\n20\n');
  await second.kill('SIGKILL');
  await expect.poll(() => pidsOf(second).filter(isRunning)).toEqual([]);
});

test('the options win over a rewritten configuration, after a stop and after a crash', async () => {
  const dir = temporaryDirectory();
  const port = await freePorts(2);
  const send = async (lines: string) =>
    (await new ToolProcess([...KVASIR, 'cli', '-p', port]).finish(lines)).stdout;
  const parameters = ['--cluster-port', port + 1, '--save', '900 1', '--user', 'app', 'on', '>a', '+ping'];
  const first = start(dir, '--shards', 1, '--port', port, '--', ...parameters);
  await first.printed('Cluster ready');
  expect(await send('acl setuser default -keys\nconfig rewrite\n')).toBe('OK\nOK\n');
  await first.kill('SIGINT');

  const second = start(dir, '--password', 'new', '--', '--save', '800 2');
  await second.printed('Cluster ready');
  expect(await send('ping\nauth new\nconfig get save\nkeys *\n')).toMatch(
    /^NOAUTH.*OK\nsave\n800 2\nNOPERM/s,
  );
  expect(await send('auth new\nconfig set requirepass other\nconfig rewrite\n')).toBe('OK\nOK\nOK\n');
  process.kill(pidsOf(second)[0]!, 'SIGKILL');
  await second.printed(`${port} restarted`);
  expect(await send('auth other\nauth new\nauth app a\n')).toMatch(/^WRONGPASS.*OK\nOK\n$/s);
  await second.kill('SIGINT');
});

test('TLS with generated certificates, with given ones, and turned off again', async () => {
  const dir = temporaryDirectory();
  const port = await freePorts(4);
  const send = async (lines: string, ...flags: string[]) =>
    (await new ToolProcess([...KVASIR, 'cli', '-c', '-p', port, ...flags]).finish(lines)).stdout;
  const first = start(
    dir,
    '--shards',
    1,
    '--replicas',
    1,
    '--port',
    port,
    '--tls',
    '--',
    '--cluster-port',
    port + 2,
  );
  await first.printed('Ctrl+C');
  const flags = /Cluster ready.* (--tls .*)"/.exec(first.stdout)![1]!.split(' ');
  expect(await send('set a 1\nwait 1 0\nconfig rewrite\n', ...flags)).toBe('OK\n1\nOK\n');
  expect(await send('get a\n')).toBe('');
  expect(await runCli(['check', `127.0.0.1:${port}`, ...flags])).toMatchObject({ code: 0 });
  await first.kill('SIGINT');

  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const own = [
    '--cacert',
    certificates.ca,
    '--cert',
    certificates.path('server.crt'),
    '--key',
    certificates.path('server.key'),
  ];
  const second = start(dir, ...own);
  await second.printed('Cluster ready');
  expect(await send('get a\nconfig rewrite\n', '--tls', ...own)).toBe('1\nOK\n');
  await second.kill('SIGINT');

  const third = start(dir, '--no-tls');
  await third.printed('Cluster ready');
  expect(await send('incr a\nwait 1 0\n')).toBe('2\n1\n');
  await third.kill('SIGINT');
  expect(() => resolveManifest({ dir, cert: 'c' }, [])).toThrow('need --tls');
  expect(() => resolveManifest({ dir, tls: true, cert: 'c' }, [])).toThrow('Give all of');
});

test('the password is applied to an ACL file, and a replication user keeps its own', () => {
  const dir = temporaryDirectory();
  const [config, acl] = [join(dir, 'kvasir.conf'), join(dir, 'users.acl')];
  writeFileSync(config, 'user default on nopass\nprimaryuser sync\nprimaryauth s\n');
  writeFileSync(acl, 'user default on nopass +get\nuser sync on >s\n');
  expect(prepareConfig(config, ['aclfile users.acl', 'requirepass p'])).not.toContain('primaryauth');
  expect(readFileSync(config, 'utf8')).toMatch(/^# user default/);
  expect(readFileSync(acl, 'utf8')).toMatch(/\+get on resetpass #\w{64}\nuser sync on >s\n$/);
  prepareConfig(config, ['aclfile users.acl', 'requirepass ""']);
  expect(readFileSync(acl, 'utf8')).toContain('+get on resetpass nopass\n');
  expect(() => resolveManifest({ dir, password: 'p' }, ['--user', 'default', 'nopass'])).toThrow('conflicts');
});

test('a taken port stops the other nodes, and its owner is not contacted', async () => {
  const dir = temporaryDirectory();
  const port = await freePorts(4);
  let connections = 0;
  const other = createServer(() => connections++).listen(port, '127.0.0.1');
  onTestFinished(() => void other.close());
  await once(other, 'listening');
  const { code, stderr } = await start(dir, '--shards', 2, '--port', port, '--', '--cluster-port', port + 2)
    .exited;
  expect(stderr).toMatch(/did not start.*in use/s);
  expect([code, connections, existsSync(join(dir, 'cluster.json'))]).toEqual([1, 0, false]);
});

test('invalid settings are refused', () => {
  const dir = temporaryDirectory();
  expect(() => resolveManifest({ dir, port: 60_000 }, [])).toThrow('at most 55533');
  expect(() => resolveManifest({ dir, shards: 1000 }, [])).toThrow('256 nodes');
  expect(() => resolveManifest({ dir, host: '0.0.0.0' }, [])).toThrow('--host');
  expect(() => resolveManifest({ dir }, ['--dir', 'x'])).toThrow('cannot be set for all nodes');
  writeFileSync(join(dir, 'cluster.json'), '{}');
  expect(() => resolveManifest({ dir }, [])).toThrow('Cannot read');
});
