import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { ErrorBoundary } from '../../../src/base/error-boundary.js';
import { Config } from '../../../src/config/config.js';
import { PrimaryPort } from '../../../src/group/primary-port.js';
import { freePort } from '../../support/kvasir.js';

/** A relay without a target, and a primary that serves each connection with `serve`. */
async function start(serve: (socket: Socket) => void) {
  const primary = createServer({ allowHalfOpen: true }, (socket) => serve(socket.on('error', () => {})));
  await once(primary.listen(0, '127.0.0.1'), 'listening');
  const config = new Config();
  config.assign('bind', '127.0.0.1');
  config.assign('cluster-node-timeout', '600000');
  const boundary = { run: (_task, _outcome, work) => work() } as ErrorBoundary;
  const relay = new PrimaryPort({ config, boundary, isProtected: () => false }, false);
  onTestFinished(() => {
    relay.close();
    primary.close();
  });
  const port = await freePort();
  await relay.listen(port);
  return { relay, port, target: { host: '127.0.0.1', port: (primary.address() as AddressInfo).port } };
}

test('a former primary is not told that a client has closed its side while that client still listens', async () => {
  const { relay, port, target } = await start((socket) => {
    socket.on('end', () => socket.end('-ERR the client closed its connection\r\n'));
    socket.resume().write('+OK\r\n');
  });
  relay.leadTo(target);

  let received = '';
  const client = connect(port, '127.0.0.1').on('data', (bytes) => (received += bytes));
  await once(client, 'data');
  relay.leadTo(null);
  await once(client, 'close');
  expect(received).toBe('+OK\r\n');
});

test.each([10, 100_000])(
  'the next primary gets all %i requests of a client that waits, and none of one that has given up',
  async (count) => {
    let received = '';
    const { relay, port, target } = await start((socket) =>
      socket.on('data', (bytes) => (received += bytes)),
    );
    const requests = Array.from({ length: count }, (_, i) => `SET a ${i}\r\n`).join('');
    const patient = connect(port, '127.0.0.1').on('error', () => {});
    patient.write(requests);
    const [reply] = await once(connect(port, '127.0.0.1').end('DEL a\r\n'), 'data');
    expect(`${reply}`).toMatch(/^-MASTERDOWN/);
    relay.leadTo(target);
    await expect.poll(() => received.length).toBe(requests.length);
    expect(received).toBe(requests);
  },
);
