// Clients that read too slowly for their output to fit into the socket.
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { RespClient } from '../../support/resp-client.js';

async function start(...options: string[]) {
  const server = await startKvasir(options);
  onTestFinished(() => server.kill());
  return { server, admin: await server.connect() };
}

test.each([
  { size: 1000, threads: '7' },
  { size: 5000, threads: '7' },
  { size: 16_384, threads: '1' },
])(
  'a subscriber may lag by 24 MB of $size-byte messages with $threads threads',
  async ({ size, threads }) => {
    const { server, admin } = await start('--io-threads', threads);
    const subscriber = connect(server.port, '127.0.0.1');
    onTestFinished(() => void subscriber.destroy());
    subscriber.write('SUBSCRIBE c\r\n');
    await once(subscriber, 'readable');
    const batch = Array.from({ length: 1_000_000 / size }, () => ['PUBLISH', 'c', 'x'.repeat(size)]);
    for (let i = 0; i < 24; i++) expect((await admin.pipeline(batch)).at(-1)).toBe(1);
  },
);

test('a reset closes a TLS client that has half-closed and whose last record is unsent', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const port = await freePort();
  const { admin } = await start(...certificates.serverOptions(port));
  const client = await RespClient.connect({ port, tls: certificates.client() });
  const id = Number(await client.send('CLIENT', 'ID'));
  const description = async () => String(await admin.send('CLIENT', 'LIST', 'ID', id));
  // The TLS layer accepts a reply of this size whole, and buffers the part that does not fit into the socket.
  await admin.send('SET', 'k', 'x'.repeat(60_000));
  client.socket.pause();
  for (let commands = 2; !(await description()).includes('events=rw'); commands++) {
    client.write('GET k\r\n');
    await expect.poll(description, { interval: 1 }).toContain(`tot-cmds=${commands}`);
  }
  client.socket.end();
  await expect.poll(description).toContain('flags=c');
  client.socket.destroy();
  await expect.poll(() => infoField(admin, 'connected_clients')).toBe('1');
});
