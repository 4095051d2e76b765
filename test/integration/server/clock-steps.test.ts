/** Setting the wall clock changes no timeout, in either direction. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';

const HOUR = 3600;
const DAY = 24 * HOUR;
const directory = mkdtempSync(join(tmpdir(), 'kvasir-clock-'));
const library = join(directory, 'clock-step.so');

beforeAll(() => {
  execFileSync('cc', [
    '-shared',
    '-fPIC',
    join(import.meta.dirname, '../../support/clock-step.c'),
    '-o',
    library,
  ]);
});
afterAll(() => rmSync(directory, { recursive: true }));

/** A primary and its replica, whose wall clocks move by `seconds` at `step()`. */
async function startPair(seconds: number) {
  const env = {
    LD_PRELOAD: `${process.env.LD_PRELOAD ?? ''} ${library}`,
    CLOCK_STEP_FILE: join(directory, `step${seconds}`),
    CLOCK_STEP_SECONDS: `${seconds}`,
  };
  const start = async (...options: string[]) => {
    const server = await startKvasir(options, { env });
    onTestFinished(() => server.kill());
    return server;
  };
  const server = await start('--repl-diskless-sync-delay', '0', '--repl-ping-replica-period', '1');
  const primary = await server.connect();
  const replica = await (await start('--replicaof', '127.0.0.1', `${server.port}`)).connect();
  await linked(replica);
  const step = async () => {
    writeFileSync(env.CLOCK_STEP_FILE, '');
    const [now] = (await primary.send('TIME')) as string[];
    expect(Math.abs(Number(now) - seconds - Date.now() / 1000)).toBeLessThan(HOUR);
  };
  return { server, primary, replica, step };
}

/** Waits for the periodic work of both servers: a PING of the primary, and the replica's ACK of it. */
async function heartbeat(primary: RespClient) {
  const offset = Number(await infoField(primary, 'master_repl_offset'));
  await expect
    .poll(async () => Number(/offset=(\d+)/.exec((await infoField(primary, 'slave0')) ?? '')?.[1]))
    .toBeGreaterThan(offset);
}

test('after a step back, timeouts end and a replica acknowledges and reconnects', async () => {
  const { server, primary, replica, step } = await startPair(-DAY);
  const [popper, waiter, idler] = await Promise.all([server.connect(), server.connect(), server.connect()]);
  await primary.send('SET', 'k', 'v');
  const waits = Promise.all([popper.send('BLPOP', 'list', 1), waiter.send('WAIT', 2, 1000)]);
  await idler.send('PING');
  await primary.send('CLIENT', 'PAUSE', 1000, 'WRITE');
  await step();
  expect(await waits).toEqual([null, expect.any(Number)]);
  expect(await primary.send('INCR', 'n')).toBe(1);
  expect(await primary.send('OBJECT', 'IDLETIME', 'k')).toBeLessThan(HOUR);
  await heartbeat(primary);

  await primary.send('CONFIG', 'SET', 'requirepass', 'secret');
  await primary.send('CLIENT', 'KILL', 'TYPE', 'replica');
  await expect.poll(() => replica.send('ROLE')).toContain('connect');
  await primary.send('CONFIG', 'SET', 'requirepass', '', 'timeout', 1);
  await linked(replica);
  await idler.closed();
});

test('after a step forward, only keys expire', async () => {
  const { server, primary, replica, step } = await startPair(DAY);
  const [popper, idler] = await Promise.all([server.connect(), server.connect()]);
  await primary.send('CONFIG', 'SET', 'timeout', HOUR);
  await primary.send('SET', 'k', 'v', 'EX', HOUR);
  const popped = popper.send('BLPOP', 'list', HOUR);
  await expect.poll(() => infoField(primary, 'blocked_clients')).toBe('1');
  await replica.send('CLIENT', 'PAUSE', HOUR * 1000, 'WRITE');
  await step();
  expect(await infoField(replica, 'paused_actions')).toBe('write');
  await replica.send('CLIENT', 'UNPAUSE');
  expect(await primary.send('GET', 'k')).toBeNull();
  await heartbeat(primary);
  expect(await infoField(primary, 'sync_partial_ok')).toBe('0');
  expect(await idler.send('RPUSH', 'list', 'x')).toBe(1);
  expect(await popped).toEqual(['list', 'x']);
});
