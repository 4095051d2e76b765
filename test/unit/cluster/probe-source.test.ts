import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ErrorBoundary } from '../../../src/base/error-boundary.js';
import { Log } from '../../../src/base/log.js';
import { BusSockets } from '../../../src/bus/bus-sockets.js';
import { newLink } from '../../../src/cluster/view/node.js';
import { Config } from '../../../src/config/config.js';

test('a host is probed although bind-source-addr is a host name', async () => {
  const peer = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
  await once(peer, 'listening');
  const { port } = peer.address() as AddressInfo;
  const links = { linkUp: vi.fn(), linkDown: vi.fn(), linkFailed: vi.fn() };
  const boundary = new ErrorBoundary(new Log(), vi.fn());
  const config = new Config();
  config.assign('bind-source-addr', 'localhost');
  const sockets = new BusSockets(
    links,
    vi.fn(),
    { tls: () => null, boundary, config },
    {
      keys: () => ({ keys: [], allowsNone: true }),
      warn: vi.fn(),
    },
  );
  onTestFinished(() => {
    sockets.end();
    peer.close();
  });
  sockets.connect(newLink({ node: null, inbound: false, createdAt: 0, peerIp: '' }), '127.0.0.1', port);
  await once(peer, 'connection');

  const attempt = sockets.attemptConnection('127.0.0.1', port);
  expect(attempt.isAccepted).toBe(false);
  await expect.poll(() => attempt.isAccepted).toBe(true);
});
