import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { ErrorBoundary } from '../../../src/base/error-boundary.js';
import { Config } from '../../../src/config/config.js';
import { PrimaryPort } from '../../../src/group/primary-port.js';
import { freePort } from '../../support/kvasir.js';

test('a former primary is not told that a client has closed its side while that client still listens', async () => {
  const primary = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', () => {}).on('end', () => socket.end('-ERR the client closed its connection\r\n'));
    socket.resume().write('+OK\r\n');
  }).listen(0, '127.0.0.1');
  await once(primary, 'listening');
  const config = new Config();
  config.assign('bind', '127.0.0.1');
  const boundary = { run: (_task, _outcome, work) => work() } as ErrorBoundary;
  const relay = new PrimaryPort({ config, boundary, isProtected: () => false }, false);
  onTestFinished(() => {
    relay.close();
    primary.close();
  });
  const port = await freePort();
  await relay.listen(port);
  relay.leadTo({ host: '127.0.0.1', port: (primary.address() as AddressInfo).port });

  let received = '';
  const client = connect(port, '127.0.0.1').on('data', (bytes) => (received += bytes));
  await once(client, 'data');
  relay.leadTo(null);
  await once(client, 'close');
  expect(received).toBe('+OK\r\n');
});
