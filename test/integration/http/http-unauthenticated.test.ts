/** Limits on what an unauthenticated peer can make `http-port` do. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { httpClient, startHttpServer } from '../../support/http.js';
import { freePort, startKvasir } from '../../support/kvasir.js';

const PROBE = 'GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n';

test.each([
  ['the page', 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n'],
  ['requests that Node answers itself', 'GET / HTTP/1.1\r\nHost: localhost\r\nExpect: x\r\n\r\n'],
])('a flood of %s is cut off and needs no heap', async (_name, request) => {
  const port = await freePort();
  // This heap would be exhausted if the server queued the requests of one read from each connection.
  const env = { NODE_OPTIONS: '--max-old-space-size=48' };
  const server = await startKvasir(['--http-port', `${port}`, '--requirepass', 'secret'], { env });
  onTestFinished(() => server.kill());
  const { status } = httpClient(port);
  const sockets = Array.from({ length: 64 }, () => connect(port, '127.0.0.1').on('error', () => {}));
  await Promise.all(sockets.map((socket) => once(socket, 'connect')));
  expect(await status('/healthz')).toBe(200);
  const closed = sockets.map((socket) => new Promise((resolve) => socket.resume().on('close', resolve)));
  process.kill(server.pid, 'SIGSTOP');
  // Node may pause a connection, which then stays below the server's limit and is served completely. `last`
  // closes such a connection.
  const last = PROBE.replace('\r\n\r\n', '\r\nConnection: close\r\n\r\n');
  for (const socket of sockets) socket.write(request.repeat(2000) + last);
  process.kill(server.pid, 'SIGCONT');
  await Promise.all(closed);
  expect(await status('/healthz')).toBe(200);
});

test.each([1, 4])('idle connections from %i addresses do not keep a probe out', async (peers) => {
  const { port, status } = await startHttpServer();
  const idle: Socket[] = [];
  onTestFinished(() => {
    for (const socket of idle) socket.destroy();
  });
  for (let peer = 0; peer < peers; peer++) {
    const options = { port, host: '127.0.0.1', localAddress: `127.0.0.${10 + peer}` };
    const sockets = Array.from({ length: 260 }, () =>
      connect(options)
        .on('error', () => {})
        .resume(),
    );
    idle.push(...sockets);
    await Promise.allSettled(sockets.map((socket) => once(socket, 'connect')));
  }
  await expect.poll(() => idle.filter(({ closed }) => !closed).length).toBe(Math.min(256 * peers, 512));
  expect(await status('/healthz')).toBe(200);
});

test('a short pipeline is answered, however often it comes', async () => {
  const { port } = await startHttpServer();
  for (let round = 0; round < 3; round++) {
    const socket = connect(port, '127.0.0.1');
    socket.write(PROBE.repeat(99) + PROBE.replace('\r\n\r\n', '\r\nConnection: close\r\n\r\n'));
    expect((await text(socket)).match(/HTTP\/1.1 200/g)).toHaveLength(100);
  }
});

test('ACL LOG has the address of a failed login', async () => {
  const { server, status } = await startHttpServer();
  for (const localAddress of ['127.0.0.2', '127.0.0.3']) {
    expect(await status('/metrics', { auth: 'nobody:wrong', localAddress })).toBe(401);
    expect(String(await server.call('ACL', 'LOG', 1).then(JSON.stringify))).toContain(
      ` addr=${localAddress}:`,
    );
  }
});
