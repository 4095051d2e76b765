/** Valkey 9.1.2 loses track of the selected database in an atomic migration, as its source and as its target. */
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { hasRecentFixes } from '../../src/base/valkey-versions.js';
import { type CliNode, kvasirNode, runCli, valkeyNode } from '../support/cluster-cli.js';
import { linked, same } from '../support/replication.js';
import { jobReaches, startMigration } from '../support/slot-migration.js';
import { findValkeyServer, valkeyVersion } from '../support/valkey.js';

const binary = findValkeyServer();
const hasFault = (kind: string): boolean => kind === 'valkey' && !hasRecentFixes(valkeyVersion(binary));
const OPTIONS = ['--cluster-databases', '2', '--cluster-node-timeout', '15000'];

describe.skipIf(binary === undefined)('a Valkey source with two databases', () => {
  const nodes: CliNode[] = [];
  afterEach(async () => {
    for (const node of nodes.splice(0)) await node.stop();
  });

  async function sourceFor(target: CliNode, key: string): Promise<CliNode> {
    nodes.push(target);
    const source = await valkeyNode(binary!, ...OPTIONS);
    nodes.push(source);
    expect((await runCli(['create', source.address, target.address, '--yes'])).code).toBe(0);
    await source.client.pipeline([
      ['SELECT', 1],
      ['SET', key, 100],
      ['SELECT', 0],
      ['SET', key, 10],
    ]);
    return source;
  }

  async function values({ client }: CliNode, key: string): Promise<unknown[]> {
    const [zero, , one] = await client.pipeline([
      ['GET', key],
      ['SELECT', 1],
      ['GET', key],
      ['SELECT', 0],
    ]);
    return [zero, one];
  }

  test('writes reach the right database of a Kvasir target, its replica and its AOF', async () => {
    const target = await kvasirNode(...OPTIONS, '--appendonly', 'yes');
    const source = await sourceFor(target, 'b');
    const replica = await kvasirNode(...OPTIONS);
    nodes.push(replica);
    await runCli(['add-node', replica.address, target.address, '--replica-of', target.id]);
    await linked(replica.client);
    await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
    await startMigration(source, target);
    await jobReaches(source, /^waiting-to-pause/);
    expect(await source.client.send('INCR', 'b')).toBe(11);
    await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 0);
    await jobReaches(source, /^success/);
    expect(await values(target, 'b')).toEqual(['11', '100']);
    await same(target.client, replica.client);
    expect(await target.client.send('DEBUG', 'LOADAOF')).toBe('OK');
    expect(await values(target, 'b')).toEqual(['11', '100']);
  });

  test.each(['valkey', 'kvasir'])(
    'kvasir cluster moves key by key only to a version with the fault: %s',
    async (kind) => {
      const keyInSlotZero = '06S';
      const target = await (kind === 'valkey' ? valkeyNode(binary!, ...OPTIONS) : kvasirNode(...OPTIONS));
      const source = await sourceFor(target, keyInSlotZero);
      const { stdout } = await runCli([
        'reshard',
        source.address,
        '--from',
        source.id,
        '--to',
        target.id,
        '--slots',
        '1',
        '--yes',
      ]);
      expect(stdout.includes('key by key')).toBe(hasFault(kind));
      expect(await values(target, keyInSlotZero)).toEqual(['10', '100']);
    },
  );
});

test.skipIf(binary === undefined).each(['valkey', 'kvasir'])(
  'with two databases, a target that has a replica gets an atomic migration only without the fault: %s',
  async (kind) => {
    const [source, target, replica] = await Promise.all([
      kvasirNode(...OPTIONS),
      kind === 'valkey' ? valkeyNode(binary!, ...OPTIONS) : kvasirNode(...OPTIONS),
      kvasirNode(...OPTIONS),
    ]);
    for (const node of [source, target, replica]) onTestFinished(() => node.stop());
    expect((await runCli(['create', source.address, target.address, '--yes'])).code).toBe(0);
    await runCli(['add-node', replica.address, target.address, '--replica-of', target.id]);
    await linked(replica.client);
    await expect.poll(() => source.client.send('CLUSTER', 'NODES')).toContain('slave');
    await source.client.pipeline([
      ['SELECT', 1],
      ['SET', 'b', 1],
      ['SET', '06S', 1],
    ]);
    await target.client.send('SET', '{a}before', 1);
    await startMigration(source, target);
    await jobReaches(source, hasFault(kind) ? /^failed .*key by key/ : /^success/);
    const ends = ['--from', source.id, '--to', target.id];
    const { code, stdout } = await runCli(['reshard', source.address, ...ends, '--slots', '1', '--yes']);
    expect([code, stdout.includes('key by key')]).toEqual([0, hasFault(kind)]);
    await target.client.pipeline([
      ['SET', '{a}after', 1],
      ['WAIT', 1, 0],
    ]);
    expect(await replica.client.pipeline([['READONLY'], ['GET', '{a}after']])).toEqual(['OK', '1']);
  },
);
