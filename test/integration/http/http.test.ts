/** `http-port`: its lifecycle, the probes, access and limits. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { Agent as PlainAgent } from 'node:http';
import { Agent } from 'node:https';
import { connect } from 'node:net';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createCluster, createServer } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { ENTRY_POINTS } from '../../support/entry-points.js';
import { httpClient, startHttpServer } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';

const outside = Object.values(networkInterfaces())
  .flat()
  .find((one) => one?.family === 'IPv4' && !one.address.startsWith('127.'))?.address;

test.each(ENTRY_POINTS)('%s: probes and metrics answer while the data set loads', async (_name, launch) => {
  const dir = mkdtempSync(join(tmpdir(), 'kvasir-http-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const writer = createServer({ dir, rdbcompression: false, 'enable-debug-command': true });
  await writer.listen();
  await writer.call('DEBUG', 'POPULATE', 20_000, 'key', 200);
  await writer.close();

  const { port, get, status } = httpClient(await freePort());
  const server = await launch(dir, await freePort(), {
    'http-port': `${port}`,
    'key-load-delay': '2000',
    'loading-process-events-interval-bytes': '1024',
  });
  server.ready.catch(() => {});
  onTestFinished(() => server.discard());
  await expect.poll(async () => (await get('/metrics')).body).toMatch(/^redis_loading_dump_file 1$/m);
  expect(await status('/healthz')).toBe(200);
  expect(await get('/readyz')).toMatchObject({ status: 503, body: 'loading\n' });
  await server.stop();
  await expect(get('/healthz')).rejects.toThrow('ECONNREFUSED');
});

test('a replica is ready once it is in sync', async () => {
  const primary = await startHttpServer({ 'repl-diskless-sync-delay': 1000 });
  const replica = await startHttpServer();
  expect(await replica.status('/readyz')).toBe(200);
  await replica.server.call('REPLICAOF', '127.0.0.1', primary.server.address!.port);
  expect(await replica.get('/readyz')).toMatchObject({ status: 503, body: 'syncing\n' });
  await primary.server.call('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
  await expect.poll(() => replica.status('/readyz')).toBe(200);
  expect((await replica.get('/metrics')).body).toMatch(
    /^redis_master_link_up\{master_host="127.0.0.1",.*\} 1$/m,
  );
  expect((await primary.get('/metrics')).body).toMatch(/^redis_connected_slave_offset_bytes\{slave_ip=/m);
});

test('a node is not ready while its cluster is down', async () => {
  const { get, api } = await startHttpServer({ 'cluster-enabled': true });
  expect(await get('/readyz')).toMatchObject({ status: 503, body: 'cluster down\n' });
  expect(await api('cluster')).toMatchObject({
    outage: expect.stringMatching(/^No slots are assigned/),
    nodes: [{ myself: true, slots: [] }],
  });
});

test('a node stays ready while another shard is lost, but not in a minority', async () => {
  const port = await freePort();
  const cluster = await createCluster({ shards: 3, 'cluster-node-timeout': 1000, 'http-port': port });
  onTestFinished(() => cluster.close());
  const status = async () => (await fetch(`http://127.0.0.1:${port}/readyz`)).status;
  await cluster.faults.crash(2);
  await expect
    .poll(() => cluster.call('CLUSTER', 'INFO'))
    .toMatch(/cluster_state:fail.*cluster_slots_fail:[1-9]/s);
  await expect.poll(status).toBe(200);
  await cluster.faults.crash(1);
  await expect.poll(status).toBe(503);
});

test('a port in use fails the start, and a close during the start frees the port', async () => {
  const { server, port, status } = await startHttpServer();
  await expect(startHttpServer({ 'http-port': port })).rejects.toMatchObject({ code: 'EADDRINUSE' });
  await server.close();
  await Promise.allSettled([server.listen(), server.close()]);
  await server.listen();
  expect(await status('/readyz')).toBe(200);
});

test.each(["require('kvasir')", "import('kvasir')"])(
  '%s loads HTTP only for http-port, and unref() holds',
  async (load) => {
    const program = `Promise.resolve(${load}).then(async ({ createServer }) => {
    for (const port of [0, ${await freePort()}]) {
      await createServer({ 'http-port': port }).unref().listen();
      process.stdout.write(process.moduleLoadList.includes('NativeModule _http_server') + ' ');
    }
  })`;
    expect((await promisify(execFile)(process.execPath, ['-e', program])).stdout).toBe('false true ');
  },
);

test('every request but the probes acts as an ACL user', async () => {
  const { server, get, post, status } = await startHttpServer({ requirepass: 'pä:ss' });
  for (const path of ['/healthz', '/readyz']) expect(await status(path)).toBe(200);
  for (const path of ['/', '/metrics', '/api/keys', '/other']) {
    // Leaves an authenticated connection in the pool.
    expect(await status('/metrics', { auth: ':pä:ss' })).toBe(200);
    expect(await status(path)).toBe(401);
    expect(await status(path, { auth: 'default:wrong' })).toBe(401);
  }
  expect((await get('/metrics')).headers['www-authenticate']).toMatch(/^Basic /);
  expect(await status('/metrics', { headers: { authorization: 'Bearer x' } })).toBe(401);

  await server.call('MSET', 'public', 1, 'private', 2);
  await server.call('ACL', 'SETUSER', 'app:1', 'on', '>pw', '+@read', '~public');
  const app = { auth: 'app%3A1:pw' };
  expect(await status('/metrics', app)).toBe(403);
  expect((await post('value', { db: 0, key: 'public' }, app)).status).toBe(200);
  expect((await post('value', { db: 0, key: 'private' }, app)).status).toBe(403);
  expect(String(await server.call('ACL', 'LOG', 1))).toMatch(/private,username,app:1.*name=kvasir-http/);
  await server.call('ACL', 'SETUSER', 'app:1', '+info');
  expect(await status('/metrics', app)).toBe(200);
  await server.call('ACL', 'SETUSER', 'app:1', 'off');
  expect(await status('/metrics', app)).toBe(401);
});

test('without RESET, nothing runs with the rights of the in-process connection', async () => {
  const { get } = await startHttpServer({ requirepass: 'pw', 'rename-command': [['RESET', '']] });
  expect(await get('/metrics')).toMatchObject({ status: 400, body: expect.stringContaining('RESET') });
});

test.skipIf(outside === undefined)(
  'loopback is the default, and protected mode applies elsewhere',
  async () => {
    const host = outside;
    await expect((await startHttpServer()).get('/healthz', { host })).rejects.toThrow('ECONNREFUSED');
    const { server, status } = await startHttpServer({ 'http-bind': host });
    expect(await status('/readyz', { host })).toBe(200);
    expect(await status('/metrics', { host, auth: 'default:pw' })).toBe(403);
    await server.call('CONFIG', 'SET', 'requirepass', 'pw');
    expect(await status('/metrics', { host, auth: 'default:pw' })).toBe(200);
  },
);

test('Host and Origin are checked', async () => {
  const { server, port, post, status } = await startHttpServer();
  const others = Array.from({ length: 20 }, (_, i) => `host-${i}`).join(' ');
  await server.call('CONFIG', 'SET', 'http-allowed-hosts', `${others} Cache.example *.svc.example`);
  const answer = async (headers) => (await post('session', {}, { headers })).status;
  for (const host of ['localhost:1', '[::1]:80', 'cache.example', 'a.svc.example:80'])
    expect(await answer({ host }), host).toBe(200);
  for (const host of ['other.example', 'localhost.example', 'asvc.example', '127.0.0.1.example', ':80'])
    expect(await answer({ host }), host).toBe(403);
  expect(await answer({ origin: `http://127.0.0.1:${port}` })).toBe(200);
  for (const origin of ['null', 'http://other.example', 'http://127.0.0.1:1'])
    expect(await answer({ origin }), origin).toBe(403);
  expect(await answer({ 'content-type': 'text/plain' })).toBe(415);
  const crossSite = { headers: { 'sec-fetch-site': 'cross-site' } };
  expect([await status('/metrics', crossSite), await status('/', crossSite)]).toEqual([403, 200]);
});

test('a scrape may use any host name if it needs a password', async () => {
  const { server, post, status } = await startHttpServer({ user: ['prometheus on >pw +info'] });
  const headers = { host: 'kvasir.shop.svc:9121' };
  const scrape = (auth?: string) => status('/metrics', { headers, auth });
  expect([await scrape('prometheus:pw'), await scrape('prometheus:wrong')]).toEqual([200, 401]);
  // A user without a password accepts any.
  expect([await scrape(), await scrape('default:any'), await scrape(':any')]).toEqual([403, 403, 403]);
  await server.call('CONFIG', 'SET', 'requirepass', 'secret');
  expect([await scrape(), await scrape('default:secret')]).toEqual([401, 200]);
  expect((await post('session', {}, { headers, auth: 'default:secret' })).status).toBe(403);
});

test('bad requests get a clear error', async () => {
  const { post, status } = await startHttpServer();
  const agent = new PlainAgent({ keepAlive: true });
  onTestFinished(() => agent.destroy());
  expect((await post('keys', { pattern: 'x'.repeat(300_000) }, { agent })).status).toBe(413);
  expect(await status('/', { headers: { large: 'x'.repeat(17_000) } })).toBe(431);
  for (const body of [
    '{',
    'null',
    '{"db":-1}',
    '{"db":99}',
    '{"db":0,"pattern":7}',
    '{"db":0,"pattern":"€"}',
  ])
    expect((await post('keys', {}, { body, agent })).status, body).toBe(400);
  expect((await post('constructor')).status).toBe(404);
  expect([await status('/api/migrate'), await status('/metrics', { method: 'PUT' })]).toEqual([405, 405]);
});

test('requests and connections are limited, and abandoned ones are released', async () => {
  const { port, status } = await startHttpServer();
  const open = (count) =>
    Array.from({ length: count }, () =>
      connect(port, '127.0.0.1')
        .on('error', () => {})
        .resume(),
    );
  const unfinished = open(33);
  for (const socket of unfinished)
    socket.write(
      'POST /api/keys HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n',
    );
  expect(String(await Promise.any(unfinished.map((socket) => once(socket, 'data'))))).toMatch(
    /^HTTP\/1.1 503/,
  );
  expect(await status('/healthz')).toBe(200);
  const idle = open(256);
  await expect(status('/healthz')).rejects.toThrow(/ECONNRESET|socket hang up|EPIPE/);
  for (const socket of [...unfinished, ...idle]) socket.destroy();
  await expect.poll(() => status('/metrics')).toBe(200);
});

test('scrapes keep their connection at maxclients', async () => {
  const { server, status } = await startHttpServer({ maxclients: 1 });
  await server.call('PING');
  expect([await status('/metrics'), await status('/readyz')]).toEqual([503, 200]);
  await server.call('CONFIG', 'SET', 'maxclients', 2);
  expect([await status('/metrics'), await status('/metrics')]).toEqual([200, 200]);
});

test('TLS: client certificates, other nodes and a new certificate', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const identity = (name) => ({
    'tls-cert-file': certificates.path(`${name}.crt`),
    'tls-key-file': certificates.path(`${name}.key`),
  });
  const node = async () => ({
    ...identity('server'),
    'tls-ca-cert-file': certificates.ca,
    port: 0,
    'tls-port': await freePort(),
    'cluster-enabled': true,
    'tls-cluster': true,
    'cluster-port': await freePort(),
  });
  const { server, status, api } = await startHttpServer({ ...(await node()), 'http-tls': true });
  // The agent resumes the session of its first request.
  const anonymous = { ...certificates.client(null), agent: new Agent() };
  expect(await status('/healthz', anonymous)).toBe(200);
  expect(await status('/metrics', anonymous)).toBe(401);
  expect(await status('/metrics', certificates.client())).toBe(200);
  // Node may reset the connection instead of answering with 401.
  expect(await status('/metrics', certificates.client('stranger')).catch(() => 401)).toBe(401);

  const options = await node();
  const plain = await startHttpServer(options);
  expect(await plain.status('/metrics')).toBe(401);
  await server.call('CLUSTER', 'MEET', '127.0.0.1', options['tls-port'], options['cluster-port']);
  await expect
    .poll(() => api('cluster', {}, certificates.client()))
    .toMatchObject({ nodes: [{ problem: null }, { problem: null }] });

  certificates.issue('renewed', { names: 'DNS:renewed.example' });
  await server.call('CONFIG', 'SET', 'tls-auth-clients', 'no', ...Object.entries(identity('renewed')).flat());
  expect(await status('/metrics', { ...certificates.client(null), servername: 'renewed.example' })).toBe(200);
});
