/** Revoked access stays revoked. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { httpClient } from '../../support/http.js';
import { freePort, startKvasir } from '../../support/kvasir.js';

async function start(...args: Parameters<typeof startKvasir>) {
  const server = await startKvasir(...args);
  onTestFinished(() => server.kill());
  return server;
}

const error = (code: string) => ({ message: expect.stringMatching(`^${code}`) });

test('an included file does not override the users that CONFIG REWRITE has saved', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-access-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [main, users] = [join(directory, 'main.conf'), join(directory, 'users.conf')];
  writeFileSync(users, 'user app on >secret +@all\n');
  writeFileSync(main, `user default on nopass ~* &* +@all\ninclude ${users}\n`);
  const server = await start([], { config: main });
  const admin = await server.connect();
  await admin.send('ACL', 'SETUSER', 'app', 'off');
  const rules = await admin.send('ACL', 'LIST');
  expect(await admin.send('CONFIG', 'REWRITE')).toBe('OK');
  await server.restart();
  const client = await server.connect();
  expect(await client.send('AUTH', 'app', 'secret')).toEqual(error('WRONGPASS'));
  expect(await client.send('ACL', 'LIST')).toEqual(rules);
});

test('setting requirepass to its present value ends nopass, but keeps other passwords', async () => {
  const server = await start();
  const admin = await server.connect();
  const setPassword = (password: string) => admin.send('CONFIG', 'SET', 'requirepass', password);
  const send = async (...args: string[]) => (await server.connect()).send(...args);
  await admin.send('ACL', 'SETUSER', 'default', '>first');
  await setPassword('');
  expect(await send('PING')).toEqual(error('NOAUTH'));

  await setPassword('secret');
  await admin.send('ACL', 'SETUSER', 'default', 'nopass');
  await setPassword('secret');
  expect(await send('PING')).toEqual(error('NOAUTH'));

  await admin.send('ACL', 'SETUSER', 'default', '>next');
  await setPassword('secret');
  expect(await send('AUTH', 'next')).toBe('OK');
  await server.logged(/other passwords stay valid/);
});

test('an HTTPS connection does not outlast the authority of its certificate', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const port = await freePort();
  const tls = certificates.serverOptions(await freePort());
  const admin = await (await start([...tls, '--http-port', `${port}`, '--http-tls', 'yes'])).connect();
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  const { get, status } = httpClient(port, { ...certificates.client(), agent });
  expect(await get('/metrics')).toMatchObject({ status: 200, headers: { connection: 'keep-alive' } });
  await admin.send('CONFIG', 'SET', 'tls-ca-cert-file', certificates.path('stranger.crt'));
  expect((await get('/metrics')).headers.connection).toBe('close');
  // Node may reset the connection instead of answering with 401.
  expect(await status('/metrics').catch(() => 401)).toBe(401);
});
