/** A Kvasir node with a password meets a Valkey node, which proves none on the bus. */
import { expect, onTestFinished, test } from 'vitest';
import { memberOptions } from '../support/cluster.js';
import { valkeyNode } from '../support/cluster-cli.js';
import { freePort, startKvasir } from '../support/kvasir.js';
import { findValkeyServer } from '../support/valkey.js';

const valkey = findValkeyServer();

test.skipIf(!valkey)('the log and CLUSTER INFO say why they do not join, and nopass lets them', async () => {
  const peer = await valkeyNode(valkey!);
  onTestFinished(() => peer.stop());
  const server = await startKvasir([...memberOptions(await freePort()), '--requirepass', 'secret']);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  const meet = () => client.send('CLUSTER', 'MEET', '127.0.0.1', peer.port, peer.bus);
  await client.send('AUTH', 'secret');
  await meet();
  await server.logged(/does not accept our password.*cluster-bus-password nopass/);
  expect(await client.send('CLUSTER', 'INFO')).toContain('cluster_bus_password_mismatch:');
  await client.send('CONFIG', 'SET', 'cluster-bus-password', 'nopass');
  await expect.poll(() => meet().then(() => client.send('CLUSTER', 'NODES'))).toContain(peer.id);
});
