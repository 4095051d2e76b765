/** The TLS settings in force are the configured ones, and the same on every listener. */
import { once } from 'node:events';
import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { connect } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { freePort, startKvasir } from '../../support/kvasir.js';

async function start(options: (certificates: Certificates) => string[] = () => []) {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const port = await freePort();
  const server = await startKvasir([...certificates.serverOptions(port), ...options(certificates)]);
  onTestFinished(() => server.kill());
  const serial = async (at: number): Promise<string> => {
    const socket = connect({ ...certificates.client(), host: '127.0.0.1', port: at });
    await once(socket, 'secureConnect');
    const { serialNumber } = socket.getPeerCertificate();
    socket.destroy();
    return serialNumber;
  };
  return { certificates, port, server, serial, client: await server.connect() };
}

test('an authority that was replaced while TLS was off is no longer trusted', async () => {
  const { certificates, port, client } = await start();
  const ping = (name: string) =>
    new Promise((resolve) => {
      const socket = connect({ ...certificates.client(name), host: '127.0.0.1', port });
      onTestFinished(() => void socket.destroy());
      socket.on('data', () => resolve('served')).on('error', () => {});
      socket.on('close', () => resolve('refused')).write('PING\r\n');
    });
  expect(await client.send('CONFIG', 'SET', 'tls-port', '0')).toBe('OK');
  expect(await client.send('CONFIG', 'SET', 'tls-ca-cert-file', certificates.path('stranger.crt'))).toBe(
    'OK',
  );
  expect(await client.send('CONFIG', 'SET', 'tls-port', `${port}`)).toBe('OK');
  expect([await ping('client'), await ping('stranger')]).toEqual(['refused', 'served']);
});

test('a reload that fails changes no listener', async () => {
  const httpPort = await freePort();
  const { certificates, port, server, serial, client } = await start((files) => {
    mkdirSync(files.path('trusted'));
    return ['--tls-ca-cert-dir', files.path('trusted'), '--http-port', `${httpPort}`, '--http-tls', 'yes'];
  });
  const before = await serial(port);
  // Reading this file gives EIO. OpenSSL opens it only when it looks up a certificate with that hash.
  const unreadable = certificates.path('trusted/00000000.0');
  symlinkSync('/proc/self/mem', unreadable);
  certificates.issue('server');
  await client.send('CONFIG', 'SET', 'tls-auto-reload-interval', '1');
  await server.logged(/Failed to read the TLS files: EIO/);
  expect([await serial(port), await serial(httpPort)]).toEqual([before, before]);

  rmSync(unreadable);
  await server.logged(/TLS materials reloaded successfully/);
  const after = await serial(port);
  expect(after).not.toBe(before);
  expect(await serial(httpPort)).toBe(after);
});

test('tls-protocols without any version is refused', async () => {
  const { port, server, serial, client } = await start();
  const before = await serial(port);
  await client.send('CONFIG', 'SET', 'tls-protocols', ' ').catch(() => {});
  await server.logged(/Invalid tls-protocols specified/);
  expect(await serial(port)).toBe(before);
});
