/** The connection options that the `kvasir` commands share. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { accessOf } from '../../src/cli/access.js';
import { parseEndpoint } from '../../src/cli/import/endpoint.js';
import { KVASIR, ToolProcess } from '../support/tool-process.js';

test.each([{ cacert: 'ca' }, { cacert: '' }, { cert: 'c' }, { key: 'k' }, { sni: 'h' }, { insecure: true }])(
  '%j needs --tls',
  (option) => expect(() => accessOf({ ...option, timeout: 1 })).toThrow('need --tls'),
);

test.each([
  'cluster check 127.0.0.1:PORT -a secret --cacert ca',
  'cli -a secret --cacert= --cluster check 127.0.0.1:PORT',
  'cli -p PORT -a secret --insecure ping',
  'functions list -p PORT -a secret --sni host',
  'console 127.0.0.1:PORT --http-port 0 --cert file',
  'import --check redis://:secret@127.0.0.1:PORT --source-insecure',
])('kvasir %s does not connect', async (line) => {
  let connections = 0;
  const server = createServer((socket) => {
    connections++;
    socket.destroy();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const args = line.replace('PORT', `${(server.address() as AddressInfo).port}`).split(' ');
  const { code, stderr } = await new ToolProcess([...KVASIR, ...args]).finish();
  expect(stderr).toMatch(/need .*--(source-)?tls/);
  expect([code, connections]).toEqual([1, 0]);
});

test('each side of an import has its own TLS options', () => {
  const options = { timeout: 1, sourceTls: true, sourceSni: 'name', sourceInsecure: true };
  expect(parseEndpoint('source', '127.0.0.1:1', options).access.tls).toMatchObject({
    servername: 'name',
    rejectUnauthorized: false,
  });
  expect(parseEndpoint('target', '127.0.0.1:1', options).access.tls).toBeNull();
});
