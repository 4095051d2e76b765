/** `kvasir benchmark` measures servers, and leaves them as they were. */
import { existsSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parseInfo } from '../../../src/base/info-text.js';
import { WORKLOAD_NAMES } from '../../../src/cli/benchmark/options.js';
import { run, startServer } from '../../support/moving.js';
import { findRedisServer } from '../../support/redis.js';
import type { RespClient } from '../../support/resp-client.js';
import { WAIT_MS } from '../../support/timeouts.js';
import { addressOf, createCluster } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';
import { findValkeyServer } from '../../support/valkey.js';

const BRIEF = [
  '--keys',
  300,
  '--clients',
  4,
  '--threads',
  2,
  '--pipeline',
  4,
  '--rounds',
  1,
  '--seconds',
  0.3,
];
/** A round that only the test ends. */
const ENDLESS = ['--seconds', 3600, '--pipeline', 1];

const start = (args: readonly (string | number)[], env = {}) =>
  new ToolProcess([...KVASIR, 'benchmark', ...BRIEF, '--timeout', WAIT_MS, ...args], env);
const info = async (client: RespClient) => parseInfo(String(await client.send('INFO', 'everything')));

async function results(args: readonly (string | number)[], env = {}) {
  const { code, stdout, stderr } = await start([...args, '--json'], env).finish();
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout);
}

async function failure(process: ToolProcess) {
  const { code, stdout, stderr } = await process.finish();
  expect({ code, stdout }, stderr).toEqual({ code: 1, stdout: '' });
  return stderr;
}

/** Returns once the generator's GETs arrive. */
async function startLoading(client: RespClient, ...args: (string | number)[]) {
  const process = start([...ENDLESS, ...args]);
  await expect.poll(async () => (await info(client)).cmdstat_get, { timeout: WAIT_MS }).toBeDefined();
  return process;
}

test.skipIf(!findValkeyServer() || !findRedisServer())(
  'compares Valkey with Redis, and only reads their settings',
  async () => {
    const valkey = await startServer('Valkey', '--appendonly', 'yes');
    const redis = await startServer('Redis');
    const { servers, loads, bytesPerKey, notes } = await results([valkey.address, redis.address]);
    expect(servers).toMatchObject([
      { product: expect.stringMatching(/^Valkey 9/) },
      { product: expect.stringMatching(/^Redis 8/) },
    ]);
    expect(loads.map(({ command }: { command: string }) => command)).toEqual(['GET', 'SET']);
    for (const figure of [loads[1].rate, loads[1].p99Us, loads[1].cpuUs, bytesPerKey])
      expect(figure.comparison).toMatchObject({
        ratio: figure.medians[0] / figure.medians[1],
        verdict: null,
      });
    expect(notes).toContain('The settings differ: appendonly (yes and no).');
    for (const { client } of [valkey, redis]) {
      const commands = Object.keys(await info(client)).flatMap(
        (name) => /^cmdstat_(.*)/.exec(name)?.[1] ?? [],
      );
      expect(commands.sort()).toEqual([
        'client|info',
        'config|get',
        'dbsize',
        'del',
        'get',
        'info',
        'ping',
        'set',
      ]);
      expect(await client.send('DBSIZE')).toBe(0);
    }
  },
);

test('starts its own servers, and leaves no file', async () => {
  const env = { PATH: temporaryDirectory(), TMPDIR: temporaryDirectory() };
  const alone = await start(['--commands', 'get'], env).finish();
  expect(alone.stdout).toMatch(/GET, depth 4 +\| requests\/s[\s\S]*no valkey-server on the PATH/);
  if (findValkeyServer()) {
    symlinkSync(findValkeyServer()!, join(env.PATH, 'valkey-server'));
    const { servers } = await results(['--commands', 'set', '--persistence', 'aof'], env);
    expect(servers).toMatchObject([{ settings: { appendonly: 'yes' } }, { settings: { appendonly: 'yes' } }]);
  }
  expect(readdirSync(env.TMPDIR)).toEqual([]);
});

test('its own server and directory go when it is killed', async () => {
  const env = { PATH: temporaryDirectory(), TMPDIR: temporaryDirectory() };
  const { child } = start(ENDLESS, env);
  const children = () =>
    readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'latin1').match(/\d+/g) ?? [];
  await expect.poll(children, { timeout: WAIT_MS }).toHaveLength(2);
  const started = children();
  child.kill('SIGKILL');
  await expect.poll(() => readdirSync(env.TMPDIR)).toEqual([]);
  await expect.poll(() => started.filter((pid) => existsSync(`/proc/${pid}/cwd`))).toEqual([]);
});

test('refuses what it cannot load safely, before it writes', async () => {
  const { address, port, client } = await startServer('Kvasir');
  const refused = (...args: (string | number)[]) => failure(start(args));
  expect(await refused(`valkeys://${address}`)).toContain('does not support TLS');
  expect(await refused(address, '--tls')).toContain('does not support TLS');
  expect(await refused(address, '--persistence', 'aof')).toContain('It changes no other');
  expect(await refused(address, `valkey://localhost:${port}/1`)).toContain('are the same server');
  await run(client, 'ACL SETUSER blind on >p ~* +@all -info', 'ACL SETUSER keeper on >p ~* +@all -del');
  expect(await refused(`valkey://blind:p@${address}`)).toContain('needs the permission +info');
  expect(await refused(`valkey://keeper:p@${address}`)).toContain('it refuses DEL');
  await run(client, 'CONFIG SET maxmemory 30mb maxmemory-policy allkeys-lru', [
    'CONFIG',
    'SET',
    'database-maxmemory',
    '2 1mb',
  ]);
  expect(await refused(address, '--keys', 1e6)).toContain('below 90% of its maxmemory');
  expect(await refused(`valkey://${address}/2`, '--keys', 1e4)).toContain('limit of database 2');
  const replica = await startServer('Kvasir', '--replicaof', '127.0.0.1', `${port}`);
  expect(await refused(replica.address)).toContain(`this is a replica. Name its primary, ${address}`);
  await run(client, 'SELECT 5', 'MSET mine 1');
  expect(await refused(address)).toContain('it has 1 key, and');
  expect((await info(client)).cmdstat_set).toBeUndefined();
});

test('takes a user and a database, and removes only its own keys after Ctrl+C', async () => {
  const { address, client } = await startServer('Kvasir');
  const password = 'hush__data__';
  await run(
    client,
    `ACL SETUSER u on >${password} ~kvasir-benchmark:* +info +get +set +del +select`,
    'SELECT 3',
    'SET mine 1',
  );
  const process = await startLoading(client, `u:${password}@${address}/3`, '--allow-data');
  expect((await info(client)).db3).toMatch(/^keys=301,expires=300,/);
  expect(readFileSync(`/proc/${process.child.pid}/cmdline`, 'latin1')).not.toContain(password);
  await run(client, `CLIENT PAUSE ${WAIT_MS} WRITE`);
  for (const answer of ['Interrupted', 'Still cleaning up']) {
    process.child.kill('SIGINT');
    await expect.poll(() => process.stderr, { timeout: WAIT_MS }).toContain(answer);
  }
  await run(client, 'CLIENT UNPAUSE');
  expect(await process.exited).toMatchObject({
    code: 130,
    stdout: '',
    stderr: expect.not.stringContaining(password),
  });
  expect((await info(client)).db3).toMatch(/^keys=1,expires=0,/);
});

test('says which settings it cannot read, and keeps a password from a server without one', async () => {
  const open = await startServer('Kvasir');
  const guarded = await startServer('Kvasir');
  await run(guarded.client, 'ACL SETUSER default >hush -config');
  const { notes } = await results([open.address, guarded.address, '--commands', 'get'], {
    KVASIR_PASSWORD: 'hush',
  });
  expect(notes).toContainEqual(expect.stringMatching(/^Not compared.*: appendfsync, save/));
  expect((await info(open.client)).cmdstat_auth).toBeUndefined();
});

test.skipIf(!findValkeyServer())('does not repeat a password that a server echoes', async () => {
  const { address } = await startServer('Valkey', '--rename-command', 'AUTH', 'LOGIN');
  const output = await failure(start([address, '--password', 'hush']));
  expect(output).toContain('unknown command');
  expect(output).not.toContain('hush');
});

test.each([
  ['an error reply', 'ACL SETUSER default -get', 'a request was answered NOPERM'],
  ['a missing key', 'FLUSHALL', 'has disappeared'],
  ['lost connections', 'CLIENT KILL TYPE normal', /closed|reset|pipe/i],
])('%s ends the run without figures', async (_, command, message) => {
  const { address, client } = await startServer('Kvasir');
  const process = await startLoading(client, address);
  await run(client, command);
  expect(await failure(process)).toMatch(message);
  expect(await client.send('DBSIZE')).toBe(0);
});

test("stops at the first eviction, also of another database's key", async () => {
  const { address, client } = await startServer(
    'Kvasir',
    '--maxmemory',
    '100mb',
    '--maxmemory-policy',
    'allkeys-lru',
    '--database-maxmemory',
    '1 1mb',
  );
  const process = await startLoading(client, address);
  await run(
    client,
    'SELECT 1',
    ...Array.from({ length: 15 }, (_, i) => ['SET', `k${i}`, 'x'.repeat(100_000)]),
    'SELECT 0',
  );
  expect(await failure(process)).toContain('it has evicted');
  expect(await client.send('DBSIZE')).toBe(0);
});

test.each(['SIGKILL', 'SIGSTOP'])('names the keys that remain on a server after its %s', async (signal) => {
  const { address, client } = await startServer('Kvasir');
  const pid = Number((await info(client)).process_id);
  const loading = await startLoading(client, address, '--timeout', 3000);
  process.kill(pid, signal);
  if (signal === 'SIGSTOP') onTestFinished(() => void process.kill(pid, 'SIGCONT'));
  expect(await failure(loading)).toMatch(/Keys named kvasir-benchmark:\w+:\* may remain on .* expire within/);
});

test('loads every primary of a cluster, and follows its keys when slots move', async () => {
  const nodes = await createCluster(2);
  const [first, second] = nodes.map(addressOf) as [string, string];
  const sizes = () => Promise.all(nodes.map(({ client }) => client.send('DBSIZE')));
  expect(await failure(start([first, second]))).toContain('are the same server or cluster');
  expect((await results([first])).servers[0].settings.primaries).toBe('2');
  for (const { client } of nodes) {
    expect((await info(client)).cmdstat_get).toMatch(/rejected_calls=0,failed_calls=0/);
    await run(client, 'CONFIG RESETSTAT');
  }
  const process = await startLoading(nodes[0]!.client, second);
  expect(await sizes()).toEqual([150, 150]);
  const target = String(await nodes[1]!.client.send('CLUSTER', 'MYID'));
  await run(nodes[0]!.client, `CLUSTER MIGRATESLOTS SLOTSRANGE 0 99 NODE ${target}`);
  expect(await failure(process)).toContain('Try again when no slots move');
  expect(await sizes()).toEqual([0, 0]);
});

test('refuses a server with subscribers, and a load that would evict clients', async () => {
  const { address, client } = await startServer(
    'Kvasir',
    '--maxmemory',
    '100mb',
    '--maxmemory-clients',
    '2%',
  );
  expect(await failure(start([address, '--clients', 100]))).toContain('its maxmemory-clients');
  await client.send('PSUBSCRIBE', '*');
  expect(await failure(start([address]))).toContain('it has subscribers');
});

test('stops before a replica that is behind is disconnected', async () => {
  const { address, port, client } = await startServer('Kvasir', '--repl-diskless-sync-delay', '0');
  const replica = await startServer('Kvasir', '--replicaof', '127.0.0.1', `${port}`);
  await expect.poll(async () => (await info(client)).slave0, { timeout: WAIT_MS }).toContain('online');
  const pid = Number((await info(replica.client)).process_id);
  process.kill(pid, 'SIGSTOP');
  onTestFinished(() => void process.kill(pid, 'SIGCONT'));
  const load = start([address, ...ENDLESS, '--commands', 'set', '--value-size', 4096]);
  expect(await failure(load)).toContain('its replicas cannot keep up');
  expect(await info(client)).toMatchObject({ connected_slaves: '1', sync_full: '1' });
});

test.for(['Kvasir', 'Valkey', 'Redis'] as const)(
  'runs every workload on %s, and leaves nothing',
  async (kind, { skip }) => {
    skip((kind === 'Valkey' && !findValkeyServer()) || (kind === 'Redis' && !findRedisServer()));
    const { address, client } = await startServer(kind);
    const { loads, bytesPerItem } = await results([
      address,
      '--workload',
      'all',
      '--keys',
      2500,
      '--seconds',
      '100ms',
    ]);
    expect(loads.map(({ workload }: { workload: string }) => workload)).toEqual([...WORKLOAD_NAMES]);
    expect(Object.keys(bytesPerItem)).toEqual(['session', 'job', 'counter', 'score']);
    const after = await info(client);
    const calls = (name: string) => Number(/calls=(\d+)/.exec(after[`cmdstat_${name}`] ?? '')?.[1]);
    for (const name of ['get', 'hgetex', 'rpop', 'evalsha', 'zrevrank', 'publish'])
      expect(calls(name), name).toBeGreaterThan(0);
    expect(Object.keys(after).join()).not.toMatch(/cmdstat_(flush|script|function|config.set)/);
    expect(await client.send('DBSIZE')).toBe(0);
  },
);

test('every key of a workload has a TTL, and Ctrl+C ends a slow rate at once', async () => {
  const { address, client } = await startServer('Kvasir');
  const process = await startLoading(client, address, '--workload', 'all', '--rate', 5);
  expect((await info(client)).db0).toMatch(/^keys=902,expires=902,/);
  process.child.kill('SIGINT');
  expect(await process.exited).toMatchObject({ code: 130, stdout: '' });
  expect(await client.send('DBSIZE')).toBe(0);
});

test('workloads run on every primary of a cluster', async () => {
  const nodes = await createCluster(2);
  await results([
    addressOf(nodes[0]!),
    '--workload',
    'queue,rate-limiter,pubsub',
    '--keys',
    5000,
    '--rate',
    '1k',
  ]);
  for (const { client } of nodes) {
    const after = await info(client);
    for (const name of ['rpop', 'evalsha', 'spublish'])
      expect(after[`cmdstat_${name}`]).toMatch(/rejected_calls=0,failed_calls=0/);
    expect(await client.send('DBSIZE')).toBe(0);
  }
});

test('publishers wait for their subscribers', async () => {
  const { address } = await startServer('Kvasir', '--client-output-buffer-limit', 'pubsub 8mb 0 0');
  await results([address, '--workload', 'pub/sub', '-d', '64kb', '-c', 16, '--seconds', 1, '--threads', 1]);
});

test('--rate sends on a timetable, and charges a stall to every request that it delays', async () => {
  const { address, client } = await startServer('Kvasir');
  const process = await startLoading(
    client,
    address,
    '-t',
    'get',
    '--rate',
    200,
    '-c',
    1,
    '--seconds',
    '3s',
    '--json',
  );
  await run(client, 'DEBUG SLEEP 2.4');
  const { code, stdout, stderr } = await process.finish();
  expect(code, stderr).toBe(0);
  // With one connection, a closed loop would have had one slow request.
  expect(JSON.parse(stdout).loads[0].p50Us.medians[0]).toBeGreaterThan(200_000);
  const calls = Number(/calls=(\d+)/.exec((await info(client)).cmdstat_get!)![1]);
  expect(calls).toSatisfy((sent: number) => sent >= 660 && sent < 800);
});

test('says that a rate was not reached', async () => {
  const { address } = await startServer('Kvasir');
  const { notes } = await results([address, '-t', 'get', '--rate', '10m']);
  expect(notes).toContainEqual(expect.stringContaining('did not reach --rate in: GET'));
});

test("takes valkey-benchmark's options and a Unix socket, and hints at a missing password", async () => {
  const socket = join(temporaryDirectory(), 'k.sock');
  const { port, client } = await startServer('Kvasir', '--unixsocket', socket);
  await run(client, 'ACL SETUSER default resetpass >hush');
  for (const server of [[socket], ['-p', port, '--dbnum', 2]])
    expect(await failure(start(server))).toContain('it needs a password');
  const short = ['-a', 'hush', '-t', 'set', '-c', 3, '-d', '4kb', '-P', 2, '-r', '1k', '--seconds', '50ms'];
  const plan = { commands: ['SET'], clients: 3, valueSize: 4096, pipeline: [2], keys: 1000, seconds: 0.05 };
  for (const [server, address] of [
    [['-h', 'localhost', '-p', port], `localhost:${port}`],
    [['-s', socket], socket],
    [[`unix://${socket}`], socket],
  ] as const)
    expect(await results([...server, ...short])).toMatchObject({ plan, servers: [{ address }] });
  expect((await start(['-n', 1000]).finish()).stderr).toContain('Use --seconds');
});

test('leaves the reserved connections alone, and counts its subscribers', async () => {
  const reserve = ['--maxclients', '30', '--maxclients-reserved', '15', '--priority-subnets', '192.0.2.0/24'];
  const { address, client } = await startServer('Kvasir', ...reserve);
  for (const load of [
    ['-c', 12],
    ['--workload', 'pubsub'],
  ])
    expect(await failure(start([address, ...load]))).toContain('beside maxclients-reserved');
  expect((await info(client)).rejected_connections).toBe('0');
});
