/** CLUSTER MIGRATESLOTS between nodes whose writers `repl-throttling-enabled` holds back. */
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { type Member, startCluster } from '../../support/cluster.js';
import { infoField } from '../../support/replication.js';
import { jobReaches, SLOT } from '../../support/slot-migration.js';

const VALUE = 'x'.repeat(32 * 1024);
const WRITERS = 400;

// The keys {f}... are in another slot of the source, and {a}... in a slot of the target.
test.each([
  ['source', '{f}'],
  ['target', '{a}'],
])('a migration does not queue behind the throttled writers of its %s', async (side, tag) => {
  const [source, target] = (await startCluster(2, 0, [
    ...['--cluster-node-timeout', '60000', '--repl-diskless-sync', 'no'],
    ...['--repl-throttling-enabled', 'yes', '--client-output-buffer-limit', 'replica 256mb 2mb 0'],
  ])) as [Member, Member];
  const { client, server } = side === 'source' ? source : target;
  const replica = connect(server.port, '127.0.0.1').on('error', () => {});
  onTestFinished(async () => {
    replica.destroy();
    await Promise.all([source, target].map(({ server }) => server.kill()));
  });
  await source.client.send('SET', 'b', 'value');
  replica.resume().write('SYNC\r\n');
  await expect.poll(() => infoField(client, 'slave0')).toContain('state=online');
  replica.pause();
  while ((await infoField(client, 'repl_throttle_active')) !== '1') await client.send('SET', tag, VALUE);
  const writers = await Promise.all(Array.from({ length: WRITERS }, () => server.connect()));
  await client.send('CLIENT', 'PAUSE', 600_000, 'WRITE');
  for (const writer of writers) writer.write(`RPUSH ${tag}log ${VALUE}\r\n`);
  await expect.poll(() => infoField(client, 'blocked_clients', 'clients')).toBe(`${WRITERS}`);
  await client.send('CLIENT', 'UNPAUSE');

  expect(
    await source.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', SLOT, SLOT, 'NODE', target.id),
  ).toBe('OK');
  await jobReaches(source, /^success/);
  expect(await client.send('LLEN', `${tag}log`)).toBeLessThan(WRITERS * 0.9);
  expect(await target.client.send('GET', 'b')).toBe('value');
});
