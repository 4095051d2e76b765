/** The entry point and the health check of the Dockerfile, run on plain processes. */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { packageRoot } from '../../../src/base/package-root.js';
import { Certificates } from '../../support/certificates.js';
import { httpClient } from '../../support/http.js';
import { ENTRYPOINT, HEALTHCHECK, Image, STOPSIGNAL } from '../../support/image.js';
import { freePort } from '../../support/kvasir.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const PASSWORD = 'pä ss"$word';

const AS_PID_1 = ['--map-root-user', '--pid', '--fork', '--kill-child'];
const canUnshare = spawnSync('unshare', [...AS_PID_1, 'true']).status === 0;

/** A volume and free ports. `run` starts the entry point on them, and `exec` another program beside it. */
async function createContainer(env: NodeJS.ProcessEnv = { KVASIR_PASSWORD: PASSWORD }) {
  const [image, volume, port, httpPort] = [
    new Image(),
    temporaryDirectory(),
    await freePort(),
    await freePort(),
  ];
  const exec = (...command: (string | number)[]) => image.run(command, volume, env);
  const run = (...args: (string | number)[]) =>
    exec(
      ...ENTRYPOINT,
      ...args,
      ...(args.includes('--port') ? [] : ['--port', port]),
      '--http-port',
      httpPort,
    );
  return {
    env,
    volume,
    port,
    httpPort,
    exec,
    run,
    start: async (...args: (string | number)[]) => {
      const server = run(...args);
      await server.printed('Ready to accept connections');
      return server;
    },
    cli: async (...args: string[]) => (await exec('kvasir', 'cli', '-p', port, ...args).exited).stdout.trim(),
    health: (scheme = 'http') => exec(...HEALTHCHECK, `${scheme}://127.0.0.1:${httpPort}`).exited,
  };
}

test('the Compose service has a password, is scraped by its name, and keeps its data', async () => {
  const { command } = parse(readFileSync(join(packageRoot, 'compose.yaml'), 'utf8')).services.kvasir;
  const { start, cli, health, httpPort } = await createContainer();
  expect(await health()).toMatchObject({ code: 1, stderr: expect.stringContaining('ECONNREFUSED') });
  const first = await start(...command);
  expect(await health()).toEqual({ code: 0, stdout: 'ok\n', stderr: '' });
  expect(await cli('set', 'a', '1')).toBe('OK');
  const scrape = (auth?: string) =>
    httpClient(httpPort).status('/metrics', { auth, headers: { host: 'kvasir:9121' } });
  expect([await scrape(), await scrape(`default:${PASSWORD}`)]).toEqual([401, 200]);
  await first.kill('SIGKILL');

  const second = await start(...command);
  expect(await cli('incr', 'a')).toBe('2');
  expect(await second.kill(STOPSIGNAL)).toMatchObject({
    code: 0,
    stdout: expect.not.stringContaining('ss"$word'),
  });
  await start(...command);
  expect(await cli('get', 'a')).toBe('2');
});

test('a file overrides the defaults, but not the password, and cannot make it a daemon', async () => {
  const { volume, start, cli } = await createContainer();
  writeFileSync(
    join(volume, 'my.conf'),
    'appendonly no\nrequirepass old\nprimaryauth theirs\ndaemonize yes\n',
  );
  await start('my.conf');
  const config = JSON.parse(await cli('--json', 'config', 'get', 'appendonly', 'primaryauth', 'daemonize'));
  expect(config).toEqual({ appendonly: 'no', primaryauth: 'theirs', daemonize: 'no' });
});

test.each(
  [
    [...ENTRYPOINT, 'valkey-server'],
    [...ENTRYPOINT, '/usr/local/bin/redis-server'],
    [...ENTRYPOINT, 'sh', '-c', 'exec redis-server "$@"', 'sh'],
    ['valkey-server'],
  ].map((words) => [words]),
)('the command %j of an existing deployment starts the server', async (words) => {
  const { exec, port, httpPort, health } = await createContainer({});
  const server = exec(...words, '--port', port, '--http-port', httpPort, '--requirepass', 'secret');
  await server.printed('Ready to accept connections');
  expect(await health()).toMatchObject({ code: 0 });
  expect(await exec('redis-cli', '-p', port, '-a', 'secret', 'ping').exited).toMatchObject({
    code: 0,
    stdout: 'PONG\n',
  });
  expect(await server.kill(STOPSIGNAL)).toMatchObject({ code: 0 });
});

test('a line for the default user admits an old and a new password', async () => {
  const { volume, start, cli } = await createContainer();
  const hashes = [PASSWORD, 'new'].map(
    (password) => `#${createHash('sha256').update(password).digest('hex')}`,
  );
  writeFileSync(join(volume, 'my.conf'), `user default on ${hashes.join(' ')} ~* &* +@all\n`);
  await start('my.conf');
  expect([await cli('incr', 'a'), await cli('-a', 'new', 'incr', 'a')]).toEqual(['1', '2']);
});

test.each([
  ['CONFIG REWRITE', [], ['config', 'rewrite']],
  ['ACL SAVE', ['--aclfile', 'users'], ['acl', 'save']],
])('a new KVASIR_PASSWORD replaces the one that %s has stored', async (_name, args, store) => {
  const { env, volume, start, cli } = await createContainer({ KVASIR_PASSWORD: 'old' });
  for (const name of ['my.conf', 'users']) writeFileSync(join(volume, name), '');
  const first = await start('my.conf', ...args);
  expect([await cli('acl', 'setuser', 'default', '-flushall'), await cli(...store)]).toEqual(['OK', 'OK']);
  await first.kill(STOPSIGNAL);
  env.KVASIR_PASSWORD = PASSWORD;
  await start('my.conf', ...args);
  if (args.length > 0) expect(await cli('acl', 'load')).toBe('OK');
  expect(await cli('-a', 'old', 'ping')).not.toContain('PONG');
  const hash = createHash('sha256').update(PASSWORD).digest('hex');
  expect(await cli('acl', 'list')).toMatch(new RegExp(`^user default on #${hash} [^#]*-flushall$`));
  expect(Buffer.from(await cli('config', 'get', 'primaryauth'), 'latin1').toString()).toContain(PASSWORD);
});

test('primaryauth follows KVASIR_PASSWORD after a live change of the password', async () => {
  const { env, volume, start, cli } = await createContainer({ KVASIR_PASSWORD: 'first' });
  writeFileSync(join(volume, 'my.conf'), '');
  let server = await start('my.conf');
  for (const [live, next, more] of [
    ['second', 'second', []],
    ['third', 'fourth', ['primaryauth', 'third']],
  ] as const) {
    expect(await cli('config', 'set', 'requirepass', live, ...more)).toBe('OK');
    expect(await cli('-a', live, 'config', 'rewrite')).toBe('OK');
    await server.kill(STOPSIGNAL);
    env.KVASIR_PASSWORD = next;
    server = await start('my.conf');
    expect(await cli('config', 'get', 'primaryauth')).toBe(`primaryauth\n${next}`);
  }
});

test('KVASIR_PASSWORD does not enable a default user that is off', async () => {
  const { start, cli } = await createContainer();
  await start('--user', 'default', 'off', '+@all', '--user', 'app', 'on', '>pw', '+@all');
  expect(await cli('ping')).not.toContain('PONG');
  expect(await cli('--user', 'app', '-a', 'pw', 'ping')).toBe('PONG');
});

test('HTTP admits no client that bind or a TLS-only port keeps out', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const { volume, start, cli, health, httpPort } = await createContainer();
  const statusAt = (host: string) =>
    httpClient(httpPort, { host })
      .status('/metrics', { auth: `default:${PASSWORD}` })
      .catch(({ code }) => code);
  writeFileSync(join(volume, 'my.conf'), '');
  const open = await start('my.conf');
  expect([await statusAt('127.0.0.2'), await cli('config', 'rewrite')]).toEqual([200, 'OK']);
  await open.kill(STOPSIGNAL);
  for (const [args, statuses] of [
    [
      ['--bind', '127.0.0.3'],
      ['ECONNREFUSED', 200],
    ],
    [
      [...certificates.serverOptions(await freePort()), '--port', 0],
      ['ECONNREFUSED', 'ECONNREFUSED'],
    ],
    [
      ['--bind', '127.0.0.3', '--http-bind', '*'],
      [200, 200],
    ],
  ]) {
    const server = await start('my.conf', ...args!);
    expect.soft([await statusAt('127.0.0.2'), await statusAt('127.0.0.3')]).toEqual(statuses);
    expect((await health()).code).toBe(0);
    await server.kill(STOPSIGNAL);
  }
});

test.skipIf(!canUnshare)('as PID 1 it obeys a stop that arrives while it starts', async () => {
  const { exec, port, httpPort } = await createContainer();
  const server = exec('unshare', ...AS_PID_1, ...ENTRYPOINT, '--port', port, '--http-port', httpPort, '-');
  onTestFinished(async () => void (await server.kill('SIGKILL')));
  // This exceeds the pipe's buffer, so the write ends only when the server is reading its configuration.
  await new Promise((resolve) => server.child.stdin.write(`${'#'.repeat(1 << 20)}\n`, resolve));
  const { pid } = server.child;
  process.kill(Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')), STOPSIGNAL);
  expect([0, 143]).toContain((await server.finish()).code);
});

test('kills during a save do not pile up temporary files', async () => {
  const { volume, start, cli } = await createContainer();
  const temporaryFiles = () => readdirSync(volume).filter((name) => name.startsWith('temp-'));
  for (let kills = 0; kills < 2; kills++) {
    const server = await start('--rdb-key-save-delay', 1_000_000);
    await cli('eval', 'for n = 1, 1000 do redis.call("set", n, n) end', '0');
    expect(await cli('bgsave')).toContain('started');
    await expect.poll(temporaryFiles).not.toEqual([]);
    await server.kill('SIGKILL');
  }
  expect(temporaryFiles()).toHaveLength(1);
});

test('a save does not write to the temporary file of another container on the volume', async () => {
  const { env, volume, start, cli, exec } = await createContainer({
    KVASIR_PASSWORD: PASSWORD,
    HOSTNAME: 'old',
  });
  const temporaryFiles = () => readdirSync(volume).filter((name) => name.startsWith('temp-'));
  await start('--appendonly', 'no', '--save', '', '--rdb-key-save-delay', 1_000_000);
  await cli('eval', 'for n = 1, 1000 do redis.call("set", n, n) end', '0');
  expect(await cli('bgsave')).toContain('started');
  await expect.poll(temporaryFiles).toHaveLength(1);
  const unfinished = temporaryFiles();
  env.HOSTNAME = 'new';
  const port = await freePort();
  const other = exec(...ENTRYPOINT, '--dbfilename', 'other.rdb', '--port', port, '--http-port', 0);
  await other.printed('Ready to accept connections');
  expect((await exec('kvasir', 'cli', '-p', port, 'save').exited).stdout).toBe('OK\n');
  expect(temporaryFiles()).toEqual(unfinished);
});

test('a replica logs in with the password, and is healthy only when it is in sync', async () => {
  const [primary, replica] = [await createContainer(), await createContainer()];
  await replica.start('--replicaof', '127.0.0.1', primary.port);
  expect(await replica.health()).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/not ready: syncing\n$/),
  });
  await primary.start('--repl-diskless-sync-delay', 0);
  await expect.poll(async () => (await replica.health()).code).toBe(0);
});

test('the health check works over HTTPS without a client certificate', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const { start, health, exec } = await createContainer();
  await start(...certificates.serverOptions(await freePort()), '--http-tls', 'yes');
  expect([(await health('https')).code, (await health('http')).code]).toEqual([0, 1]);
  expect(await exec(...HEALTHCHECK, 'localhost:9121').exited).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Invalid URL'),
  });
});

test('without a password it starts only if told to', async () => {
  const { run, start } = await createContainer({ KVASIR_PASSWORD: '' });
  expect(await run().exited).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Set KVASIR_PASSWORD'),
  });
  for (const args of [
    ['--protected-mode', 'no', '--bind', '127.0.0.1', '--http-bind', '127.0.0.1'],
    ['--user', 'default', 'on', '>pw'],
  ])
    expect((await (await start(...args)).kill(STOPSIGNAL)).code).toBe(0);
});

test('a volume with only an RDB file is loaded, also if it has an empty AOF', async () => {
  const { volume, start, cli } = await createContainer();
  const writer = await start('--appendonly', 'no');
  await cli('set', 'a', '1');
  await writer.kill(STOPSIGNAL);
  // Redis 6 leaves an empty AOF when it is started with appendonly on a volume that has only an RDB file.
  writeFileSync(join(volume, 'appendonly.aof'), '');
  await start();
  expect(await cli('get', 'a')).toBe('1');
});

test('a nopass default user can neither cancel the password nor lock every client out', async () => {
  // CONFIG REWRITE writes this line on a server without a password.
  const line = 'user default on nopass ~* &* +@all\n';
  for (const [password, mode, error] of [
    ['requirepass pw\n', 'no', 'the password would have no effect'],
    ['', 'yes', 'every client outside the container would be refused'],
  ] as const) {
    const { volume, run } = await createContainer({});
    writeFileSync(join(volume, 'users'), line);
    writeFileSync(join(volume, 'my.conf'), password);
    for (const args of [
      ['my.conf', '--include', 'users'],
      ['my.conf', '--aclfile', 'users'],
    ]) {
      const server = run(
        ...args,
        '--protected-mode',
        mode,
        '--bind',
        '127.0.0.1',
        '--http-bind',
        '127.0.0.1',
      );
      await expect.poll(() => server.stdout + server.stderr).toMatch(/Ready to accept|FATAL/);
      expect(server.stdout).not.toContain('Ready to accept');
      expect(await server.exited).toMatchObject({ code: 1, stderr: expect.stringContaining(error) });
    }
  }
  const { volume, start, cli } = await createContainer();
  for (const users of ['user other on nopass\n', line]) {
    writeFileSync(join(volume, 'users'), users);
    const server = await start('--aclfile', 'users');
    expect([await cli('ping'), await cli('-a', '', 'ping')]).toEqual([
      'PONG',
      expect.not.stringContaining('PONG'),
    ]);
    await server.kill(STOPSIGNAL);
  }
});

test('CONFIG REWRITE keeps "appendonly no", so a restart does not load the old AOF', async () => {
  const { volume, start, cli } = await createContainer();
  writeFileSync(join(volume, 'my.conf'), '');
  const first = await start('my.conf');
  for (const line of ['set a old', 'config set appendonly no', 'config rewrite', 'set a new'])
    expect(await cli(...line.split(' '))).toBe('OK');
  await first.kill(STOPSIGNAL);
  await start('my.conf');
  expect(await cli('get', 'a')).toBe('new');
});

test('a file that is copied in after a start without writes is loaded', async () => {
  const { volume, start, cli } = await createContainer();
  // The second start finds an empty RDB file beside the empty AOF.
  for (let starts = 0; starts < 2; starts++) await (await start()).kill(STOPSIGNAL);
  const writer = await start('--appendonly', 'no');
  await cli('set', 'a', '1');
  await writer.kill(STOPSIGNAL);
  renameSync(join(volume, 'dump.rdb'), join(volume, 'appendonly.aof'));
  const loaded = await start();
  expect(await cli('get', 'a')).toBe('1');

  // An AOF that has become empty is newer than the RDB file.
  await cli('save');
  await cli('del', 'a');
  await cli('bgrewriteaof');
  await loaded.printed('Background AOF rewrite finished successfully');
  await loaded.kill('SIGKILL');
  await start();
  expect(await cli('dbsize')).toBe('0');
});

test('VALKEY_EXTRA_FLAGS follows the command, also after a restart', async () => {
  const VALKEY_EXTRA_FLAGS =
    ' --maxmemory 128mb\n--requirepass secret --save "" --user app on --enable-debug-command yes ';
  const { start, cli } = await createContainer({ VALKEY_EXTRA_FLAGS, KVASIR_PASSWORD: '' });
  const server = await start('valkey-server', '--maxmemory', '1gb');
  const settings = async () => [
    await cli('-a', 'secret', 'config', 'get', 'maxmemory'),
    await cli('-a', 'secret', 'config', 'get', 'save'),
  ];
  const expected = [`maxmemory\n${128 << 20}`, 'save'];
  expect(await cli('ping')).not.toBe('PONG');
  expect(await settings()).toEqual(expected);
  await cli('-a', 'secret', 'debug', 'restart');
  await expect.poll(settings).toEqual(expected);
  expect(server.stdout).not.toContain('ignores');
});

test('VALKEY_EXTRA_FLAGS applies once if the command has it already', async () => {
  const flags = ['--requirepass', 'secret', '--user', 'app', 'on'];
  const { start, cli } = await createContainer({ VALKEY_EXTRA_FLAGS: flags.join(' '), KVASIR_PASSWORD: '' });
  await start('valkey-server', ...flags);
  expect(await cli('-a', 'secret', 'acl', 'users')).toBe('app\ndefault');
});

test('the variables of other images are named, without their values, even if the start is refused', async () => {
  const { run } = await createContainer({
    KVASIR_PASSWORD: '',
    REDIS_ARGS: '--requirepass hunter2',
    VALKEY_PASSWORD_FILE: '/run/secret',
    ALLOW_EMPTY_PASSWORD: 'yes',
    REDIS_AOF_ENABLED: '',
    REDIS_URL: 'redis://cache',
    REDIS_MASTER_PORT: 'tcp://cache:6379',
  });
  const { code, stdout, stderr } = await run().exited;
  expect(code).toBe(1);
  expect(stdout).toContain('ignores ALLOW_EMPTY_PASSWORD, REDIS_ARGS, VALKEY_PASSWORD_FILE. Give');
  expect(stdout + stderr).not.toContain('hunter2');
});
