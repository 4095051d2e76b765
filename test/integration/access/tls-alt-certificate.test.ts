/** `tls-alt-cert-file`: a second server certificate with another type of key. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { infoField, linked } from '../../support/replication.js';

test('the handshake selects a certificate, and outgoing connections present the first', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  // The certificate is self-signed, so a server refuses any connection that presents it.
  const create = 'req -x509 -newkey ed25519 -passout pass:secret -keyout alt.key -subj /CN=alt -out alt.crt';
  execFileSync('openssl', create.split(' '), { cwd: certificates.directory, stdio: 'pipe' });
  const port = await freePort();
  const server = await startKvasir(certificates.serverOptions(port));
  onTestFinished(() => server.kill());
  const admin = await server.connect();
  const setAlternative = (certificate: string, key: string, password = 'secret') =>
    admin.send(
      ...['CONFIG', 'SET', 'tls-alt-key-file-pass', password],
      ...['tls-alt-cert-file', certificates.path(certificate), 'tls-alt-key-file', certificates.path(key)],
    );
  const presented = async (sigalgs: string) => {
    const socket = connect({
      port,
      host: '127.0.0.1',
      ...certificates.client(),
      sigalgs,
      rejectUnauthorized: false,
    });
    await once(socket, 'secureConnect');
    const name = socket.getPeerCertificate().subject.CN;
    socket.destroy();
    return name;
  };
  const refused = { message: expect.stringContaining('Unable to update TLS configuration') };

  expect(await admin.send('CONFIG', 'SET', 'tls-alt-key-file', certificates.path('alt.key'))).toEqual(
    refused,
  );
  expect(await setAlternative('alt.crt', 'alt.key', 'wrong')).toEqual(refused);
  expect(await setAlternative('alt.crt', 'server.key')).toEqual(refused);
  expect(await setAlternative('client.crt', 'client.key')).toEqual(refused);
  await server.logged(/must use different key algorithms/);
  expect(await infoField(admin, 'tls_server_alt_cert_serial', 'tls')).toBe('none');

  expect(await setAlternative('alt.crt', 'alt.key')).toBe('OK');
  expect(await presented('ed25519:ECDSA+SHA256')).toBe('alt');
  expect(await presented('ECDSA+SHA256:ed25519')).toBe('server');
  expect(await infoField(admin, 'tls_server_alt_cert_serial', 'tls')).toMatch(/^[0-9A-F]+$/);

  const primaryPort = await freePort();
  const primary = await startKvasir([
    ...certificates.serverOptions(primaryPort),
    '--repl-diskless-sync-delay',
    '0',
  ]);
  onTestFinished(() => primary.kill());
  await admin.send('CONFIG', 'SET', 'tls-replication', 'yes');
  await admin.send('REPLICAOF', '127.0.0.1', primaryPort);
  await linked(admin);
});
