/**
 * Tests `kvasir import` on features that only older servers and their files have: relative TTLs, replicated
 * scripts, and XADD IDMP in an AOF.
 */
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parseEndpoint } from '../../src/cli/import/endpoint.js';
import { policyOf } from '../../src/cli/transfer-options.js';
import { CommandTable } from '../../src/commands/registry.js';
import { readRdbFile } from '../../src/persistence/rdb-records.js';
import { ImportMode } from '../../src/transfer/follow/import-mode.js';
import { Replayer } from '../../src/transfer/follow/replayer.js';
import { Deployment } from '../../src/transfer/server/deployment.js';
import { Writer } from '../../src/transfer/write/writer.js';
import { startCluster } from '../support/cluster.js';
import { addressOf, run, runImport, shardOf, startRelay, startServer } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { SILENT } from '../support/restore-check.js';
import { WAIT_MS } from '../support/timeouts.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const sha1 = (script: string) => createHash('sha1').update(script).digest('hex');
const increment = (by: number) => `return redis.call('INCRBY', KEYS[1], ${by})`;

describe.skipIf(findRedisServer() === undefined || findValkeyServer() === undefined)('kvasir import', () => {
  test('--scan from Redis 6 succeeds while keys expire', async () => {
    const [source, target] = await Promise.all([startServer('Valkey'), startServer('Kvasir')]);
    // The relay adds latency, so every expiry time that the importer computes from a TTL is late.
    const from = await startRelay(source.port, (chunk) =>
      delay(5, chunk.replace('redis_version:7.2', 'redis_version:6.2')),
    );
    await run(source.client, 'SET lasting 1 EX 9000', [
      'EVAL',
      "for i = 1, 10000 do redis.call('SET', i, 1, 'PX', i) end",
      0,
    ]);
    expect(await runImport(0, from, target.address, '--scan')).toMatch(
      /Verified: values, deadlines \(to within \d+ ms\)/,
    );
    expect(await target.client.send('TTL', 'lasting')).toBeGreaterThan(0);
  });

  test('runs EVALSHA on a shard that has not seen the script', async () => {
    const [{ address }, members] = await Promise.all([startServer('Valkey'), startCluster(2)]);
    onTestFinished(async () => void (await Promise.all(members.map(({ server }) => server.kill()))));
    const to = await parseEndpoint('target', addressOf(members[0]!.server), { timeout: WAIT_MS });
    await Deployment.use(await parseEndpoint('source', address, { timeout: WAIT_MS }), (source) =>
      Deployment.use(to, async (target) => {
        const writer = new Writer(target, policyOf({}), {
          deletions: null,
          isFollowing: true,
          report: SILENT,
        });
        const context = {
          source,
          writer,
          commands: new CommandTable(),
          importMode: new ImportMode(() => {}),
          targetWasEmpty: true,
          protectLibraries: false,
          targetHasOtherLibraries: false,
        };
        const replayer = new Replayer(context, source.shards[0]!);
        const apply = (...words: string[]) => replayer.apply(words.map((word) => Buffer.from(word)));
        await apply('EVAL', increment(1), '1', 'a');
        await apply('SCRIPT', 'LOAD', increment(10));
        replayer.rememberScript(Buffer.from(increment(100)));
        for (const by of [1, 10, 100]) await apply('EVALSHA', sha1(increment(by)).toUpperCase(), '1', 'b');
        await replayer.drain();
        await expect(apply('EVALSHA', sha1(''), '1', 'b')).rejects.toThrow('but not that script');
      }),
    );
    const shards = members.map(({ client }) => client);
    expect([
      await shardOf(shards, 'a').send('GET', 'a'),
      await shardOf(shards, 'b').send('GET', 'b'),
    ]).toEqual(['1', '111']);
  });

  test('reads the cached scripts in a snapshot of Redis 6', async () => {
    const file = join(temporaryDirectory(), 'dump.rdb');
    writeFileSync(file, `REDIS0009\xfa\x03lua\x08return 1\xff${'\0'.repeat(8)}`, 'latin1');
    const found = [];
    for await (const records of readRdbFile(file, true))
      found.push(...records.map(({ kind, data }) => `${kind}: ${data}`));
    expect(found).toEqual(['script: return 1']);
  });

  test('a server keeps the idempotency IDs of Redis 8 when it loads an AOF', async () => {
    const options = ['--dir', temporaryDirectory(), '--appendonly', 'yes', '--appendfsync', 'always'];
    const redis = await startServer('Redis', ...options);
    await run(redis.client, 'XADD s IDMP p i * a 1', 'MULTI', 'XADD t IDMPAUTO p * a 1', 'SET k 1', 'EXEC');
    await redis.server.stop();
    const { client } = await startServer('Kvasir', ...options, '--propagation-error-behavior', 'panic');
    await run(client, 'XADD s IDMP p i * a 1', 'XADD t IDMPAUTO p * a 1');
    expect(await run(client, 'XLEN s', 'XLEN t')).toEqual([1, 1]);
  });
});
