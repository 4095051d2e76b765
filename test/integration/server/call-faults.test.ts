/**
 * Each file and socket call of the control plane fails in turn. The servers are embedded, so Vitest also fails the run for any
 * uncaught exception or unhandled rejection.
 */
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { ErrorBoundary } from '../../../src/base/error-boundary.js';
import { Log } from '../../../src/base/log.js';
import { ClusterBus } from '../../../src/cluster/gossip/core.js';
import { Config } from '../../../src/config/config.js';
import { rewriteConfig } from '../../../src/config/rewrite.js';
import { createServer, type ServerOptions } from '../../../src/index.js';
import { AppendOnlyFile } from '../../../src/persistence/aof.js';
import { Rdb } from '../../../src/persistence/rdb.js';
import { CallFaults, type FaultMode } from '../../support/call-faults.js';
import { Certificates } from '../../support/certificates.js';
import { freePort } from '../../support/kvasir.js';
import { WAIT_MS } from '../../support/timeouts.js';

type Server = ReturnType<typeof createServer>;
type Inject = (work: (faults: CallFaults) => unknown) => Promise<void>;

const certificates = new Certificates();
const TLS = {
  'tls-cluster': true,
  'tls-cert-file': certificates.path('server.crt'),
  'tls-key-file': certificates.path('server.key'),
  'tls-ca-cert-file': certificates.ca,
};
let dir: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'kvasir-faults-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
});
afterEach(() => void vi.restoreAllMocks());
afterAll(() => certificates.remove());

const until = (condition: () => unknown) => vi.waitUntil(condition, { interval: 2, timeout: WAIT_MS });
const info = async (server: Server) => `${await server.call('INFO', 'persistence', 'replication')}`;
const attempt = (server: Server, line: string) =>
  server.call(...(line.split(' ') as [string])).catch((error: Error) => {
    expect(error.name, error.stack).toBe('ReplyError');
    expect(error.message).not.toContain('internal error');
  });

async function start(options: ServerOptions = {}) {
  const server = createServer({
    save: '',
    loglevel: 'nothing',
    dir: mkdtempSync(join(dir, 'server-')),
    ...options,
  });
  onTestFinished(() => server.close({ save: false }));
  await server.listen();
  return server;
}

async function startNode(options: ServerOptions = {}) {
  const bus = await freePort();
  return Object.assign(await start({ 'cluster-enabled': true, 'cluster-port': bus, ...options }), { bus });
}

/** Runs the scenario to find the call sites inside `inject`, and then once for each site and mode. */
async function sweep(kind: 'file' | 'socket', scenario: (inject: Inject) => Promise<void>) {
  const reported = vi.spyOn(ErrorBoundary.prototype, 'report');
  const run = async (site?: string, mode?: FaultMode) => {
    let faults!: CallFaults;
    try {
      await scenario(async (work) => {
        faults = new CallFaults(kind, site, mode);
        try {
          await work(faults);
        } finally {
          faults.end();
        }
      });
      // File errors are expected ones, which must be handled where they occur.
      if (kind === 'file') expect(reported.mock.calls).toEqual([]);
    } catch (cause) {
      throw new Error(`${mode}: ${site}`, { cause });
    }
    return faults;
  };
  const { sites } = await run();
  let fired = 0;
  for (const site of sites) {
    for (const mode of ['once', kind === 'file' ? 'lasting' : 'event'] as const)
      fired += Number((await run(site, mode)).fired);
  }
  // Each site is tried in two modes. A few sites depend on timing, so not every fault fires.
  expect(fired).toBeGreaterThan(sites.size);
}

test('a start fails with the cause or has all the data, and damages no file', async () => {
  const options = {
    dir: join(dir, 'data'),
    appendonly: true,
    aclfile: 'users.acl',
    include: join(dir, 'extra.conf'),
  };
  mkdirSync(options.dir);
  writeFileSync(join(options.dir, 'users.acl'), 'user alice on\n');
  writeFileSync(options.include, 'maxclients 77\n');
  const first = await start(options);
  await first.call('SET', 'k', 'v');
  await first.close();
  await sweep('file', async (inject) => {
    let server: Server | undefined;
    await inject(async () => {
      server = await start(options).catch(
        (error) => void expect(error.message).toMatch(/Input\/output|injected/),
      );
    });
    server ??= await start(options);
    expect(await server.call('GET', 'k')).toBe('v');
    expect(await server.call('ACL', 'USERS')).toContain('alice');
    await server.close();
  });
});

test.each([['BGREWRITEAOF'], ['CONFIG SET appendonly no', 'CONFIG SET appendonly yes']])(
  'the AOF stays loadable and complete: %s',
  async (...commands) => {
    const server = await start({ dir, appendonly: true, hz: 500, 'enable-debug-command': 'yes' });
    const idle = () =>
      until(async () => /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/.test(await info(server)));
    await sweep('file', async (inject) => {
      const count = await server.call('INCR', 'n');
      await inject(async () => {
        for (const command of commands) await attempt(server, command);
        await until(async () => (await info(server)).includes('aof_rewrite_in_progress:0'));
        await server.call('CONFIG', 'SET', 'appendonly', 'no');
      });
      await server.call('DEBUG', 'LOADAOF');
      expect(await server.call('GET', 'n')).toBe(`${count}`);
      await server.call('CONFIG', 'SET', 'appendonly', 'yes');
      await idle();
    });
  },
);

test('commands that use files reply, and work again afterwards', async () => {
  writeFileSync(join(dir, 'users.acl'), 'user alice on\n');
  mkdirSync(join(dir, 'ca'));
  cpSync(certificates.ca, join(dir, 'ca/00000000.0'));
  const server = await startNode({
    ...TLS,
    dir,
    aclfile: 'users.acl',
    'tls-ca-cert-dir': join(dir, 'ca'),
    'cluster-config-save-behavior': 'best-effort',
    'enable-protected-configs': 'yes',
  });
  for (const command of [
    'ACL SAVE',
    'ACL LOAD',
    'CLUSTER SAVECONFIG',
    `CONFIG SET dir ${dir}`,
    `CONFIG SET tls-ca-cert-file ${certificates.ca}`,
  ]) {
    await sweep('file', async (inject) => {
      await inject(() => attempt(server, command));
      expect(await attempt(server, command)).toBe('OK');
      expect(await server.call('ACL', 'USERS')).toContain('alice');
    });
  }
});

test('CONFIG REWRITE and the log', () =>
  sweep('file', async (inject) => {
    const log = new Log({ logfile: join(dir, 'log'), level: 'debug' });
    const config = new Config({ log: (level, text) => log.write(level, text) });
    config.file = join(dir, 'kvasir.conf');
    writeFileSync(config.file, '# kept\n');
    let error: string | null = null;
    await inject(() => {
      error = rewriteConfig(config, { users: () => ['alice on'] });
    });
    expect(readFileSync(config.file, 'utf8')).toMatch(error === null ? /# kept.*user alice/s : /# kept/);
  }));

test.each(['file', 'socket'] as const)('a replica survives a full sync: %s calls', async (kind) => {
  const primary = await start({ 'repl-diskless-sync': false, hz: 500 });
  const replica = await start({ dir, hz: 500, appendonly: true, 'bind-source-addr': 'localhost' });
  const follow = async () => {
    await replica.call('REPLICAOF', 'NO', 'ONE');
    await replica.call('REPLICAOF', 'localhost', primary.address!.port);
  };
  const synced = async () => (await info(replica)).includes('master_link_status:up');
  await sweep(kind, async (inject) => {
    const count = await primary.call('INCR', 'n');
    await inject(async (faults) => {
      await follow();
      await until(async () => faults.fired || (await synced()));
    });
    // Request the sync again instead of waiting for the replica's next attempt.
    await until(async () => (await info(replica)).includes('\nloading:0'));
    await follow();
    await until(synced);
    expect(await replica.call('GET', 'n')).toBe(`${count}`);
  });
});

test.each([
  ['TCP', {}],
  ['TLS', TLS],
])('cluster nodes meet over %s', (_, tls) =>
  sweep('socket', (inject) =>
    inject(async () => {
      const options = { ...tls, 'bind-source-addr': 'localhost', 'cluster-node-timeout': 1000 };
      const node = () => startNode(options).catch(() => startNode(options));
      const [a, b] = [await node(), await node()];
      const knows = async (x: Server, y: Server) =>
        `${await x.call('CLUSTER', 'NODES')}`.includes(`${await y.call('CLUSTER', 'MYID')}`);
      await until(async () => {
        if (await knows(a, b)) return knows(b, a);
        await a.call('CLUSTER', 'MEET', '127.0.0.1', b.address!.port, b.bus);
        return false;
      });
      await Promise.all([a.close(), b.close()]);
    }),
  ),
);

const bug = () => {
  throw new TypeError('injected bug');
};

test('a failing periodic task stops neither the server nor the other tasks', async () => {
  const failing = [
    vi.spyOn(AppendOnlyFile.prototype, 'tick').mockImplementation(bug),
    vi.spyOn(ClusterBus.prototype, 'tick').mockImplementation(bug),
  ];
  const later = vi.spyOn(Rdb.prototype, 'tick');
  const server = await startNode({ logfile: join(dir, 'log'), loglevel: 'warning', dir });
  await until(() => [...failing, later].every((spy) => spy.mock.calls.length > 2));
  expect(await server.call('PING')).toBe('PONG');
  expect(
    readFileSync(join(dir, 'log'), 'utf8').match(/Internal error in the \w+ cron: TypeError/g),
  ).toHaveLength(2);
});

test('a failed cluster state change ends the server with an error event, even if releasing fails too', async () => {
  const server = await startNode({ unixsocket: join(dir, 'socket') });
  vi.spyOn(ClusterBus.prototype, 'settle').mockImplementation(bug);
  vi.spyOn(AppendOnlyFile.prototype, 'close').mockImplementation(bug);
  const error = await new Promise((resolve) => server.once('error', resolve));
  expect(error).toMatchObject({ code: 'ERR_KVASIR_FATAL', message: expect.stringContaining('injected bug') });
  expect(existsSync(join(dir, 'socket'))).toBe(false);
});

test('a handler that throws or rejects gives an error reply', async () => {
  const server = await start({ 'enable-debug-command': 'yes' });
  vi.spyOn(AppendOnlyFile.prototype, 'request').mockImplementation(bug);
  vi.spyOn(AppendOnlyFile.prototype, 'reload').mockImplementation(async () => bug());
  await expect(server.call('BGREWRITEAOF')).rejects.toThrow(/internal error.*injected bug/);
  await expect(server.call('DEBUG', 'LOADAOF')).rejects.toThrow(/internal error.*injected bug/);
  expect(await server.call('PING')).toBe('PONG');
});
