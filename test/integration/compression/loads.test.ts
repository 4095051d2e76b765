/** A load or a replica holds compressed data in about the memory of the original. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { cgroupOf } from '../../support/cgroup.js';
import { CAN_COMPRESS, startCompressing } from '../../support/compression.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { recordsOfKind } from '../../support/records.js';
import { infoField } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { SANITIZED } from '../../support/sanitized.js';
import { figure, fill, MB } from '../../support/tier.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const AOF_OF_COMMANDS = ['--appendonly', 'yes', '--aof-use-rdb-preamble', 'no', '--appendfsync', 'no'];

async function startOn(directory: string, options: string[], settings = {}) {
  const server = await startKvasir(
    ['--dir', directory, '--enable-debug-command', 'yes', ...options],
    settings,
  );
  onTestFinished(() => server.kill());
  const client = await server.connect();
  await expect.poll(() => infoField(client, 'loading')).toBe('0');
  return { server, client };
}

async function writeFiles(client: RespClient) {
  await client.send('SAVE');
  if ((await infoField(client, 'aof_enabled')) === '1') await client.send('BGREWRITEAOF');
  await expect.poll(() => figure(client, 'aof_rewrite_in_progress')).toBe(0);
}

describe.skipIf(!CAN_COMPRESS)('a load', () => {
  test.each([
    ['an RDB file', 28, []],
    ['records that only a dictionary can shrink', 8, []],
    ['an AOF of commands', 28, AOF_OF_COMMANDS],
  ])('of %s fits, although the slots hold different kinds', async (_, fields, files) => {
    const directory = temporaryDirectory();
    const cluster = ['--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`];
    const options = ['--value-compression', 'dictionary', ...cluster, ...files];
    const original = await startOn(directory, options);
    await original.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
    await expect.poll(() => original.client.send('CLUSTER', 'INFO')).toContain('state:ok');
    const kinds = [1, 2, 3].map((seed) => recordsOfKind(seed, fields));
    for (let from = 0; from < 1_400_000 / fields; from += 300)
      await original.client.pipeline(
        Array.from({ length: 300 }, (_, i) => ['SET', `{${i % 3}}${from + i}`, kinds[i % 3](), 'EX', 9999]),
      );
    const allowed = Math.round(1.1 * (await figure(original.client, 'used_memory')));
    const digest = await original.client.send('DEBUG', 'DIGEST');
    await writeFiles(original.client);
    await original.server.kill();
    for (const limit of [0, allowed]) {
      const { server, client } = await startOn(directory, [...options, '--maxmemory', `${limit}`]);
      expect(await figure(client, 'used_memory')).toBeLessThan(allowed);
      if (limit > 0) expect(await figure(client, 'used_memory_peak')).toBeLessThan(1.15 * limit + 4 * MB);
      expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
      await server.kill();
    }
  });

  test('makes a dictionary for records that later keys have made rare', async () => {
    const { client } = await startCompressing('dictionary');
    const record = recordsOfKind(1);
    await client.pipeline(Array.from({ length: 6000 }, (_, i) => ['SET', `record${i}`, record()]));
    await expect.poll(() => figure(client, 'compression_dictionary_bytes')).toBeGreaterThan(0);
    await client.send('DEBUG', 'POPULATE', 800_000);
    const original = await figure(client, 'compressed_stored_bytes');
    await client.send('DEBUG', 'RELOAD');
    expect(await figure(client, 'compressed_stored_bytes')).toBeLessThan(1.5 * original);
  });

  test.skipIf(SANITIZED).each([
    ['an RDB file', []],
    ['an AOF of commands', AOF_OF_COMMANDS],
  ])('of %s without the setting names it in time', async (_, files) => {
    const directory = temporaryDirectory();
    const original = await startOn(directory, ['--value-compression', 'yes', ...files]);
    await fill(original.client, 'k', 1400, 10_000);
    await fill(original.client, 'short', 80_000, 100);
    await writeFiles(original.client);
    await original.server.kill();
    // The plain data takes less than twice the saved size.
    const limited = await startOn(directory, ['--maxmemory', '19mb', ...files]);
    await limited.server.logged(/If that server had value-compression/);
    await limited.server.kill();
    const contained = await startOn(directory, files, { env: cgroupOf(75 * MB) });
    await contained.server.logged(/If that server had value-compression/);
  });
});

test.skipIf(!CAN_COMPRESS || SANITIZED)(
  'ranged reads leave room for Node in a small container without maxmemory',
  async () => {
    const { client } = await startOn(temporaryDirectory(), ['--value-compression', 'yes'], {
      env: cgroupOf(128 * MB),
    });
    await fill(client, 'k', 1500, 60_000);
    await client.pipeline(Array.from({ length: 1500 }, (_, i) => ['GETRANGE', `k${i}`, 0, 0]));
    expect(await figure(client, 'compression_expansions')).toBeGreaterThan(10);
    expect(await figure(client, 'used_memory')).toBeLessThan(32 * MB);
  },
);

describe.skipIf(!CAN_COMPRESS)('a replica', () => {
  test('stays near maxmemory when it is read, and when its primary has compressed more', async () => {
    const options = ['--maxmemory', '16mb', '--repl-backlog-size', '1mb'];
    const [primary, replica] = [
      await startCompressing('yes', ...options),
      await startCompressing('yes', ...options),
    ];
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
    await expect.poll(() => infoField(replica.client, 'master_link_status')).toBe('up');
    const keys = Array.from({ length: 250 }, (_, i) => `k${i}`);
    for (const round of [1, 2, 3]) {
      for (const key of keys)
        expect(await primary.client.send('SETBIT', `${key}:${round}`, 400_000, 1)).toBe(0);
      await primary.client.send('DEBUG', 'RELOAD');
    }
    await primary.client.send('WAIT', 1, 0);
    await expect.poll(() => figure(replica.client, 'used_memory')).toBeLessThan(18 * MB);
    for (const round of [1, 2, 3])
      expect(
        await replica.client.pipeline(keys.map((key) => ['GETBIT', `${key}:${round}`, 400_000])),
      ).toEqual(keys.map(() => 1));
    expect(await figure(replica.client, 'used_memory')).toBeLessThan(18 * MB);
    expect(await replica.client.send('DEBUG', 'DIGEST')).toBe(await primary.client.send('DEBUG', 'DIGEST'));
  });

  test('that is far above maxmemory begins a pass only after it has grown in proportion', async () => {
    const primary = await startCompressing('yes');
    const options = ['--maxmemory', '2mb', '--repl-backlog-size', '64kb', '--hz', '500'];
    const replica = await startCompressing('yes', ...options);
    const compressed = () => figure(replica.client, 'compressed_strings');
    const addArrays = async (prefix: string, count: number) => {
      for (let i = 0; i < count; i++)
        await primary.client.pipeline([
          ['SETBIT', `${prefix}${i}`, 400_000, 1],
          ['WAIT', 1, 0],
        ]);
    };
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
    await expect.poll(() => infoField(replica.client, 'master_link_status')).toBe('up');
    await addArrays('first', 1);
    await primary.client.send('SETBIT', 'too long to compress', 8 * 20 * MB, 1);
    await expect.poll(compressed).toBe(1);
    await addArrays('few', 100);
    expect(await compressed()).toBe(1);
    await addArrays('many', 400);
    await expect.poll(compressed).toBeGreaterThan(100);
  });
});
