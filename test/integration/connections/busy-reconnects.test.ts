/** Clients that close and reconnect while a script keeps the server busy. */
import { execFileSync } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { DURABLE, shows, start } from '../../support/durable-shard.js';
import { ENDINGS } from '../../support/endings.js';
import { freePort } from '../../support/kvasir.js';

const BUSY = { message: expect.stringMatching(/^BUSY /) };
const OPEN_FILES = 128;

test.each([
  ['one thread', []],
  ['I/O threads', ['--io-threads', '2', '--io-threads-always-active', 'yes']],
  ['durable replication', DURABLE],
])('closed connections leave a file descriptor for SCRIPT KILL, with %s', async (_, options) => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const [tlsPort, path] = [await freePort(), certificates.path('socket')];
  const listeners = [...certificates.serverOptions(tlsPort), '--unixsocket', path];
  const { server, admin } = await start('--busy-reply-threshold', '10', ...listeners, ...options);
  execFileSync('prlimit', [`--pid=${server.pid}`, `--nofile=${OPEN_FILES}`]);
  const earlier = await server.connect();
  await earlier.send('PING');
  const worker = await server.connect();
  worker.write('BLPOP jobs 0\r\n');
  await shows(admin, 'blocked_clients', 1);
  const killed = admin.send('EVAL', 'while true do end', 0);
  await expect.poll(() => earlier.send('GET', 'key')).toMatchObject(BUSY);

  for (let i = 0; i < OPEN_FILES; i++) {
    const { name, connect } = ENDINGS[i % ENDINGS.length]!;
    const connection = await connect({ port: server.port, path, tlsPort, tls: certificates.client() });
    expect(await connection.client.send('GET', 'key'), name).toMatchObject(BUSY);
    await connection.end();
    connection.destroy();
  }
  for (const client of [earlier, worker]) {
    client.socket.end();
    await client.closed();
  }

  expect(await (await server.connect()).send('SCRIPT', 'KILL')).toBe('OK');
  expect(await killed).toMatchObject({ message: expect.stringContaining('Script killed') });
  expect(await admin.send('INFO', 'stats')).toContain('rejected_connections:0\r');
});
