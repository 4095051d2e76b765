/** `rest-port`: tokens, ACLs, other origins, protected mode and TLS. */
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { restClient, startRestServer } from '../../support/rest.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const as = (token: string) => ({ headers: { authorization: token && `Bearer ${token}` } });
const error = (part: string) => ({ error: expect.stringContaining(part) });

test('a token is a password or names a user, and changes apply to the next request', async () => {
  const { server, send } = await startRestServer({ password: 'a:b', user: 'app:web on >p:w ~app:* +@all' });
  const whoAmI = async (token: string) => (await send('/acl/whoami', undefined, as(token)))[1];
  expect(
    await Promise.all([server.rest.token, 'a:b', 'app:web:p:w', 'p:w', 'app:web:a:b', ''].map(whoAmI)),
  ).toEqual([
    ...['default', 'default', 'app:web'].map((result) => ({ result })),
    ...['WRONGPASS', 'WRONGPASS', 'NOAUTH'].map(error),
  ]);
  expect(await send('/ping?_token=a%3Ab', undefined, as(''))).toEqual([200, { result: 'PONG' }]);
  for (const path of ['/get/other', '/subscribe/c'])
    expect(await send(path, undefined, as('app:web:p:w'))).toEqual([400, error('NOPERM')]);
  await server.call('CONFIG', 'SET', 'requirepass', 'new');
  await server.call('ACL', 'DELUSER', 'app:web');
  for (const token of ['a:b', 'app:web:p:w']) expect(await whoAmI(token)).toEqual(error('WRONGPASS'));
  expect(await whoAmI('new')).toEqual({ result: 'default' });
});

test('nothing runs behind a failed login or a refused MULTI', async () => {
  const { server, send } = await startRestServer({ user: ['a on >pw ~* +incr', 'b on >pw ~* +incr +multi'] });
  for (const token of ['a:wrong', 'deleted:pw']) {
    await send('/ping');
    expect(await send('/incr/n', undefined, as(token))).toEqual([401, error('WRONGPASS')]);
  }
  for (const token of ['a:pw', 'b:pw'])
    expect(await send('/multi-exec', [['INCR', 'n']], as(token))).toEqual([400, error('NOPERM')]);
  expect(await send('/dbsize')).toEqual([200, { result: 0 }]);
  expect(await server.call('DBSIZE')).toBe(0);
});

test("tokens reach no log, and ACL LOG has the caller's address", async () => {
  const logfile = join(temporaryDirectory(), 'log');
  const { server, send } = await startRestServer({
    password: 'hush',
    logfile,
    loglevel: 'debug',
    'slowlog-log-slower-than': 0,
  });
  await send('/ping?_token=hush', undefined, as(''));
  await send('/ping', undefined, { ...as('hush:hush'), localAddress: '127.0.0.2' });
  const logs = JSON.stringify([
    await server.call('ACL', 'LOG'),
    await server.call('SLOWLOG', 'GET', -1),
    readFileSync(logfile, 'utf8'),
  ]);
  expect(logs).toContain(' addr=127.0.0.2:');
  expect(logs).not.toContain('hush');
});

test('a page of another origin runs nothing, even without a password', async () => {
  const { server, send } = await startRestServer();
  for (const headers of [
    { origin: 'https://page.example' },
    { 'sec-fetch-site': 'cross-site' },
    { host: 'page.example' },
  ])
    expect((await send('/incr/n', undefined, { headers }))[0]).toBe(403);
  for (const path of ['/incr/n', '/incr/n?_token=x'])
    expect(await send(path, undefined, as(''))).toEqual([401, error('NOAUTH')]);
  expect(await server.call('DBSIZE')).toBe(0);
});

test('protected mode refuses what a local proxy passes on, also to the console', async () => {
  const port = await freePort();
  const { server } = await startRestServer({ 'http-port': port });
  const statuses = async (name: string) => [
    (
      await fetch(`${server.rest.url}/ping`, {
        headers: { [name]: 'a', authorization: `Bearer ${server.rest.token}` },
      })
    ).status,
    (await fetch(`http://127.0.0.1:${port}/metrics`, { headers: { [name]: 'a' } })).status,
  ];
  for (const name of ['forwarded', 'x-forwarded-for', 'x-real-ip'])
    expect(await statuses(name)).toEqual([403, 403]);
  await server.call('CONFIG', 'SET', 'protected-mode', 'no');
  expect(await statuses('forwarded')).toEqual([200, 200]);
});

test('without a password, only the token that an embedded server has made up is right', async () => {
  const { server, send } = await startRestServer({ user: ['open on nopass +@all', 'app on >pw +@all'] });
  const other = await startRestServer();
  for (const token of ['none', 'open:any', other.server.rest.token])
    expect(await send('/ping', undefined, as(token))).toEqual([401, error('needs a password')]);
  for (const token of [server.rest.token, 'app:pw'])
    expect(await send('/ping', undefined, as(token))).toEqual([200, { result: 'PONG' }]);
  await server.call('CONFIG', 'SET', 'protected-mode', 'no');
  expect(await send('/ping', undefined, as('any'))).toEqual([200, { result: 'PONG' }]);
});

test('a standalone server without a password starts, and refuses commands until it has one', async () => {
  const port = await freePort();
  const server = await startKvasir(['--rest-port', `${port}`]);
  onTestFinished(() => server.kill());
  const send = restClient({ url: `http://127.0.0.1:${port}`, token: 'secret' });
  expect(server.log).toContain('rest-port refuses commands');
  expect(await send('/')).toEqual([200, { result: 'OK' }]);
  for (const headers of [{}, { 'x-forwarded-for': '192.0.2.1' }])
    expect(await send('/ping', undefined, { headers })).toEqual([401, error('Set requirepass')]);
  await (await server.connect()).send('CONFIG', 'SET', 'requirepass', 'secret');
  expect(await send('/ping')).toEqual([200, { result: 'PONG' }]);
});

const host = Object.values(networkInterfaces())
  .flat()
  .find((one) => one?.family === 'IPv4' && !one.address.startsWith('127.'))?.address;

test.skipIf(host === undefined)('protected mode applies', async () => {
  const { server, send } = await startRestServer({ host });
  expect(await send('/ping', undefined, { host })).toEqual([403, error('DENIED')]);
  await server.call('CONFIG', 'SET', 'requirepass', 'pw');
  expect(await send('/ping', undefined, { host, ...as('pw') })).toEqual([200, { result: 'PONG' }]);
});

test('a server with only a TLS port serves HTTPS, and asks for certificates', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const { server, send } = await startRestServer({
    port: 0,
    'tls-port': await freePort(),
    'tls-cert-file': certificates.path('server.crt'),
    'tls-key-file': certificates.path('server.key'),
    'tls-ca-cert-file': certificates.ca,
  });
  expect(server.rest.url).toMatch(/^https:/);
  expect(await send('/ping', undefined, certificates.client())).toEqual([200, { result: 'PONG' }]);
  expect(await send('/ping', undefined, certificates.client(null))).toEqual([401, error('certificate')]);
});
