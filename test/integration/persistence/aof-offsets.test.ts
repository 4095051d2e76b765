/** The replication offsets that an AOF records in a cluster. */
import { appendFileSync, cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { PrivateDirectory } from '../../../src/config/directory.js';
import { configureEmbedded, toDirectiveLines } from '../../../src/embedded/options.js';
import { Server } from '../../../src/server/server.js';
import { type Member, startCluster } from '../../support/cluster.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField, linked } from '../../support/replication.js';
import { WAIT_MS } from '../../support/timeouts.js';
import { findValkeyServer, startValkey } from '../../support/valkey.js';

const DURABLE = ['--durable-replication', 'yes'];
const AOF = ['--appendonly', 'yes', '--repl-ping-replica-period', '3600'];
const valkey = findValkeyServer();

const poll = <T>(read: () => T | Promise<T>) => expect.poll(read, { timeout: WAIT_MS });
const offsetOf = async ({ client }: Member) => Number(await infoField(client, 'master_repl_offset'));

async function shard(replicas: number, ...options: string[]): Promise<Member[]> {
  const members = await startCluster(1, replicas, [...AOF, '--cluster-node-timeout', '15000', ...options]);
  onTestFinished(async () => {
    for (const { server } of members) await server.kill();
  });
  return members;
}

function lastIncrement(directory: string): string {
  const folder = join(directory, 'appendonlydir');
  const names = readdirSync(folder).filter((name) => name.endsWith('.incr.aof'));
  return join(folder, names.sort().at(-1)!);
}

const textOf = ({ directory }: RunningKvasir) => readFileSync(lastIncrement(directory), 'latin1');
const finalOffset = ({ server }: Member) => Number(/#OFFSET:(\d+)\r\n$/.exec(textOf(server))?.[1]);

function copyAof({ directory }: RunningKvasir): string {
  const copy = mkdtempSync(join(tmpdir(), 'kvasir-aof-offsets-'));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  cpSync(join(directory, 'appendonlydir'), join(copy, 'appendonlydir'), { recursive: true });
  return copy;
}

async function loadedOffset(dir: string): Promise<number> {
  const setup = configureEmbedded(toDirectiveLines({ dir, appendonly: 'yes' }), new PrivateDirectory(dir));
  const server = new Server(setup, { ownsThread: false });
  await server.start({ ephemeralPort: true });
  const offset = server.native.aof.loadedOffset();
  await server.stop(new Set(['nosave']));
  return offset;
}

test('a primary and its replica end each batch with its offset, and start each increment with one', async () => {
  const [primary, replica] = (await shard(1, ...DURABLE, '--aof-timestamp-enabled', 'yes')) as [
    Member,
    Member,
  ];
  await linked(replica.client);
  await poll(() => textOf(replica.server)).toMatch(/^#SUM:0:\w+\r\n#OFFSET:\d+\r\n/);
  const before = await offsetOf(primary);
  const value = 'x'.repeat(10_000);
  await poll(() => primary.client.send('SET', 'first', '')).toBe('OK');
  await primary.client.pipeline([['MULTI'], ['SET', '{a}1', value], ['SET', '{a}2', 'b'], ['EXEC']]);
  for (const member of [primary, replica]) {
    await poll(() => finalOffset(member)).toBeGreaterThan(before + value.length);
    const written = finalOffset(member);
    expect(written).toBeLessThanOrEqual(await offsetOf(member));
    expect(textOf(member.server)).toMatch(/#TS:.*MULTI[^#]*EXEC\r\n#SUM:\d+:\w+\r\n#OFFSET:\d+\r\n$/s);
    expect(await loadedOffset(copyAof(member.server))).toBe(written);

    await member.client.send('BGREWRITEAOF');
    await member.server.logged(/Background AOF rewrite finished successfully/);
    expect(textOf(member.server)).toMatch(/^#SUM:0:\w+\r\n#OFFSET:\d+\r\n$/);
    expect(finalOffset(member)).toBeGreaterThanOrEqual(written);
    expect(await loadedOffset(copyAof(member.server))).toBe(finalOffset(member));
  }
});

test('the offset survives the truncation of a torn tail, and a start without writes', async () => {
  const [primary] = (await shard(0, ...DURABLE)) as [Member];
  await poll(() => primary.client.send('SET', 'key', 'value')).toBe('OK');
  const offset = await offsetOf(primary);
  const copy = copyAof(primary.server);
  appendFileSync(lastIncrement(copy), '*1\r\n$5\r\nMULTI\r\n*3\r\n$3\r\nSET');
  expect([await loadedOffset(copy), await loadedOffset(copy)]).toEqual([offset, offset]);
  await primary.server.restart({ crash: true });
  await (await primary.server.connect()).send('PING');
  expect(await loadedOffset(copyAof(primary.server))).toBeGreaterThanOrEqual(offset);
});

test('offsets are recorded under gossip too, but not outside a cluster', async () => {
  const standalone = await startKvasir([...AOF, ...DURABLE]);
  onTestFinished(() => standalone.kill());
  const [primary, replica] = (await shard(1)) as [Member, Member];
  await linked(replica.client);
  for (const server of [standalone, primary.server])
    expect(await (await server.connect()).send('SET', 'key', 'value')).toBe('OK');
  expect(textOf(standalone)).not.toContain('#');
  expect(await loadedOffset(copyAof(standalone))).toBe(-1);
  expect(finalOffset(primary)).toBe(await offsetOf(primary));
});

test.skipIf(valkey === undefined)('Valkey loads an AOF with offsets', async () => {
  const [primary] = (await shard(0, ...DURABLE)) as [Member];
  await poll(() => primary.client.send('INCR', 'n')).toBe(1);
  await primary.client.send('INCR', 'n');
  expect(finalOffset(primary)).toBeGreaterThan(0);
  const peer = await startValkey(valkey!, ['--appendonly', 'yes', '--dir', copyAof(primary.server)]);
  try {
    expect(await (await peer.connect()).send('GET', 'n')).toBe('2');
  } finally {
    await peer.stop();
  }
});

test.each(['no', 'yes'])(
  'nodes with save points keep their offsets through a clean stop (durable-replication %s)',
  async (durable) => {
    const members = await startCluster(1, 1, [
      ...['--save', '3600 1', '--durable-replication', durable, '--cluster-node-timeout', '15000'],
      ...['--maxmemory-policy', 'allkeys-lfu', '--lfu-log-factor', '0'],
    ]);
    for (const { server } of members) onTestFinished(() => server.kill());
    const [primary, replica] = members as [Member, Member];
    await linked(replica.client);
    await poll(() => primary.client.send('SET', 'key', 'value')).toBe('OK');
    await replica.client.pipeline([['READONLY']]);
    await poll(() => replica.client.send('GET', 'key')).toBe('value');
    await replica.client.pipeline(Array(50).fill(['GET', 'key']));
    await replica.server.restart();
    const client = await replica.server.connect();
    await linked(client);
    await client.send('READONLY');
    expect(await infoField(primary.client, 'sync_full')).toBe('1');
    // A durable node has an AOF, and any other loads its snapshot, which has the keys' use counts.
    if (durable === 'yes') expect(finalOffset(replica)).toBeGreaterThanOrEqual(finalOffset(primary));
    else expect(await client.send('OBJECT', 'FREQ', 'key')).toBeGreaterThan(40);
  },
);
