// ACL users over sockets: authentication, denials, rule changes that affect connected clients, and persistence of users.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type RunningKvasir, runKvasir, startKvasir } from '../../support/kvasir.js';
import { type RespClient, RespError, type RespValue } from '../../support/resp-client.js';

let server: RunningKvasir;
let admin: RespClient;

beforeAll(async () => {
  server = await startKvasir();
  admin = await server.connect();
});

afterAll(async () => {
  admin.close();
  await server.stop();
});

const text = (reply: RespValue) => (reply instanceof RespError ? reply.message : reply);

/** Resets the user to these rules and returns a client authenticated as that user. */
async function login(name: string, ...rules: string[]): Promise<RespClient> {
  expect(await admin.send('ACL', 'SETUSER', name, 'reset', 'on', '>secret', ...rules)).toBe('OK');
  const client = await server.connect();
  expect(await client.send('AUTH', name, 'secret')).toBe('OK');
  return client;
}

async function infoField(name: string): Promise<number> {
  const info = String(await admin.send('INFO', 'everything'));
  return Number(new RegExp(`^${name}:(?:count=)?(\\d+)`, 'm').exec(info)?.[1] ?? 0);
}

test('a denial is reported, counted and logged', async () => {
  const client = await login('limited', '+get', '+select', '+publish', '~a*', '&news', 'db=0,1');
  await admin.send('ACL', 'LOG', 'RESET');
  const before = await infoField('acl_access_denied_key');
  const refusals: [string[], string, string, string][] = [
    [['SET', 'a', '1'], "User limited has no permissions to run the 'set' command", 'command', 'set'],
    [['GET', 'b'], 'No permissions to access a key', 'key', 'b'],
    [['PUBLISH', 'old', 'x'], 'No permissions to access a channel', 'channel', 'old'],
    [['SELECT', '2'], 'No permissions to access database', 'database', '2'],
  ];
  for (const [command, reason, kind, object] of refusals) {
    expect(text(await client.send(...command))).toBe(`NOPERM ${reason}`);
    const [entry] = (await admin.send('ACL', 'LOG', '1')) as RespValue[][];
    expect(entry!.slice(0, 10)).toEqual([
      'count',
      1,
      'reason',
      kind,
      'context',
      'toplevel',
      'object',
      object,
      'username',
      'limited',
    ]);
    expect(entry![13]).toMatch(/ cmd=\w+ user=limited /);
  }
  expect(
    await client.pipeline([
      ['GET', 'a'],
      ['PUBLISH', 'news', 'x'],
      ['SELECT', '1'],
    ]),
  ).toEqual([null, 0, 'OK']);
  expect(await infoField('acl_access_denied_key')).toBe(before + 1);
  expect(await infoField('errorstat_NOPERM')).toBeGreaterThanOrEqual(4);
  client.close();
});

test('a queued command is checked against the database selected in the transaction, and again at EXEC', async () => {
  const client = await login('queuer', '+@all', '~*', 'db=0,1');
  await client.pipeline([['MULTI'], ['SELECT', '1'], ['SET', 'k', '1']]);
  expect(text(await client.send('SELECT', '2'))).toBe('NOPERM No permissions to access database');
  expect(text(await client.send('EXEC'))).toMatch(/^EXECABORT /);

  await client.pipeline([['MULTI'], ['SELECT', '1'], ['SET', 'k', '1'], ['PING']]);
  await admin.send('ACL', 'SETUSER', 'queuer', 'db=0');
  expect(((await client.send('EXEC')) as RespValue[]).map(text)).toEqual([
    expect.stringMatching(/^NOPERM ACLs rules changed .* reason: no permission$/),
    'OK',
    'PONG',
  ]);
  const [entry] = (await admin.send('ACL', 'LOG', '1')) as RespValue[][];
  expect(entry!.slice(2, 8)).toEqual(['reason', 'database', 'context', 'multi', 'object', '1']);
  client.close();
});

test('wrong passwords, disabled users, and the default user', async () => {
  const client = await login('guest', '+@all');
  const wrong = 'WRONGPASS invalid username-password pair or user is disabled.';
  expect(text(await client.send('AUTH', 'guest', 'wrong'))).toBe(wrong);
  expect(await client.send('ACL', 'WHOAMI')).toBe('guest');
  await admin.send('ACL', 'SETUSER', 'guest', 'off');
  // Authenticated clients stay authenticated.
  expect(await client.send('PING')).toBe('PONG');
  expect(text(await client.send('HELLO', '3', 'AUTH', 'guest', 'secret'))).toBe(wrong);
  const [entry] = (await admin.send('ACL', 'LOG', '1')) as RespValue[][];
  expect(entry!.slice(2, 10)).toEqual([
    'reason',
    'auth',
    'context',
    'toplevel',
    'object',
    'HELLO',
    'username',
    'guest',
  ]);

  await admin.send('CONFIG', 'SET', 'requirepass', 'open sesame');
  expect(text(await client.send('RESET'))).toBe('RESET');
  expect(text(await client.send('PING'))).toBe('NOAUTH Authentication required.');
  expect(await client.send('AUTH', 'open sesame')).toBe('OK');
  await admin.send('ACL', 'SETUSER', 'default', 'nopass');
  expect(await client.send('RESET')).toBe('RESET');
  expect(await client.send('PING')).toBe('PONG');
  await admin.send('CONFIG', 'SET', 'requirepass', '');
  client.close();
});

test('deleting a user closes its clients, and the caller gets its reply first', async () => {
  const other = await login('gone', '+@all');
  const self = await server.connect();
  await self.send('AUTH', 'gone', 'secret');
  expect(await self.send('ACL', 'DELUSER', 'gone', 'nobody')).toBe(1);
  await Promise.all([self.closed(), other.closed()]);
});

test('only subscribers that lose access to their channels are closed', async () => {
  const rules = ['+@all', '&a*', '&b'];
  const [channel, pattern, shard, idle] = await Promise.all([
    login('listener', ...rules),
    login('listener', ...rules),
    login('listener', ...rules),
    login('listener', ...rules),
  ]);
  await channel!.send('SUBSCRIBE', 'b');
  await pattern!.send('PSUBSCRIBE', 'a*');
  await shard!.send('SSUBSCRIBE', 'a1');
  await admin.send('ACL', 'SETUSER', 'listener', '&c');
  await admin.send('ACL', 'SETUSER', 'listener', 'resetchannels', '&a*');
  await channel!.closed();
  expect(await admin.send('PUBSUB', 'NUMPAT')).toBe(1);
  await admin.send('ACL', 'SETUSER', 'listener', 'resetchannels', '&a1');
  await pattern!.closed();
  expect(await admin.send('PUBSUB', 'SHARDNUMSUB', 'a1')).toEqual(['a1', 1]);
  expect(await idle!.send('PING')).toBe('PONG');
  shard!.close();
  idle!.close();
});

test("a blocked client's permissions are checked again when it is served", async () => {
  const client = await login('waiter', '+@all', '~*');
  const popped = client.send('BLPOP', 'list', '0');
  await expect.poll(() => infoField('blocked_clients')).toBe(1);
  await admin.send('ACL', 'SETUSER', 'waiter', 'resetkeys');
  await admin.send('RPUSH', 'list', 'x');
  expect(text(await popped)).toBe('NOPERM No permissions to access a key');
  expect(await admin.send('LLEN', 'list')).toBe(1);
  client.close();
});

/** A folder for one test. */
async function inFolder(work: (path: (name: string) => string) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-acl-'));
  try {
    await work((name) => join(directory, name));
  } finally {
    rmSync(directory, { recursive: true });
  }
}

const DEFAULT = 'user default on nopass ~* &* +@all';

test('users of the configuration survive CONFIG REWRITE and a restart', () =>
  inFolder(async (path) => {
    const config = path('kvasir.conf');
    writeFileSync(config, 'user alice on nopass +get ~a\nuser default on nopass ~* &* +@all -flushall\n');
    const configured = await startKvasir([], { config });
    const client = await configured.connect();
    expect(text(await client.send('FLUSHALL'))).toMatch(/^NOPERM /);
    await client.send('ACL', 'SETUSER', 'bob', 'on', 'db=1');
    await client.send('ACL', 'DELUSER', 'alice');
    expect(await client.send('CONFIG', 'REWRITE')).toBe('OK');
    const users = await client.send('ACL', 'LIST');
    expect(users).toEqual(['user bob on resetchannels db=1 -@all', `${DEFAULT} -flushall`]);
    client.close();
    await configured.restart();
    const after = await configured.connect();
    expect(await after.send('ACL', 'LIST')).toEqual(users);
    after.close();
    await configured.stop();
  }));

test('an ACL file is loaded, saved, and loaded again as a whole or not at all', () =>
  inFolder(async (path) => {
    const file = path('users.acl');
    writeFileSync(file, 'user alice on nopass +@all ~a &a\nuser bob on nopass +@all\n');
    const filed = await startKvasir(['--aclfile', file]);
    const client = await filed.connect();
    expect(await client.send('ACL', 'USERS')).toEqual(['alice', 'bob', 'default']);
    await client.send('ACL', 'SETUSER', 'carol', 'on', '>x');
    expect(await client.send('ACL', 'SAVE')).toBe('OK');
    const saved = readFileSync(file, 'latin1');
    expect(saved).toBe(`${((await client.send('ACL', 'LIST')) as string[]).join('\n')}\n`);

    writeFileSync(file, `${saved}user dave nonsense\n`);
    expect(text(await client.send('ACL', 'LOAD'))).toMatch(/^ERR .*users\.acl:5: Syntax error\. WARNING: /);
    expect(await client.send('ACL', 'USERS')).toEqual(['alice', 'bob', 'carol', 'default']);

    const [alice, bob] = await Promise.all([filed.connect(), filed.connect()]);
    await alice.send('AUTH', 'alice', '');
    await bob.send('AUTH', 'bob', '');
    writeFileSync(file, saved.replace(/^user bob .*\n/m, ''));
    expect(await client.send('ACL', 'LOAD')).toBe('OK');
    await bob.closed();
    expect(await alice.send('ACL', 'WHOAMI')).toBe('alice');
    for (const open of [client, alice]) open.close();
    await filed.stop();
  }));

test('a server does not start with invalid users', () =>
  inFolder(async (path) => {
    writeFileSync(path('bad.acl'), 'user alice nonsense\n');
    const start = (...args: string[]) => runKvasir(['--port', '0', ...args]);
    const file = await start('--aclfile', path('bad.acl'));
    expect([file.code, file.stdout]).toEqual([1, expect.stringContaining('bad.acl:1: Syntax error.')]);
    const both = await start('--aclfile', path('bad.acl'), '--user', 'alice', 'on');
    expect([both.code, both.stdout]).toEqual([1, expect.stringContaining('but not both.')]);
    const line = await start('--user', 'alice', 'nonsense');
    expect([line.code, line.stderr]).toEqual([
      1,
      expect.stringContaining("Error in user declaration 'nonsense': Syntax error"),
    ]);
  }));

test('ACL rules do not apply to commands from a primary or the AOF', async () => {
  const replica = await startKvasir([
    '--appendonly',
    'yes',
    '--user',
    'default',
    'on',
    'nopass',
    '+@all',
    '-set',
    '~*',
  ]);
  const reader = await replica.connect();
  await reader.send('REPLICAOF', '127.0.0.1', `${server.port}`);
  await admin.send('SET', 'brought', 'by the primary');
  await expect.poll(() => reader.send('GET', 'brought')).toBe('by the primary');
  expect(await reader.send('CLIENT', 'LIST', 'TYPE', 'PRIMARY')).toMatch(/ user=\(superuser\) /);
  await reader.send('REPLICAOF', 'NO', 'ONE');
  reader.close();
  await replica.restart();
  const again = await replica.connect();
  expect(text(await again.send('SET', 'a', '1'))).toMatch(/^NOPERM /);
  expect(await again.send('GET', 'brought')).toBe('by the primary');
  again.close();
  await replica.stop();
});
