/** Resumption of TLS sessions, and OpenSSL's configuration file. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type ConnectionOptions, connect } from 'node:tls';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { freePort, startKvasir } from '../../support/kvasir.js';

const certificates = new Certificates();
afterAll(() => certificates.remove());

async function start(options: string[], env: NodeJS.ProcessEnv = {}) {
  const port = await freePort();
  const server = await startKvasir([...certificates.serverOptions(port), ...options], { env });
  onTestFinished(() => server.kill());
  let session: Buffer | undefined;
  /** Connects with the latest session that the server has issued. */
  const ping = async (client: ConnectionOptions): Promise<'new' | 'resumed' | 'refused'> => {
    const socket = connect({ host: '127.0.0.1', port, session, ...client });
    socket.on('session', (issued) => {
      session = issued;
    });
    try {
      socket.write('PING\r\n');
      const [reply] = await Promise.race([once(socket, 'data'), once(socket, 'close')]);
      if (String(reply) !== '+PONG\r\n') return 'refused';
      return socket.isSessionReused() ? 'resumed' : 'new';
    } catch {
      return 'refused';
    } finally {
      socket.end();
    }
  };
  return { ping, admin: await server.connect() };
}

describe.each(['TLSv1.2', 'TLSv1.3'] as const)('%s', (maxVersion) => {
  const anonymous = { ...certificates.client(null), maxVersion };
  const known = { ...certificates.client(), maxVersion };

  test('a session without a certificate ends when one is required', async () => {
    const { ping, admin } = await start(['--tls-auth-clients', 'optional']);
    expect([await ping(anonymous), await ping(anonymous)]).toEqual(['new', 'resumed']);
    await admin.send('CONFIG', 'SET', 'tls-auth-clients', 'yes');
    expect(await ping(anonymous)).toBe('refused');
  });

  test('a session ends when its authority is replaced', async () => {
    const { ping, admin } = await start([]);
    expect([await ping(known), await ping(known)]).toEqual(['new', 'resumed']);
    await admin.send('CONFIG', 'SET', 'tls-ca-cert-file', certificates.path('stranger.crt'));
    expect(await ping(known)).toBe('refused');
  });

  test('resuming does not prolong a session', async () => {
    const { ping } = await start(['--tls-session-cache-timeout', '2']);
    await ping(known);
    await expect.poll(() => ping(known), { interval: 200 }).toBe('new');
  });

  test('without caching, a client that keeps sessions connects again', async () => {
    const { ping } = await start(['--tls-session-caching', 'no']);
    expect([await ping(known), await ping(known)]).toEqual(['new', 'new']);
  });
});

test.each([
  ['openssl_conf', '', 'new'],
  ['openssl_conf', '--openssl-shared-config', 'refused'],
  ['nodejs_conf', '', 'refused'],
])('MinProtocol TLSv1.3 under %s with Node options "%s": TLS 1.2 is %s', async (section, flags, outcome) => {
  const file = certificates.path('openssl.cnf');
  writeFileSync(
    file,
    `${section} = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nMinProtocol = TLSv1.3\n`,
  );
  const { ping } = await start([], { OPENSSL_CONF: file, NODE_OPTIONS: flags });
  expect(await ping({ ...certificates.client(), maxVersion: 'TLSv1.2' })).toBe(outcome);
});
