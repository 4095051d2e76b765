/** Starting, stopping and failing with persistence, replication and cluster mode: the same tests for every entry point. */

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ENTRY_POINTS, type LaunchedServer } from '../../support/entry-points.js';
import { CLOSED } from '../../support/errors.js';
import { freePort } from '../../support/kvasir-process.js';
import { RespClient } from '../../support/resp-client.js';
import { WAIT_MS } from '../../support/timeouts.js';

type Options = Record<string, string>;
const RDB = { save: '3600 1', appendonly: 'no' };
const AOF = { appendonly: 'yes' };

describe.each(ENTRY_POINTS)('%s', (entryPoint, launchServer) => {
  let root: string;
  const launched: LaunchedServer[] = [];
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'kvasir-lifecycle-'));
  });
  afterEach(async () => {
    await Promise.all(launched.splice(0).map((server) => server.discard()));
    rmSync(root, { recursive: true });
  });

  async function launch(options: Options, name = 'a', wantedPort?: number) {
    const dir = join(root, name);
    mkdirSync(dir, { recursive: true });
    const port = wantedPort ?? (await freePort());
    const common = { 'enable-debug-command': 'yes', 'repl-diskless-sync-delay': '0' };
    const server = await launchServer(dir, port, { ...common, ...options });
    launched.push(server);
    return { ...server, dir, port };
  }

  async function start(...args: Parameters<typeof launch>) {
    const server = await launch(...args);
    await server.ready;
    const client = await RespClient.connect({ port: server.port });
    const send = (line: string) => client.send(...line.split(' '));
    const until = (line: string, text: string) => expect.poll(() => send(line)).toContain(text);
    return { ...server, send, until };
  }

  const temporaryFiles = () =>
    readdirSync(root, { recursive: true }).filter((name) => name.includes('temp-'));

  describe.each([
    ['RDB', RDB, 'BGSAVE', 'dump.rdb'],
    ['AOF', AOF, 'BGREWRITEAOF', 'appendonlydir/appendonly.aof.1.base.rdb'],
  ])('%s', (_format, options, background, file) => {
    test('a stop during a background save keeps every write and leaves no temporary file', async () => {
      const first = await start({ ...options, 'rdb-key-save-delay': '100' });
      await Promise.all(Array.from({ length: 1000 }, (_, i) => first.send(`SET key:${i} v`)));
      await Promise.all([first.send(background), first.send('SET last 1')]);
      await first.stop();
      expect(await first.ended).toBe('clean');
      expect(temporaryFiles()).toEqual([]);
      expect(await (await start(options)).send('DBSIZE')).toBe(1001);
    });

    test('a stop while loading leaves the data whole', async () => {
      const first = await start(options);
      await first.send('DEBUG POPULATE 5000 key 100');
      await first.send(background);
      await first.until('INFO persistence', 'aof_rewrite_in_progress:0');
      await first.stop();
      const slow = await launch({
        ...options,
        'key-load-delay': '10000',
        'loading-process-events-interval-bytes': '1024',
      });
      const refused = expect(slow.ready).rejects.toThrow(/is not running|^exited before it logged/);
      const client = await vi.waitFor(() => RespClient.connect({ port: slow.port }), WAIT_MS);
      expect(await client.send('INFO', 'persistence')).toContain('\nloading:1');
      await slow.stop();
      await refused;
      expect(await (await start(options)).send('DBSIZE')).toBe(5000);
    });

    test('a damaged file stops the start and is not overwritten', async () => {
      const first = await start(options);
      await first.stop();
      const path = join(first.dir, file);
      const damaged = readFileSync(path).subarray(0, 30);
      writeFileSync(path, damaged);
      await expect((await launch(options)).ready).rejects.toThrow(/RDB|rdb/);
      expect(readFileSync(path)).toEqual(damaged);
    });
  });

  test('SHUTDOWN keeps serving if it cannot save, and NOSAVE ends the server', async () => {
    const server = await start(RDB);
    rmSync(join(server.dir, 'dump.rdb'));
    mkdirSync(join(server.dir, 'dump.rdb'));
    expect(await server.send('SHUTDOWN')).toMatchObject({
      message: expect.stringContaining('Errors trying'),
    });
    expect(await server.send('PING')).toBe('PONG');
    await expect(server.send('SHUTDOWN NOSAVE')).rejects.toThrow(CLOSED);
    expect(await server.ended).toBe('clean');
  });

  // An embedded server shares this thread, so the script would block the test as well.
  if (entryPoint !== 'embedded')
    test('SHUTDOWN NOSAVE during a script persists none of its writes', async () => {
      const server = await start({ ...AOF, 'busy-reply-threshold': '10' });
      await server.send('SET k before');
      const other = await RespClient.connect({ port: server.port });
      const script = Promise.allSettled([
        other.send('EVAL', 'redis.call("SET", "k", "half") while true do end', '0'),
      ]);
      await expect.poll(() => server.send('PING')).not.toBe('PONG');
      await expect(server.send('SHUTDOWN NOSAVE')).rejects.toThrow(CLOSED);
      await Promise.all([script, server.ended]);
      expect(await (await start(AOF)).send('GET k')).toBe('before');
    });

  test('a stopping primary waits for its replica, and both resume with a partial sync', async () => {
    const primary = await start({ ...RDB, 'shutdown-timeout': '60' });
    const following = { ...RDB, replicaof: `127.0.0.1 ${primary.port}` };
    const replica = await start(following, 'b');
    await replica.until('INFO replication', 'master_link_status:up');
    await primary.send('SET k first');
    expect(await primary.send('WAIT 1 0')).toBe(1);
    await replica.send('CLIENT PAUSE 60000 WRITE');
    await primary.send('SET k last');
    const stopped = primary.stop();
    await primary.until('INFO server', 'shutdown_in_milliseconds');
    await replica.send('CLIENT UNPAUSE');
    await stopped;
    expect(await replica.send('GET k')).toBe('last');
    await replica.stop();

    const restarted = await start(RDB, 'a', primary.port);
    await start(following, 'b');
    await restarted.until('INFO stats', 'sync_partial_ok:1');
  });

  test('a replica that stops during a full sync leaves no temporary file', async () => {
    const primary = await start({ 'rdb-key-save-delay': '2000', rdbcompression: 'no' });
    await primary.send('DEBUG POPULATE 10000 key 2000');
    const replica = await start({ replicaof: `127.0.0.1 ${primary.port}` }, 'b');
    await expect.poll(temporaryFiles).toHaveLength(1);
    await replica.stop();
    expect(temporaryFiles()).toEqual([]);
  });

  test('cluster nodes meet, and a restarted node rejoins under its id', async () => {
    const node = async () => ({ 'cluster-enabled': 'yes', 'cluster-port': `${await freePort()}` });
    const options = await node();
    const a = await start(options);
    const b = await start(await node(), 'b');
    const [idA, idB] = [await a.send('CLUSTER MYID'), await b.send('CLUSTER MYID')];
    await b.send(`CLUSTER MEET 127.0.0.1 ${a.port} ${options['cluster-port']}`);
    await a.until('CLUSTER NODES', `${idB}`);
    await a.send('CLUSTER ADDSLOTSRANGE 0 16383');
    expect(await a.send('SHUTDOWN SAFE')).toMatchObject({
      message: expect.stringContaining('Errors trying'),
    });
    await a.stop();
    await b.until('CLUSTER NODES', 'disconnected');
    const again = await start(options, 'a', a.port);
    expect(await again.send('CLUSTER MYID')).toBe(idA);
    await b.until('CLUSTER NODES', ' connected 0-16383');
  });

  test('a node that cannot write nodes.conf fails without acknowledging the change', async () => {
    const server = await start({ 'cluster-enabled': 'yes', 'cluster-port': `${await freePort()}` });
    rmSync(server.dir, { recursive: true });
    await expect(server.send('CLUSTER ADDSLOTS 1')).rejects.toThrow(CLOSED);
    expect(await server.ended).toBe('failed');
  });
});
