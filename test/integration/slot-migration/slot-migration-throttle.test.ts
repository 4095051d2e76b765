/** CLUSTER MIGRATESLOTS from a source whose writers `repl-throttling-enabled` holds back. */
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { type Member, startCluster } from '../../support/cluster.js';
import { infoField } from '../../support/replication.js';
import { jobReaches, SLOT } from '../../support/slot-migration.js';

const VALUE = 'x'.repeat(32 * 1024);
const WRITERS = 400;

test('the messages of the target do not queue behind throttled writers', async () => {
  const [source, target] = (await startCluster(2, 0, [
    ...['--cluster-node-timeout', '60000', '--repl-diskless-sync', 'no'],
    ...['--repl-throttling-enabled', 'yes', '--client-output-buffer-limit', 'replica 256mb 2mb 0'],
  ])) as [Member, Member];
  const { client } = source;
  const replica = connect(source.server.port, '127.0.0.1').on('error', () => {});
  onTestFinished(async () => {
    replica.destroy();
    await Promise.all([source, target].map(({ server }) => server.kill()));
  });
  await client.send('SET', 'b', 'value');
  replica.resume().write('SYNC\r\n');
  await expect.poll(() => infoField(client, 'slave0')).toContain('state=online');
  replica.pause();
  // The keys {f}... are in another slot of the source.
  while ((await infoField(client, 'repl_throttle_active')) !== '1') await client.send('SET', '{f}', VALUE);
  const writers = await Promise.all(Array.from({ length: WRITERS }, () => source.server.connect()));
  for (const writer of writers) writer.write(`RPUSH {f}log ${VALUE}\r\n`);

  expect(await client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', SLOT, SLOT, 'NODE', target.id)).toBe(
    'OK',
  );
  await jobReaches(source, /^success/);
  expect(await client.send('LLEN', '{f}log')).toBeLessThan(WRITERS);
  expect(await target.client.send('GET', 'b')).toBe('value');
});
