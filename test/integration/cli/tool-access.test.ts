/** The connection options that the `kvasir` commands share. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { accessOf } from '../../../src/cli/access.js';
import { parseEndpoint } from '../../../src/cli/import/endpoint.js';
import { dial } from '../../../src/client/connection.js';
import { Certificates } from '../../support/certificates.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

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

test.each([{ tlsCiphers: 'nope' }, { tlsCiphersuites: 'nope' }, { tlsCiphersuites: 'TLS_NOPE' }])(
  '%j is refused',
  (option) => expect(() => accessOf({ ...option, tls: true, timeout: 1 })).toThrow('Invalid --tls-cipher'),
);

test('each side of an import has its own TLS options', async () => {
  const options = { timeout: 1, sourceTls: true, sourceSni: 'name', sourceInsecure: true };
  expect((await parseEndpoint('source', '127.0.0.1:1', options)).access.tls).toMatchObject({
    servername: 'name',
    rejectUnauthorized: false,
  });
  expect((await parseEndpoint('target', '127.0.0.1:1', options)).access.tls).toBeNull();
});

test('options without a prefix are for both sides of an import, unless a side has its own', async () => {
  const options = { timeout: 1, tls: true, user: 'both', password: 'shared', targetPassword: 'own' };
  const accessTo = async (side: 'source' | 'target', text: string) =>
    (await parseEndpoint(side, text, options)).access;
  expect(await accessTo('source', 'h:1')).toMatchObject({ user: 'both', password: 'shared', tls: {} });
  expect(await accessTo('source', 'redis://u:p@h')).toMatchObject({ user: 'u', password: 'p', tls: {} });
  expect(await accessTo('target', 'h:1')).toMatchObject({ user: null, password: 'own', tls: {} });
});

/** A TLS listener whose certificate names only node.example. It counts the bytes that clients send. */
async function listenAsNodeExample() {
  const certificates = new Certificates();
  certificates.issue('node', { names: 'DNS:node.example' });
  const seen = { bytes: 0 };
  const server = createTlsServer(certificates.client('node'), (socket) =>
    socket
      .on('error', () => {})
      .on('data', (chunk) => {
        seen.bytes += chunk.length;
        socket.end('-ERR reached\r\n');
      }),
  ).listen(0, '127.0.0.1');
  onTestFinished(() => {
    server.close();
    certificates.remove();
  });
  await once(server, 'listening');
  return { certificates, seen, port: (server.address() as AddressInfo).port };
}

test('without --cacert, every command checks the name in the certificate', async () => {
  const { certificates, seen, port } = await listenAsNodeExample();
  const run = async (line: string) => {
    const args = line.replace('PORT', `${port}`).split(' ');
    return (await new ToolProcess([...KVASIR, ...args], { NODE_EXTRA_CA_CERTS: certificates.ca }).finish())
      .stderr;
  };
  for (const line of [
    'cluster check 127.0.0.1:PORT --tls -a secret',
    'cli -p PORT --tls -a secret ping',
    'functions list -u valkeys://secret@127.0.0.1:PORT',
    'console valkeys://127.0.0.1:PORT --http-port 0',
    'import --check 127.0.0.1:PORT --tls -a secret',
  ])
    expect(await run(line), line).toContain('ERR_TLS_CERT_ALTNAME_INVALID');
  expect(seen.bytes).toBe(0);
  expect(await run('cluster check valkeys://secret@127.0.0.1:PORT --sni node.example')).toContain(
    'ERR reached',
  );
  expect(await run(`functions list -p PORT --tls --cacert ${certificates.ca}`)).toContain('ERR reached');
});

test("a peer's certificate may name its announced hostname or the seed", async () => {
  const { certificates, port } = await listenAsNodeExample();
  const connect = async (hostname: string, seedHost: string) => {
    const tls = { ...certificates.client(null), seedHost };
    (
      await dial({ host: '127.0.0.1', port, hostname }, { user: null, password: null, timeoutMs: 0, tls })
    ).destroy();
  };
  await connect('node.example', 'seed.example');
  await connect('peer.example', 'node.example');
  await expect(connect('peer.example', 'seed.example')).rejects.toThrow('ALTNAME_INVALID');
});
