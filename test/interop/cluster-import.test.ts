/** `kvasir cluster import` from Valkey loses no key, and does not report an import that it has not made. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../support/cluster.js';
import { runCli } from '../support/cluster-cli.js';
import { addressOf, run, startRelay, startServer, startTool } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { infoField } from '../support/replication.js';
import { findValkeyServer } from '../support/valkey.js';

describe.skipIf(findValkeyServer() === undefined)('kvasir cluster import', () => {
  const large = 'x'.repeat(300_000);
  test.each([
    ['a sample of its elements is too small', 'PING'],
    ['it is compressed on the source', 'CONFIG SET list-compress-depth 1'],
    ['the source refuses MEMORY USAGE', 'ACL SETUSER default -memory'],
  ])('moves no key that the cluster would evict, if %s', async (_, setup) => {
    const [source, [member]] = await Promise.all([startServer('Valkey'), startCluster(1)]);
    const { server, client } = member!;
    onTestFinished(() => server.kill());
    await run(source.client, 'CONFIG SET list-max-listpack-size 1', setup);
    for (let i = 0; i < 20; i++) await run(source.client, ['RPUSH', `list${i}`, 1, 2, 3, 4, 5, large, 6]);
    const limit = Number(await infoField(client, 'used_memory')) + 3 * 2 ** 20;
    await run(client, `CONFIG SET maxmemory ${limit} maxmemory-policy allkeys-lru`);
    const { code } = await runCli(['import', addressOf(server), '--from', source.address], {});
    const evicted = await infoField(client, 'evicted_keys');
    expect([code, await source.client.send('DBSIZE'), evicted]).toEqual([1, 20, '0']);
  });
});

describe.skipIf(findValkeyServer() === undefined)('the deletion of copied keys from the source', () => {
  async function start() {
    const [source, [member]] = await Promise.all([startServer('Valkey'), startCluster(1)]);
    onTestFinished(() => member.server.kill());
    await run(source.client, 'SET key copied');
    await run(member.client, 'SET key own');
    const move = (from: string) =>
      startTool(['cluster', 'import', '--replace', addressOf(member.server), '--from', from]).ended;
    return { source, member, move };
  }

  test('spares a new value after the connection that watched the key was lost', async () => {
    const { source, member, move } = await start();
    let step: 'copying' | 'watching' | 'lost' | 'written' = 'copying';
    const relay = await startRelay(
      source.port,
      async (reply) => {
        if (step === 'copying' || !reply.includes('copied')) return reply;
        if (step === 'watching') {
          step = 'lost';
          throw new Error('dropped');
        }
        step = 'written';
        await run(source.client, 'SET key later');
        return reply;
      },
      (request) => {
        if (step === 'copying' && request.includes('WATCH')) step = 'watching';
        return request;
      },
    );
    const { code, output } = await move(relay);
    expect([code, await source.client.send('EXISTS', 'key')], output).toEqual([1, 1]);
    expect(await move(source.address)).toMatchObject({ code: 0 });
    expect(await member.client.send('EXISTS', 'key')).toBe(1);
  });

  test.each(['-@transaction', '-multi', '-exec'])('is counted for a user with %s', async (rule) => {
    const { source, member, move } = await start();
    await run(source.client, `ACL SETUSER default ${rule}`);
    expect(await move(source.address)).toEqual({
      code: 0,
      output: expect.stringContaining('Deleted from the source: 1 key.'),
    });
    expect([await source.client.send('DBSIZE'), await member.client.send('GET', 'key')]).toEqual([
      0,
      'copied',
    ]);
  });
});

describe.skipIf(findValkeyServer() === undefined || findRedisServer() === undefined)(
  'a repeated cluster import',
  () => {
    test.each(['Kvasir', 'Valkey', 'Redis'] as const)(
      'deletes from %s only the streams and documents that are unchanged',
      async (kind) => {
        const [source, [member]] = await Promise.all([startServer(kind), startCluster(1)]);
        onTestFinished(() => member.server.kill());
        await run(member.client, 'CONFIG SET maxmemory 100mb maxmemory-policy allkeys-lru');
        for (const key of ['same', 'changed']) {
          for (let i = 1; i <= 250; i++) await run(source.client, `XADD ${key} ${i}-1 field${i % 3} ${i}`);
          await run(
            source.client,
            `XDEL ${key} 7-1`,
            `XGROUP CREATE ${key} g 0`,
            `XREADGROUP GROUP g c COUNT 9 STREAMS ${key} >`,
          );
          if (kind === 'Kvasir')
            await run(source.client, ['JSON.SET', `${key}.json`, '.', '[12345678901234567890]']);
        }
        const move = (...options: string[]) =>
          startTool(['cluster', 'import', ...options, addressOf(member.server), '--from', source.address])
            .ended;
        expect((await move('--copy')).code).toBe(0);
        await run(source.client, 'XCLAIM changed g c 0 1-1');
        if (kind === 'Kvasir')
          await run(source.client, ['JSON.SET', 'changed.json', '.', '[12345678901234567891]']);
        await move();
        const left = (await source.client.send('KEYS', '*')) as string[];
        expect(left.sort()).toEqual(kind === 'Kvasir' ? ['changed', 'changed.json'] : ['changed']);
      },
    );
  },
);
