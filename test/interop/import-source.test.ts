/** Checks that `kvasir import` leaves the source's eviction order and replica state unchanged. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { valkeyNode } from '../support/cluster-cli.js';
import { CLOSED } from '../support/errors.js';
import { freePort } from '../support/kvasir.js';
import {
  forwarded,
  run,
  runImport,
  type ServerKind,
  startFollowing,
  startRelay,
  startServer,
} from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { infoField, linked } from '../support/replication.js';
import { RespClient } from '../support/resp-client.js';
import { ToolProcess, temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const KINDS: ServerKind[] = ['Kvasir', 'Valkey', 'Redis'];
const COLD_KEYS = ['string', 'stream'];
const DAY = 86_400;
const WITHOUT_NO_TOUCH = 'ACL SETUSER default -client|no-touch';

const error = (text: string) => ({ message: expect.stringContaining(text) });

const startPair = (kind: ServerKind, ...options: string[]) =>
  Promise.all([startServer(kind, ...options), startServer('Kvasir')]);

async function startReplica(kind: ServerKind, primary: { port: number }) {
  const replica = await startServer(kind, '--replicaof', '127.0.0.1', `${primary.port}`);
  await linked(replica.client);
  return replica;
}

/** `usage` is an option of RESTORE. */
async function storeColdKeys(client: RespClient, ...usage: [string, number]) {
  await run(client, 'SET string 1', 'XADD stream * a 1');
  for (const key of COLD_KEYS)
    await run(client, ['RESTORE', key, 0, `${await client.send('DUMP', key)}`, 'REPLACE', ...usage]);
}

async function idleKeys(client: RespClient) {
  const times = await run(client, ...COLD_KEYS.map((key) => `OBJECT IDLETIME ${key}`));
  return COLD_KEYS.filter((_, i) => Number(times[i]) >= DAY / 2);
}

describe.skipIf(findRedisServer() === undefined || findValkeyServer() === undefined)('the source', () => {
  describe.each(KINDS)('%s', (kind) => {
    test('keeps its LRU and LFU data', async () => {
      const [source, target] = await startPair(kind);
      await run(target.client, 'CONFIG SET maxmemory 1gb');
      await storeColdKeys(source.client, 'IDLETIME', DAY);
      await runImport(0, source.address, target.address, '--no-follow');
      expect(await idleKeys(source.client)).toEqual(COLD_KEYS);

      await run(source.client, 'CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0 lfu-decay-time 0');
      await storeColdKeys(source.client, 'FREQ', 9);
      await runImport(0, source.address, target.address, '--scan', '--flush');
      expect(await run(source.client, 'OBJECT FREQ string', 'OBJECT FREQ stream')).toEqual([9, 9]);
    });

    test('does not count the importer for WAIT, and promotes its real replica', async () => {
      const [source, target] = await startPair(kind);
      const tool = await startFollowing(source.address, target.address);
      const replica = await startReplica(kind, source);
      await forwarded(source.client, target.client, 'k');
      expect(await run(source.client, 'WAIT 1 0', 'WAIT 2 400', 'FAILOVER')).toEqual([1, 1, 'OK']);
      await expect.poll(() => infoField(replica.client, 'role')).toBe('master');
      await linked(source.client);
      await forwarded(replica.client, target.client, 'k');
      await tool.finish();
    });

    test('does not wait for the importer at a shutdown', async () => {
      const [source, target] = await startPair(kind, '--shutdown-timeout', '9000');
      const tool = await startFollowing(source.address, target.address);
      await forwarded(source.client, target.client, 'k');
      await expect(source.client.send('SHUTDOWN')).rejects.toThrow(CLOSED);
      expect((await tool.ended).code).toBe(1);
    });
  });

  test('without CLIENT NO-TOUCH, is verified against a second snapshot and scanned only on request', async () => {
    const [source, target] = await startPair(
      'Valkey',
      '--maxmemory',
      '1gb',
      '--maxmemory-policy',
      'allkeys-lru',
    );
    await run(target.client, 'CONFIG SET maxmemory 1gb');
    await storeColdKeys(source.client, 'IDLETIME', DAY);
    await run(source.client, WITHOUT_NO_TOUCH);
    expect(await runImport(0, source.address, target.address, '--no-follow')).toContain('Verified: values');
    expect(await infoField(source.client, 'sync_full')).toBe('2');

    await run(source.client, 'ACL SETUSER default -psync');
    expect(await runImport(1, source.address, target.address, '--flush')).toMatch(
      /Add --scan.*\nNothing was written/,
    );
    expect(await target.client.send('DBSIZE')).toBe(COLD_KEYS.length);
    expect(await idleKeys(source.client)).toEqual(COLD_KEYS);
    expect(await runImport(0, source.address, target.address, '--flush', '--scan')).toContain(
      'recently used',
    );
  });

  test('Kvasir counts the importer neither for min-replicas-to-write nor for FAILOVER', async () => {
    const [source, target] = await startPair('Kvasir', '--min-replicas-to-write', '1');
    const tool = await startFollowing(source.address, target.address);
    expect(await source.client.send('SET', 'k', 1)).toMatchObject(error('NOREPLICAS'));
    expect(await source.client.send('FAILOVER')).toMatchObject(error('requires connected replicas'));
    await tool.finish();
  });

  test.each<ServerKind>(['Valkey', 'Redis'])(
    '%s cannot meet min-replicas-to-write with the importer',
    async (kind) => {
      const [source, target] = await startPair(kind, '--min-replicas-to-write', '1');
      expect(await runImport(0, source.address, target.address)).toMatch(
        /min-replicas-to-write\. Copying by SCAN/,
      );
      expect(await infoField(source.client, 'sync_full')).toBe('0');

      const replica = await startReplica(kind, source);
      await expect.poll(() => source.client.send('SET', 'k', 1)).toBe('OK');
      const tool = await startFollowing(source.address, target.address);
      await forwarded(source.client, target.client, 'marker');
      await run(replica.client, 'REPLICAOF NO ONE');
      expect(await tool.ended).toEqual({
        code: 1,
        output: expect.stringContaining('the importer has disconnected'),
      });
      await expect.poll(() => source.client.send('SET', 'k', 2)).toMatchObject(error('NOREPLICAS'));
    },
  );

  test('Valkey stays the primary after a FAILOVER with only the importer, even if nothing was ever written', async () => {
    const [source, target] = await startPair('Valkey', '--repl-ping-replica-period', '50');
    const tool = await startFollowing(source.address, target.address);
    await expect.poll(() => infoField(source.client, 'master_repl_offset')).not.toBe('0');
    await run(source.client, 'FAILOVER');
    await tool.printed('Run FAILOVER ABORT');
    expect(await infoField(source.client, 'role')).toBe('master');
    await run(source.client, 'FAILOVER ABORT');
    await forwarded(source.client, target.client, 'k');
  });

  test('Valkey does not make CLUSTER SETSLOT wait for the importer', async () => {
    const [node, target] = await Promise.all([valkeyNode(findValkeyServer()!), startServer('Kvasir')]);
    onTestFinished(() => node.stop());
    await run(node.client, 'CLUSTER ADDSLOTSRANGE 0 16383');
    await expect.poll(() => node.client.send('SET', 'k', 1)).toBe('OK');
    await startFollowing(node.address, target.address);
    await forwarded(node.client, target.client, 'marker');
    expect(await node.client.send('CLUSTER', 'SETSLOT', 1, 'STABLE')).toBe('OK');
  });

  test.each<ServerKind>(['Kvasir', 'Valkey'])("%s's Sentinel does not list the importer", async (kind) => {
    const [source, target] = await startPair(kind);
    const [port, file] = [await freePort(), join(temporaryDirectory(), 'sentinel.conf')];
    writeFileSync(file, `bind 127.0.0.1\nport ${port}\nsentinel monitor m 127.0.0.1 ${source.port} 1\n`);
    new ToolProcess([findValkeyServer()!, file, '--sentinel']);
    await expect
      .poll(() => source.client.send('PUBSUB', 'NUMSUB', '__sentinel__:hello'))
      .toEqual(['__sentinel__:hello', 1]);
    await startFollowing(source.address, target.address);
    const replica = await startReplica(kind, source);
    const sentinel = await RespClient.connect({ port });
    await run(sentinel, 'SENTINEL DEBUG info-period 100');
    const names = async () =>
      ((await sentinel.send('SENTINEL', 'REPLICAS', 'm')) as string[][]).map((fields) => fields[1]);
    await expect.poll(names).toEqual([replica.address]);
  });
});

test('the changes that arrive during a round trip to the target go there as one batch, and the lag is shown', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  let held = Promise.resolve();
  let replies = 0;
  const relay = await startRelay(target.port, async (chunk) => {
    replies++;
    await held;
    return chunk;
  });
  const tool = await startFollowing(source.address, relay);
  let release = () => {};
  held = new Promise((resolve) => {
    release = resolve;
  });
  replies = 0;
  for (let i = 0; i < 500; i++) await run(source.client, 'INCR n');
  await tool.printed('with a lag of 1');
  release();
  await expect.poll(() => target.client.send('GET', 'n')).toBe('500');
  expect(replies).toBeLessThan(50);
  await tool.finish();
});
