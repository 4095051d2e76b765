import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { readBody } from '../../../src/http/rest/input.js';
import type { HeldBytes } from '../../../src/http/rest/limits.js';

test('a body whose chunks gathered while the request waited, as for a load, is read whole', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  onTestFinished(() => {
    socket.destroy();
    server.close();
  });
  socket.write('POST /set/k HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n3\r\none\r\n');
  const [request] = await once(server, 'request');
  await expect.poll(() => request.readableLength).toBe(3);
  socket.write('3\r\ntwo\r\n5\r\nthree\r\n0\r\n\r\n');
  await expect.poll(() => request.complete).toBe(true);
  const unlimited = { add: () => true } as unknown as HeldBytes;
  expect(String(await readBody(request, unlimited))).toBe('onetwothree');
});
