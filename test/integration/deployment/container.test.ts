/** The entry point and the health check of the Dockerfile, run on plain processes. */
import { createHash } from 'node:crypto';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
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
    exec(...ENTRYPOINT, ...args, '--port', port, '--http-port', httpPort);
  return {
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

test('a line for the default user admits an old and a new password', async () => {
  const { volume, start, cli } = await createContainer();
  const hashes = [PASSWORD, 'new'].map(
    (password) => `#${createHash('sha256').update(password).digest('hex')}`,
  );
  writeFileSync(join(volume, 'my.conf'), `user default on ${hashes.join(' ')} ~* &* +@all\n`);
  await start('my.conf');
  expect([await cli('incr', 'a'), await cli('-a', 'new', 'incr', 'a')]).toEqual(['1', '2']);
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

test('a volume with only an RDB file is refused, and the remedy loads it', async () => {
  const { volume, run, start, cli } = await createContainer();
  const writer = await start('--appendonly', 'no');
  await cli('set', 'a', '1');
  await writer.kill(STOPSIGNAL);
  expect(await run().exited).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Rename dump.rdb to appendonly.aof, or pass --appendonly no.'),
  });
  renameSync(join(volume, 'dump.rdb'), join(volume, 'appendonly.aof'));
  await start();
  expect(await cli('get', 'a')).toBe('1');
});

test('a nopass default user can neither cancel the password nor lock every client out', async () => {
  // CONFIG REWRITE writes this line on a server without a password.
  const line = 'user default on nopass ~* &* +@all\n';
  for (const [env, mode, error] of [
    [{ KVASIR_PASSWORD: PASSWORD }, 'no', 'the password would have no effect'],
    [{}, 'yes', 'every client outside the container would be refused'],
  ] as const) {
    const { volume, run } = await createContainer(env);
    writeFileSync(join(volume, 'users'), line);
    for (const args of [['users'], ['--aclfile', 'users']]) {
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
  writeFileSync(join(volume, 'users'), 'user other on nopass\n');
  await start('--aclfile', 'users');
  expect([await cli('ping'), await cli('-a', '', 'ping')]).toEqual([
    'PONG',
    expect.not.stringContaining('PONG'),
  ]);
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

test('a file that is copied in after a start without writes is refused, and the remedy loads it', async () => {
  const { volume, run, start, cli } = await createContainer();
  // The second start finds an empty RDB file beside the empty AOF.
  for (let starts = 0; starts < 2; starts++) await (await start()).kill(STOPSIGNAL);
  const writer = await start('--appendonly', 'no');
  await cli('set', 'a', '1');
  await writer.kill(STOPSIGNAL);
  const expectRefusal = async (remedy: string) => {
    const server = run();
    await expect.poll(() => server.stdout + server.stderr).toMatch(/Ready to accept|FATAL/);
    expect(server.stdout).not.toContain('Ready to accept');
    expect(await server.exited).toMatchObject({ code: 1, stderr: expect.stringContaining(remedy) });
  };
  await expectRefusal('Remove appendonlydir and rename dump.rdb to appendonly.aof');
  renameSync(join(volume, 'dump.rdb'), join(volume, 'appendonly.aof'));
  await expectRefusal('Remove appendonlydir.');
  rmSync(join(volume, 'appendonlydir'), { recursive: true });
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
