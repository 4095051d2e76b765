/** Imports of time series. Where Redis behaves differently, a relay makes Kvasir look like it. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import { addressOf, run, runImport, startFollowing, startRelay, startServer } from '../../support/moving.js';
import { checkRestore } from '../../support/restore-check.js';

const CREATE = ['TS.CREATE raw', 'TS.CREATE hourly', 'TS.CREATERULE raw hourly AGGREGATION sum 10 3'];

test('a copy by SCAN creates the rules that the payloads lack, with their open buckets', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  await run(source.client, ...CREATE, 'TS.MADD raw 4 1 raw 5 2', 'TS.CREATE old', 'TS.MADD old 4 1 old 5 2');
  const withoutRules = await startRelay(
    source.port,
    (reply) => reply,
    (request) => request.replaceAll('DUMP\r\n$3\r\nraw', 'DUMP\r\n$3\r\nold'),
  );
  for (const address of [withoutRules, source.address]) {
    await runImport(0, '--scan', '--flush', address, target.address);
    expect(await run(target.client, 'TS.ADD raw 13 9', 'TS.RANGE hourly - +')).toEqual([13, [[3, '3']]]);
  }
  await run(source.client, 'TS.ALTER old RETENTION 5');
  expect(await runImport(0, '--scan', '--flush', withoutRules, target.address)).toContain(
    "open bucket of 'hourly'",
  );
});

test('into a cluster, the check names what stops working, and TS.MADD is split', async () => {
  const [server, [target]] = await Promise.all([
    startKvasir([
      '--repl-diskless-sync-delay',
      '0',
      '--ts-duplicate-policy',
      'sum',
      '--cf-initial-size',
      '50',
    ]),
    startCluster(1),
  ]);
  onTestFinished(() => Promise.all([server.kill(), target!.server.kill()]));
  const [from, to, client] = [addressOf(server), addressOf(target!.server), await server.connect()];
  await run(client, ...CREATE, 'TS.CREATE other', 'TS.MGET FILTER a=b', 'SAVE');
  await run(client, 'CONFIG SET ts-compaction-policy max:60s:0m');
  await run(target!.client, 'CONFIG SET ts-compaction-policy max:1M:0d');
  const output = await runImport(1, from, to);
  expect(output).toContain('ts-compaction-policy needs a hash tag');
  expect(output).not.toContain('ts-compaction-policy is');
  for (const part of [
    "rule from 'raw'",
    'TS.MGET',
    "ts-duplicate-policy is 'sum'",
    "cf-initial-size is '50'",
    'Nothing was written',
  ])
    expect(output).toContain(part);
  expect(await runImport(0, '--check', join(server.directory, 'dump.rdb'), to)).toContain('share a slot');

  const tool = await startFollowing('--skip-unsupported', from, to);
  await run(client, 'TS.MADD raw 1 1 other 1 2 raw 1 3');
  expect(await tool.finish()).toContain("rule from 'raw'");
  expect(await run(target!.client, 'TS.GET raw', 'TS.GET other')).toEqual([
    [1, '4'],
    [1, '2'],
  ]);
});

test('a following import stops if the target refuses a sample of TS.MADD', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  await run(source.client, 'TS.ADD raw 1 1 DUPLICATE_POLICY LAST');
  const tool = await startFollowing(source.address, target.address);
  await run(target.client, 'TS.ALTER raw DUPLICATE_POLICY BLOCK');
  await run(source.client, 'TS.MADD raw 2 2 raw 1 2');
  expect(await tool.ended).toMatchObject({
    code: 1,
    output: expect.stringContaining("TS.MADD of key 'raw'"),
  });
});

test('the check of a restore names the keys that the target would refuse for their size', async () => {
  const server = await startKvasir(['--rdbcompression', 'no']);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  await run(client, 'CF.RESERVE cuckoo 2000000', 'BF.RESERVE bloom 0.01 2000000');
  await run(client, ['TS.CREATE', 'raw', 'LABELS', 'padding', randomBytes(1 << 20).toString('base64url')]);
  for (let batch = 0; batch < 10; batch++) {
    const items = Array.from({ length: 50_000 }, (_, i) => `${batch}:${i}`).join(' ');
    await run(client, `CF.INSERT cuckoo ITEMS ${items}`, `BF.MADD bloom ${items}`);
  }
  await run(client, 'SAVE', 'CONFIG SET proto-max-bulk-len 1mb bf.bloom-memory-usage-limit 1mb');
  const check = (flush: boolean) => checkRestore(server.directory, addressOf(server), { flush });
  expect((await check(false)).keys).toBe(3);
  const refused = check(true);
  for (const line of [/'cuckoo'.*Raise bf/, /'bloom'.*Raise bf/, /'raw'.*Raise proto/])
    await expect(refused).rejects.toThrow(line);
});

test.each([
  { key: 'raw', write: 'TS.INCRBY raw 1 TIMESTAMP 5', logged: ['TIMESTAMP', 'LEFT_AWAY'], code: 0 },
  {
    key: 'raw',
    write: 'TS.INCRBY raw 1 TIMESTAMP 5',
    logged: ['STAMP\r\n$1\r\n5', 'STAMP\r\n$1\r\n*'],
    code: 0,
  },
  { key: 'hourly', write: 'TS.ADD hourly 5 0.3001', logged: ['0.3001', '0.3002'], code: 0 },
  { key: 'raw', write: 'TS.ADD raw 5 0.3001', logged: ['0.3001', '0.3002'], code: 1 },
])(
  'a difference from Redis after $write is named, with exit code $code',
  async ({ key, write, logged, code }) => {
    const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
    await run(source.client, ...CREATE);
    let written: Promise<unknown> | undefined;
    const redis = await startRelay(source.port, async (reply) => {
      if (reply.includes('repl-id')) written ??= run(source.client, write);
      await written;
      return reply.replaceAll('valkey_version', 'hidden_version').replace(logged[0]!, logged[1]!);
    });
    const output = await runImport(code, '--no-follow', redis, target.address);
    expect(output).toContain(`Key '${key}' in database 0 has another value`);
  },
);

test('a restore also compares the rules, options, counts and centroids that an import leaves out', async () => {
  const server = await startKvasir([]);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  await run(
    client,
    ...CREATE,
    'TS.CREATE other',
    'TOPK.RESERVE top 1',
    'TDIGEST.CREATE td',
    'TDIGEST.ADD td 1 2 9',
    'SAVE',
  );
  const differing = async (address = addressOf(server)) =>
    (await checkRestore(server.directory, address, { replace: true })).differing;
  expect(await differing()).toBe(0);
  await run(client, 'TS.DELETERULE raw hourly', 'TS.ALTER other DUPLICATE_POLICY MAX', 'TOPK.ADD top a');
  await run(client, 'TDIGEST.RESET td', 'TDIGEST.ADD td 1 8 9');
  expect(await differing()).toBe(5);
  const redis = await startRelay(server.port, (reply) => reply.replace('valkey_version', 'hidden_version'));
  expect(await differing(redis)).toBe(0);
});
