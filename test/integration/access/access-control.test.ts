/** Access control in combination with TLS, HTTP, the cluster bus, configuration files and diagnostics. */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { httpClient, startHttpServer } from '../../support/http.js';
import { freePort, runKvasir, startKvasir } from '../../support/kvasir.js';

const certificates = new Certificates();
afterAll(() => certificates.remove());

async function start(...options: string[]) {
  const server = await startKvasir(options);
  onTestFinished(() => server.kill());
  return server;
}

async function open(port: number): Promise<Socket> {
  const socket = connect(port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  await once(socket, 'connect');
  return socket;
}

test('a password that is set during a TLS handshake applies to that client', async () => {
  const port = await freePort();
  const admin = await (await start(...certificates.serverOptions(port))).connect();
  const socket = await open(port);
  await expect.poll(() => admin.send('CLIENT', 'LIST')).toContain(`:${socket.localPort} `);
  await admin.send('CONFIG', 'SET', 'requirepass', 'secret');
  const secure = connectTls({ socket, host: '127.0.0.1', ...certificates.client() }).on('error', () => {});
  secure.write('SET k v\r\n');
  expect(String(await once(secure, 'data'))).toMatch(/^-NOAUTH/);
});

test('plain HTTP refuses a user that is protected only by a certificate', async () => {
  const port = await freePort();
  const server = await start(...certificates.serverOptions(await freePort()), '--http-port', `${port}`);
  const admin = await server.connect();
  await admin.pipeline([
    ['ACL', 'SETUSER', 'billing', 'on', 'nopass', '+@all'],
    ['ACL', 'SETUSER', 'metrics', 'on', '>secret', '+@all'],
    ['ACL', 'SETUSER', 'default', 'off', 'resetpass'],
    ['CONFIG', 'SET', 'port', '0'],
  ]);
  const { status } = httpClient(port);
  expect(await status('/metrics', { auth: 'billing:' })).toBe(401);
  expect(await status('/metrics', { auth: 'metrics:secret' })).toBe(200);
});

test('HTTP closes a connection after its last response, although the peer keeps its side open', async () => {
  const { port } = await startHttpServer();
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => {});
  onTestFinished(() => void socket.destroy());
  socket.write('GET /healthz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n');
  await once(socket.resume(), 'end');
  await expect.poll(() => socket.destroyed || !socket.write('x')).toBe(true);
});

test('the bus limits the memory and the number of unknown peers', async () => {
  const port = await freePort();
  const server = await start('--cluster-enabled', 'yes', '--cluster-port', `${port}`);
  const unfinished = Buffer.alloc(12 * 2 ** 20);
  unfinished.write('RCmb');
  unfinished.writeUInt32BE(16 * 2 ** 20, 4);
  const oldest = (await open(port)).resume();
  const large: Socket[] = [];
  for (let i = 0; i < 5; i++) large.push((await open(port)).resume());
  for (const socket of large) socket.write(unfinished);
  await expect.poll(() => large.filter((socket) => !socket.destroyed).length).toBeLessThanOrEqual(2);
  expect(oldest.destroyed).toBe(false);
  for (let i = 0; i < 2048; i++) await open(port);
  await expect.poll(() => oldest.destroyed).toBe(true);
  expect(await (await server.connect()).send('PING')).toBe('PONG');
});

test('a user may be declared again in another file, as after CONFIG REWRITE', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-access-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [main, users] = [join(directory, 'main.conf'), join(directory, 'users.conf')];
  writeFileSync(users, 'user app on >old +@all\n');
  writeFileSync(main, `include ${users}\nuser app on >new +@all\n`);
  const server = await start('--include', main);
  const client = await server.connect();
  expect(await client.send('AUTH', 'app', 'old')).toEqual({ message: expect.stringMatching(/^WRONGPASS/) });
  expect(await client.send('AUTH', 'app', 'new')).toBe('OK');
  expect(server.log).toContain(`The user 'app' in ${main} overrides the one in ${users}`);
});

test.each([
  ['--requirepass', 'my', 'hunter2'],
  ['--requirepas', 'hunter2'],
  ['--masterauth "hunter2'],
  ['--maxclients', '--requirepass', 'hunter2'],
  ['--rename-command', 'nosuch', 'hunter2'],
  ['--user', 'app', '>my', 'hunter2'],
  ['--user', 'app', '<hunter2'],
  ['--user', 'app', '(+get', '>hunter2)'],
])('a configuration error shows no secret: %s %s', async (...args) => {
  const { stdout, stderr } = await runKvasir(args);
  expect(stderr).toContain(args[0] === '--requirepas' ? 'Did you mean' : '(redacted)');
  expect(stdout + stderr).not.toContain('hunter2');
});

test('MONITOR shows no password of a refused login', async () => {
  const server = await start();
  const [monitor, client] = [await open(server.port), await server.connect()];
  let seen = '';
  monitor.on('data', (chunk) => (seen += chunk)).write('MONITOR\r\n');
  await expect.poll(() => seen).toContain('OK');
  await client.pipeline([
    ['HELLO', '4', 'AUTH', 'app', 'hunter2'],
    ['HELLO', '2', 'SETNAME', 'a b', 'AUTH', 'app', 'hunter2'],
    ['AUTH', 'app', 'my', 'hunter2'],
    ['PING'],
  ]);
  await expect.poll(() => seen).toContain('PING');
  expect(seen).not.toContain('hunter2');
});

test('a refused ACL DELUSER deletes no user', async () => {
  const client = await (await start()).connect();
  await client.send('ACL', 'SETUSER', 'app');
  expect(await client.send('ACL', 'DELUSER', 'app', 'default')).toHaveProperty('message');
  expect(await client.send('ACL', 'USERS')).toEqual(['app', 'default']);
});

test.each(['docs/guides/security.md', 'deploy/kvasir.conf'])(
  'the example user of %s cannot load code',
  async (path) => {
    const [rules] = /shop on .*/.exec(readFileSync(path, 'utf8'))!;
    const client = await (await start()).connect();
    expect(await client.send('ACL', 'SETUSER', ...rules.split(' '))).toBe('OK');
    expect(await client.send('ACL', 'DRYRUN', 'shop', 'FUNCTION', 'LOAD', '')).toContain('no permissions');
  },
);

test('the replication user of docs/guides/cluster.md may send what a replica sends', async () => {
  const [rules] = /internode on .*?(?=\ndone)/s.exec(readFileSync('docs/guides/cluster.md', 'utf8'))!;
  const client = await (await start()).connect();
  expect(await client.send('ACL', 'SETUSER', ...rules.replace(/['\\]/g, '').split(/\s+/))).toBe('OK');
  for (const command of ['PING', 'REPLCONF capa eof', 'CLUSTER MYID', 'PSYNC ? -1', 'SYNC'])
    expect(await client.send('ACL', 'DRYRUN', 'internode', ...command.split(' ')), command).toBe('OK');
});
