/** Alerts and key updates, which OpenSSL handles by itself, count against no client limit and have bounds of their own. */
import { createCipheriv, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { freePort, startKvasir } from '../../support/kvasir.js';

const HANDSHAKE_RECORD = Buffer.from([22, 3, 3]);
const TAG_BYTES = 16;

const hmac = (key: Buffer, ...parts: Buffer[]) =>
  createHmac('sha256', key).update(Buffer.concat(parts)).digest();
const uint16 = (value: number) => Buffer.from([value >> 8, value & 0xff]);

/** Makes the client's handshake records for TLS 1.2 with AES-128-GCM (RFC 5246 6.3, RFC 5288). */
function recordWriter(master: Buffer, clientRandom: Buffer, serverRandom: Buffer) {
  const seed = Buffer.concat([Buffer.from('key expansion'), serverRandom, clientRandom]);
  const a1 = hmac(master, seed);
  const key = hmac(master, a1, seed).subarray(0, 16);
  const salt = hmac(master, hmac(master, a1), seed).subarray(0, 4);
  let sequence = 0n;
  return (plain: Buffer): Buffer => {
    const nonce = Buffer.alloc(8);
    nonce.writeBigUInt64BE(++sequence);
    const cipher = createCipheriv('aes-128-gcm', key, Buffer.concat([salt, nonce]));
    cipher.setAAD(Buffer.concat([nonce, HANDSHAKE_RECORD, uint16(plain.length)]));
    const size = uint16(nonce.length + plain.length + TAG_BYTES);
    const body = [cipher.update(plain), cipher.final(), cipher.getAuthTag()];
    return Buffer.concat([HANDSHAKE_RECORD, size, nonce, ...body]);
  };
}

/** Makes the client's successive KeyUpdate records for TLS 1.3 with AES-128-GCM (RFC 8446 4.6.3, 7). */
function keyUpdateWriter(first: Buffer) {
  let secret = first;
  const expand = (label: string, size: number) =>
    hmac(secret, uint16(size), Buffer.from([6 + label.length]), Buffer.from(`tls13 ${label}\0\x01`)).subarray(
      0,
      size,
    );
  const header = Buffer.from([23, 3, 3, 0, 6 + TAG_BYTES]);
  const seal = (plain: Buffer): Buffer => {
    const cipher = createCipheriv('aes-128-gcm', expand('key', 16), expand('iv', 12)).setAAD(header);
    return Buffer.concat([header, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
  };
  return {
    updates: (count: number): Buffer[] =>
      Array.from({ length: count }, () => {
        const record = seal(Buffer.from([24, 0, 0, 1, 0, 22]));
        secret = expand('traffic upd', 32);
        return record;
      }),
    /** A PING record. Valid only as the first record under the current key. */
    ping: (): Buffer => seal(Buffer.from('PING\n\x17')),
  };
}

test.each([
  { count: 10, outcome: 'served' },
  { count: 5000, outcome: 'closed' },
])('a client that sends $count key updates at once is $outcome', async ({ count, outcome }) => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const port = await freePort();
  const server = await startKvasir(certificates.serverOptions(port));
  onTestFinished(() => server.kill());

  const socket = connect(port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  const relay = new Duplex({ read() {}, write: (chunk, _, done) => void socket.write(chunk, done) });
  socket.on('data', (chunk) => relay.push(chunk));
  const tls = connectTls({ ...certificates.client(), socket: relay, ciphers: 'TLS_AES_128_GCM_SHA256' });
  let secret = '';
  tls.on('keylog', (line) => {
    secret ||= /^CLIENT_TRAFFIC_SECRET_0 \w+ (\w+)/.exec(`${line}`)?.[1] ?? '';
  });
  await once(tls, 'session');

  const writer = keyUpdateWriter(Buffer.from(secret, 'hex'));
  socket.write(Buffer.concat([...writer.updates(count), writer.ping()]));
  const ended = new Promise((resolve) => {
    tls.once('data', () => resolve('served'));
    socket.once('close', () => resolve('closed'));
  });
  expect(await ended).toBe(outcome);
  expect(await (await server.connect()).send('PING')).toBe('PONG');
});

test('a client that keeps asking to renegotiate and reads no refusal is closed', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const port = await freePort();
  const server = await startKvasir([...certificates.serverOptions(port), '--loglevel', 'verbose']);
  onTestFinished(() => server.kill());

  // Node's TLS client gives up after the first refusal, so use it only for the handshake and write later
  // records by hand.
  const socket = connect(port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  const relay = new Duplex({ read() {}, write: (chunk, _, done) => void socket.write(chunk, done) });
  const received: Buffer[] = [];
  socket.on('data', (chunk) => {
    received.push(chunk);
    relay.push(chunk);
  });
  const tls = connectTls({
    ...certificates.client(),
    socket: relay,
    maxVersion: 'TLSv1.2',
    ciphers: 'ECDHE-ECDSA-AES128-GCM-SHA256',
  });
  const [[keyLog]] = await Promise.all([once(tls, 'keylog'), once(tls, 'secureConnect')]);
  socket.pause();
  const [, clientRandom, master] = `${keyLog}`.split(' ').map((hex) => Buffer.from(hex, 'hex'));
  const record = recordWriter(master!, clientRandom!, Buffer.concat(received).subarray(11, 43));

  // A million empty ClientHellos, whose refusals take 31 MB.
  const hellos = Buffer.alloc(16_000, Buffer.from([1, 0, 0, 0]));
  for (let i = 0; i < 250; i++) socket.write(record(hellos));
  await server.logged(/Reading from client: No buffer space available/);
  expect(await (await server.connect()).send('PING')).toBe('PONG');
});
