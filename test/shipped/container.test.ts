/** The image that buildah makes of the Dockerfile, run by bubblewrap as compose.yaml runs it: read-only and without privileges. */
import { chmodSync, chownSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { freePort } from '../support/kvasir-process.js';
import { ToolProcess, temporaryDirectory } from '../support/tool-process.js';
import { run } from './programs.js';

interface ImageConfig {
  User: string;
  Env: string[];
  WorkingDir: string;
  Entrypoint: string[];
  StopSignal: NodeJS.Signals;
  Healthcheck: { Test: string[] };
}

const work = mkdtempSync(join(tmpdir(), 'kvasir-image-'));
let image: ImageConfig;

beforeAll(async () => {
  await run(packageRoot, ['.ci/container-image', work]);
  image = JSON.parse(readFileSync(join(work, 'image.json'), 'utf8')).Docker.config;
});
afterAll(() => rmSync(work, { recursive: true }));

/** A new volume, and ports for the server on it. All programs share the network of the test. */
async function createContainer(env: readonly string[] = ['KVASIR_PASSWORD=secret']) {
  const [uid, gid] = image.User.split(':') as [string, string];
  const volume = temporaryDirectory();
  chownSync(volume, Number(uid), Number(gid));
  chmodSync(volume, 0o750);
  const [port, httpPort] = [await freePort(), await freePort()];
  const exec = (...command: (string | number)[]) =>
    new ToolProcess([
      ...['bwrap', '--ro-bind', realpathSync(join(work, 'rootfs')), '/', '--bind', volume, '/data'],
      ...['--dev', '/dev', '--ro-bind', '/proc', '/proc', '--chdir', image.WorkingDir],
      ...['/usr/bin/setpriv', '--reuid', uid, '--regid', gid, '--clear-groups', '--no-new-privs'],
      ...['/usr/bin/env', '-i', ...image.Env, ...env, ...command],
    ]);
  const cli = async (...args: string[]) => (await exec('valkey-cli', '-p', port, ...args).exited).stdout;
  const launch = (...command: string[]) =>
    exec(...image.Entrypoint, ...command, '--bind', '127.0.0.1', '--port', port, '--http-port', httpPort);
  return {
    exec,
    cli,
    launch,
    httpPort,
    health: () => exec(...image.Healthcheck.Test.slice(1), `http://127.0.0.1:${httpPort}`).exited,
    /** Returns a function that signals the server, and resolves to the container's exit code. */
    async start(...command: string[]) {
      const server = launch(...command);
      await server.printed('Ready to accept connections');
      // bubblewrap passes on no signals.
      const { pid } = server.child;
      const child = Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'));
      expect(child).toBeGreaterThan(1);
      const stop = async (signal: NodeJS.Signals) => {
        if (server.child.exitCode === null) process.kill(child, signal);
        return (await server.exited).code;
      };
      onTestFinished(async () => void (await stop('SIGKILL')));
      return stop;
    },
  };
}

test('the image serves, and its volume keeps the data through a kill and a stop', async () => {
  const { start, cli, exec, health, httpPort } = await createContainer();
  expect((await exec('id', '-u').exited).stdout).toBe('1000\n');
  expect(await health()).toMatchObject({ code: 1 });
  let stop = await start();
  expect(await health()).toMatchObject({ code: 0 });
  const commit = await run(packageRoot, ['git', 'rev-parse', 'HEAD']);
  expect(await cli('INFO', 'server')).toContain(`git_sha1:${commit.slice(0, 8)}`);
  expect(await (await fetch(`http://127.0.0.1:${httpPort}/`)).text()).toContain('<script');
  expect(await cli('INCR', 'starts')).toBe('1\n');
  await stop('SIGKILL');
  stop = await start();
  expect(await cli('INCR', 'starts')).toBe('2\n');
  expect(await stop(image.StopSignal)).toBe(0);
  await start();
  expect(await cli('GET', 'starts')).toBe('2\n');
});

test.each([[['valkey-server']], [['redis-server']], [['sh', '-c', 'exec redis-server "$@"', 'sh']]])(
  'the image takes the command %j',
  async (command) => {
    const { start, cli } = await createContainer();
    const stop = await start(...command, '--maxmemory', '100mb');
    expect(await cli('CONFIG', 'GET', 'maxmemory')).toBe('maxmemory\n104857600\n');
    expect(await stop(image.StopSignal)).toBe(0);
  },
);
