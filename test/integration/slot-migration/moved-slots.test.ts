/** What the source's clients see of a slot that has moved to another shard. */
import { expect, onTestFinished, test } from 'vitest';
import { type Member, startCluster } from '../../support/cluster.js';
import { type RespArgument, RespError } from '../../support/resp-client.js';
import { jobReaches, SLOT, startMigration } from '../../support/slot-migration.js';

async function start(): Promise<[Member, Member]> {
  const members = await startCluster(2, 0, ['--cluster-node-timeout', '60000']);
  for (const { server } of members) onTestFinished(() => server.kill());
  return [members[0]!, members[1]!];
}

test('no command lists the moved keys while they are deleted, and the slot can come back', async () => {
  const [source, target] = await start();
  await source.client.send('EVAL', "for i = 1, 50000 do redis.call('SET', '{b}:' .. i, 'x') end", 1, 'b');
  await startMigration(source, target);
  const views = [
    ['DBSIZE'],
    ['SCAN', 0],
    ['RANDOMKEY'],
    ['CLUSTER', 'COUNTKEYSINSLOT', SLOT],
    ['CLUSTER', 'GETKEYSINSLOT', SLOT, 1],
  ];
  // Polls without a delay, because the deletion might finish during one.
  let replies: unknown[];
  do replies = await source.client.pipeline([['GET', '{b}:1'], ...views]);
  while (!(replies[0] instanceof RespError));
  expect(replies.slice(1)).toEqual([0, ['0', []], null, 0, []]);
  expect(await source.client.send('KEYS', '*')).toEqual([]);

  await jobReaches(source, /^success/);
  await startMigration(target, source);
  await jobReaches(target, /^success/);
  expect(await source.client.send('DBSIZE')).toBe(50_000);
  expect(await source.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(50_000);
});

const MOVES: [string, (source: Member, target: Member) => Promise<unknown>][] = [
  ['an atomic migration', startMigration],
  [
    'the start of a key-by-key migration',
    (source, target) => source.client.send('CLUSTER', 'SETSLOT', SLOT, 'MIGRATING', target.id),
  ],
];

test.each(MOVES)('%s invalidates the missing keys that clients have cached', async (_name, move) => {
  const [source, target] = await start();
  const track = async (...options: RespArgument[]) => {
    const client = await source.server.connect();
    await client.pipeline([
      ['HELLO', 3],
      ['CLIENT', 'TRACKING', 'ON', ...options],
      // The slot of {f} stays.
      ['GET', '{f}stays'],
      ['GET', '{b}missing'],
    ]);
    return client;
  };
  const [reader, listener] = [await track(), await track('BCAST')];
  await move(source, target);
  expect(await reader.readPush()).toEqual(['invalidate', ['{b}missing']]);
  expect(await listener.readPush()).toEqual(['invalidate', null]);
  await source.client.send('PING');
  await reader.send('PING');
  expect(reader.pendingPushes).toBe(0);
  await source.client.send('SET', '{f}stays', 1);
  expect(await reader.readPush()).toEqual(['invalidate', ['{f}stays']]);
});
