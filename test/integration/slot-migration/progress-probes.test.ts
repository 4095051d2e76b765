import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { type Member, startCluster } from '../../support/cluster.js';
import { SLOT } from '../../support/slot-migration.js';

test('changes carry probes while the target is still applying the snapshot', async () => {
  const [source, target] = (await startCluster(2, 0, ['--cluster-node-timeout', '60000'])) as [
    Member,
    Member,
  ];
  let received = '';
  const silent = createServer((socket) => {
    socket.on('error', () => {});
    socket.once('data', () => socket.write('+OK\r\n'));
    socket.on('data', (bytes) => {
      received += bytes.toString('latin1');
    });
  }).listen(0, '127.0.0.1');
  onTestFinished(async () => {
    silent.close();
    await Promise.all([source, target].map(({ server }) => server.kill()));
  });
  await once(silent, 'listening');
  const { port } = silent.address() as AddressInfo;
  await target.client.send('CONFIG', 'SET', 'cluster-announce-port', port);
  await expect.poll(() => source.client.send('CLUSTER', 'NODES'), { timeout: 40_000 }).toContain(`:${port}@`);

  await source.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', SLOT, SLOT, 'NODE', target.id);
  await expect.poll(() => received).toContain('SNAPSHOT-EOF');
  for (let i = 0; i < 5; i++) expect(await source.client.send('SET', 'b', 'x'.repeat(70_000))).toBe('OK');
  await expect.poll(() => received.match(/kvasir-at/g)?.length).toBe(6);
});
