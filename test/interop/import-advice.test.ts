/** The warnings and remedies that an import prints. */
import { randomBytes } from 'node:crypto';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../support/cluster.js';
import { addressOf, run, runImport, startRelay, startServer, startTool } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { infoField } from '../support/replication.js';
import { findValkeyServer } from '../support/valkey.js';

test("cluster import names the option for its source's password", async () => {
  const [source, [member]] = await Promise.all([startServer('Kvasir'), startCluster(1)]);
  onTestFinished(() => member.server.kill());
  await run(source.client, 'SET k 1', 'CONFIG SET requirepass secret');
  const args = ['cluster', 'import', addressOf(member.server), '--from', source.address];
  expect(await startTool(args).ended).toEqual({
    code: 1,
    output: expect.stringContaining('--from-password'),
  });
  expect(await startTool([...args, '--from-password', 'secret']).ended).toMatchObject({ code: 0 });
});

test('an import that runs out of memory says what to change', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  await run(source.client, ...Array.from({ length: 3000 }, (_, i) => ['SET', `k${i}`, randomBytes(1000)]));
  const limit = Number(await infoField(target.client, 'used_memory')) + 1_000_000;
  await run(target.client, `CONFIG SET maxmemory ${limit}`);
  const withoutLimit = await startRelay(target.port, (reply) =>
    reply.replace('\nmaxmemory:', '\nmaxmemorx:'),
  );
  expect(await runImport(1, '--scan', source.address, withoutLimit)).toMatch(/OOM.*CONFIG SET maxmemory/s);
});

describe.skipIf(findRedisServer() === undefined || findValkeyServer() === undefined)('beside peers', () => {
  test.each([
    ['Kvasir', 'allkeys-lru', 'evict keys'],
    ['Valkey', 'noeviction', 'refuse writes'],
    ['Redis', 'noeviction', 'refuse writes'],
  ] as const)(
    'the check warns if a backlog does not fit on a %s source',
    async (kind, policy, consequence) => {
      const { client, address } = await startServer(kind, '--maxmemory-policy', policy);
      const limit = Number(await infoField(client, 'used_memory')) + 5_000_000;
      await run(client, 'SET k 1', `CONFIG SET maxmemory ${limit} repl-backlog-size 10mb`);
      expect(await runImport(0, '--check', address)).toMatch(
        new RegExp(`backlog of 10.0 MB.*may ${consequence}`),
      );
      expect(await runImport(0, '--check', '--scan', address)).not.toContain('backlog');
      await run(client, 'CONFIG SET repl-backlog-size 1mb');
      expect(await runImport(0, '--check', address)).not.toContain('backlog');
    },
  );

  test('the check says that a target cannot take search indexes', async () => {
    const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Valkey')]);
    await run(source.client, 'FT.CREATE products SCHEMA kind TAG');
    expect(await runImport(0, '--check', source.address, target.address)).toMatch(
      /lacks FT.CREATE.*products/,
    );
  });
});
