/** Platform errors that are not caused by the listener or connection that receives them. */
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { createServer } from '../../../src/index.js';
import { Certificates } from '../../support/certificates.js';
import { freePort, startKvasir } from '../../support/kvasir.js';

test.each([
  ['EPROTO', false],
  ['EHOSTUNREACH', false],
  ['EMFILE', true],
] as const)('accept() fails with %s; the listener is suspended: %s', async (error, suspended) => {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-accept-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const library = join(directory, 'accept-errors.so');
  execFileSync('cc', [
    '-shared',
    '-fPIC',
    join(import.meta.dirname, '../../support/accept-errors.c'),
    '-o',
    library,
  ]);
  const env = {
    LD_PRELOAD: `${process.env.LD_PRELOAD ?? ''} ${library}`,
    ACCEPT_ERRNO: `${constants.errno[error]}`,
  };
  const server = await startKvasir(['--enable-debug-command', 'yes'], { env });
  onTestFinished(() => server.stop());
  const client = await server.connect();
  await client.send('DEBUG', 'LOG', 'served');
  await server.logged(/served/);
  expect(server.log.includes('Accepting client connection')).toBe(suspended);
});

test("an entry that Node left in OpenSSL's error queue does not cost a client its last reply", async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const port = await freePort();
  const server = createServer({
    'tls-port': port,
    'tls-cert-file': certificates.path('server.crt'),
    'tls-key-file': certificates.path('server.key'),
    'tls-ca-cert-file': certificates.ca,
  });
  onTestFinished(() => server.close());
  await server.listen();
  const keys = [generateKeyPairSync('ed25519'), generateKeyPairSync('ec', { namedCurve: 'P-256' })] as const;
  const socket = connect({ port, host: '127.0.0.1', ...certificates.client() });
  let received = '';
  await new Promise((resolve, reject) => {
    socket.on('error', reject).on('close', resolve).write('PING\r\n');
    socket.on('data', (chunk) => {
      received += chunk;
    });
    socket.once('data', () =>
      // Comparing keys of different types leaves an error in this thread's OpenSSL error queue, which the
      // embedded server shares.
      setImmediate(() => socket.end('PING\r\n', () => keys[0].publicKey.equals(keys[1].publicKey))),
    );
  });
  expect(received).toBe('+PONG\r\n+PONG\r\n');
});
