/** A reply to DUMP takes memory, so a tool must not make a nearly full cache evict keys by reading them back. */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { run, startRelay, startServer, startTool } from '../support/moving.js';
import { infoField } from '../support/replication.js';
import { findValkeyServer } from '../support/valkey.js';

/** 20 MB in small values, and 4 MB in the key that SCAN returns first, which is thus copied while there is room. */
async function startSource(kind) {
  const source = await startServer(kind);
  await Promise.all(
    Array.from({ length: 2000 }, (_, i) => source.client.send('SET', `k${i}`, randomBytes(10_000))),
  );
  const [, keys] = await source.client.send('SCAN', '0', 'COUNT', '10');
  await run(source.client, ['SET', keys[0], randomBytes(4_000_000)]);
  return source;
}

async function limit(client, free, policy = 'allkeys-lru') {
  const used = Number(await infoField(client, 'used_memory', 'memory'));
  await run(client, `CONFIG SET maxmemory ${used + free} maxmemory-policy ${policy}`);
}

test.skipIf(findValkeyServer() === undefined).each(['server', 'file'])(
  'import from a %s verifies a cache without making it evict',
  async (kind) => {
    const [source, target] = await Promise.all([startSource('Valkey'), startServer('Valkey')]);
    await run(source.client, 'SAVE');
    const [, dir] = await source.client.send('CONFIG', 'GET', 'dir');
    await run(target.client, 'SET own v');
    await limit(target.client, 28_000_000);
    const from = kind === 'file' ? [`${dir}/dump.rdb`] : [source.address, '--no-follow'];
    const { code, output } = await startTool(['import', from[0], target.address, ...from.slice(1)]).ended;
    expect([code, await infoField(target.client, 'evicted_keys', 'stats')], output).toEqual([0, '0']);
  },
);

test.skipIf(findValkeyServer() === undefined).each(['server', 'file'])(
  'import from a %s, which saves no copy, stops before a cache evicts its own keys',
  async (kind) => {
    const [source, target] = await Promise.all([startServer('Valkey'), startServer('Valkey')]);
    // These values compress well, so one batch holds megabytes of them.
    await run(source.client, 'DEBUG POPULATE 4000 new 1000', 'SAVE');
    const [, dir] = await source.client.send('CONFIG', 'GET', 'dir');
    await run(target.client, 'DEBUG POPULATE 2000 own 1000');
    await limit(target.client, 3_000_000);
    const args = ['import', kind === 'file' ? `${dir}/dump.rdb` : source.address, target.address];
    const { code, output } = await startTool(args).ended;
    expect([code, await infoField(target.client, 'evicted_keys', 'stats')], output).toEqual([1, '0']);
    await run(target.client, /CONFIG SET .*/.exec(output)[0]);
    expect((await startTool([...args, '--replace', '--no-follow']).ended).code).toBe(0);
    expect(await target.client.send('DBSIZE')).toBe(6000);
  },
);

test('an import names the evictions of both sides since it connected', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  const pretendEvictions = (port, count) => {
    let reads = 0;
    return startRelay(
      port,
      (reply) => (reads > 1 ? reply.replace(/^evicted_keys:0/m, `evicted_keys:${count}`) : reply),
      (request) => {
        if (request.includes('\nstats\r')) reads++;
        return request;
      },
    );
  };
  const portOf = ({ address }) => Number(address.split(':')[1]);
  const ends = [await pretendEvictions(portOf(source), 3), await pretendEvictions(portOf(target), 5)];
  await run(target.client, 'SET own 1');
  const { output } = await startTool(['import', '--flush', '--scan', ...ends]).ended;
  expect(output).toContain('The source has evicted 3 keys');
  expect(output).toContain('The target has evicted 5 keys');
});
