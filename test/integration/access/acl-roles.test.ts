/** ACL roles and ACL DIGEST. */
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'kvasir';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { checkConfigFile } from '../../../src/cli/import/config-check.js';
import { httpClient } from '../../support/http.js';
import { freePort, type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import type { RespClient } from '../../support/resp-client.js';

const error = (text: string) => ({ message: expect.stringContaining(text) });
const run = (client: RespClient, line: string) => client.send(...line.split(' '));
const DEFAULT = 'user default on nopass ~* &* +@all';

async function login(server: RunningKvasir, name: string): Promise<RespClient> {
  const client = await server.connect();
  expect(await client.send('AUTH', name, 'x')).toBe('OK');
  return client;
}

describe('a running server', () => {
  let server: RunningKvasir;
  let admin: RespClient;
  let httpPort: number;

  beforeAll(async () => {
    httpPort = await freePort();
    server = await startKvasir(['--http-port', `${httpPort}`]);
    admin = await server.connect();
  });
  afterAll(() => server.kill());

  /** Creates a role and a user of the same name, and logs in. */
  async function holder(name: string, rules: string): Promise<RespClient> {
    expect(await run(admin, `ACL SETROLE ${name} ${rules}`)).toBe('OK');
    expect(await run(admin, `ACL SETUSER ${name} on nopass role=${name}`)).toBe('OK');
    return login(server, name);
  }

  test('describes roles and their users', async () => {
    await holder('shown', '+get ~a:* db=1 (+set &c)');
    const selector = ['commands', '-@all +set', 'keys', '', 'channels', '&c', 'databases', 'alldbs'];
    expect(await run(admin, 'ACL GETROLE shown')).toEqual([
      ...['commands', '-@all +get', 'keys', '~a:*', 'channels', '', 'databases', 'db=1'],
      ...['selectors', [selector], 'users', ['shown']],
    ]);
    expect(((await run(admin, 'ACL GETUSER shown')) as unknown[]).slice(-2)).toEqual(['roles', ['shown']]);
    expect(await run(admin, 'ACL LIST')).toEqual([
      'role shown ~a:* resetchannels db=1 -@all +get (resetchannels &c -@all +set)',
      DEFAULT,
      'user shown on nopass resetchannels -@all role=shown',
    ]);
    expect(await run(admin, 'ACL ROLES')).toEqual(['shown']);
    expect(await run(admin, 'ACL GETROLE default')).toBeNull();
  });

  test('one selector must allow the whole request', async () => {
    await run(admin, 'ACL SETROLE second +mget ~b');
    const client = await holder('first', '+mget ~a');
    await run(admin, 'ACL SETUSER first role=first,second,first -mget +exists ~c');
    for (const line of ['MGET a', 'MGET b']) expect(await run(client, line)).toEqual([null]);
    for (const line of ['MGET a b', 'MGET c', 'EXISTS a'])
      expect(await run(client, line)).toEqual(error('NOPERM'));
    await run(admin, 'ACL SETUSER first role=second');
    expect(await run(client, 'MGET a')).toEqual(error('NOPERM'));
    await run(admin, 'ACL SETUSER first reset');
    expect(await run(client, 'MGET b')).toEqual(error('NOPERM'));
  });

  test('a refused command changes nothing', async () => {
    await holder('kept', '+get');
    await run(admin, 'ACL SETROLE unused');
    const before = await run(admin, 'ACL LIST');
    for (const rule of ['on', 'off', 'reset', 'nopass', 'resetpass', '>p', 'role=unused', 'resetroles'])
      expect(await run(admin, `ACL SETROLE kept +set ${rule}`)).toEqual(error(`'${rule}': Syntax error`));
    expect(await run(admin, 'ACL SETROLE new (+get')).toEqual(error('Unmatched parenthesis'));
    for (const name of ['', 'a b', 'a\nb', 'a\0', 'é', 'a,b', 'a"', "a'", 'a\\'])
      expect(await admin.send('ACL', 'SETROLE', name)).toEqual(error('Role names'));
    for (const rule of ['role=', 'role=unused,', 'role=,unused', '(role=unused)'])
      expect(await run(admin, `ACL SETUSER kept ${rule}`)).toEqual(error('Syntax error'));
    for (const rule of ['role=unused,none', 'role=UNUSED', 'role=unused\0', 'role=none resetroles'])
      expect(await run(admin, `ACL SETUSER kept ${rule}`)).toEqual(error('role does not exist'));
    expect(await run(admin, 'ACL DELROLE unused kept')).toEqual(
      error("'kept' is assigned to one or more users"),
    );
    expect(await run(admin, 'ACL LIST')).toEqual(before);
    await run(admin, 'ACL SETUSER kept resetroles');
    expect(await run(admin, 'ACL DELROLE unused kept kept none')).toBe(2);
  });

  test('a change reaches open connections, queued commands and scripts', async () => {
    const client = await holder('live', '+@all ~* &*');
    const script = ['EVAL', "return server.call('SET', 'k', 1)", '0'];
    expect(await client.send(...script)).toBe('OK');
    await client.pipeline([['MULTI'], ['SET', 'k', '2']]);
    await run(admin, 'ACL SETROLE live -set');
    expect(await client.send('EXEC')).toEqual([error('NOPERM')]);
    expect(await run(client, 'SET k 3')).toEqual(error('NOPERM'));
    expect(await client.send(...script)).toEqual(error("no permissions to run the 'set' command"));
    const own = await client.pipeline([
      ['MULTI'],
      ['ACL', 'SETROLE', 'live', '-del'],
      ['DEL', 'k'],
      ['EXEC'],
    ]);
    expect(own.at(-1)).toEqual(['OK', error('NOPERM')]);
    expect(await run(admin, 'GET k')).toBe('1');
  });

  test('a blocked client is not served a key that its role has lost', async () => {
    const client = await holder('worker', '+blpop ~jobs');
    const popped = run(client, 'BLPOP jobs 0');
    await expect.poll(() => run(admin, 'INFO clients')).toContain('blocked_clients:1');
    await run(admin, 'ACL SETROLE worker resetkeys');
    await run(admin, 'RPUSH jobs secret');
    expect(await popped).toEqual(error('NOPERM'));
    expect(await run(admin, 'LLEN jobs')).toBe(1);
  });

  test.each([
    ['SUBSCRIBE', 'ACL SETROLE news resetchannels'],
    ['PSUBSCRIBE', 'ACL SETROLE news resetchannels'],
    ['SSUBSCRIBE', 'ACL SETUSER news resetroles'],
  ])('%s ends with %s, unless the user has the channel itself', async (subscribe, change) => {
    const client = await holder('news', '+@pubsub resetchannels &n');
    await run(admin, 'ACL SETUSER editor on nopass +ping +@pubsub &n role=news');
    const editor = await login(server, 'editor');
    for (const each of [client, editor]) await each.send(subscribe, 'n');
    await run(admin, change);
    await client.closed();
    expect(await editor.send('PING')).toEqual(['pong', '']);
  });

  test.each([
    ['allchannels role=listener', 'ACL SETROLE listener resetchannels'],
    ['allchannels role=listener', 'ACL SETROLE listener -subscribe'],
    ['allchannels role=listener', 'ACL SETUSER feed resetroles'],
    ['role=listener,publisher', 'ACL SETUSER feed role=publisher'],
    ['+subscribe &feed', 'ACL SETUSER feed resetchannels role=publisher'],
  ])('a selector that cannot subscribe keeps no subscriber: %s, then %s', async (rules, change) => {
    await run(admin, 'ACL SETROLE listener +subscribe resetchannels &feed');
    await run(admin, 'ACL SETROLE publisher +publish &*');
    await run(admin, `ACL SETUSER feed reset on nopass ${rules}`);
    const client = await login(server, 'feed');
    await run(client, 'SUBSCRIBE feed');
    await run(admin, 'ACL SETROLE listener &other');
    expect(await run(admin, 'PUBSUB NUMSUB feed')).toEqual(['feed', 1]);
    await run(admin, change);
    expect(await run(admin, 'PUBLISH feed secret')).toBe(0);
    await client.closed();
    if (change.includes('publisher')) expect(await run(admin, 'ACL DRYRUN feed PUBLISH feed 1')).toBe('OK');
  });

  test('a change reaches the HTTP API', async () => {
    await holder('scraper', '+info');
    const { status } = httpClient(httpPort, { auth: 'scraper:x' });
    expect(await status('/metrics')).toBe(200);
    await run(admin, 'ACL SETROLE scraper -info');
    expect(await status('/metrics')).toBe(403);
  });

  test('ACL DIGEST covers each line of ACL LIST', async () => {
    const before = await run(admin, 'ACL DIGEST');
    await run(admin, 'ACL SETROLE digested +get');
    const hashes = ((await run(admin, 'ACL LIST')) as string[]).map((line) =>
      BigInt(`0x${createHash('sha256').update(line).digest('hex')}`),
    );
    const expected = hashes.reduce((a, b) => a ^ b).toString(16);
    expect(await run(admin, 'ACL DIGEST')).toBe(expected.padStart(64, '0'));
    await run(admin, 'ACL DELROLE digested');
    expect(await run(admin, 'ACL DIGEST')).toBe(before);
  });
});

describe('files', () => {
  function file(text: string): string {
    const directory = mkdtempSync(join(tmpdir(), 'kvasir-roles-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    writeFileSync(join(directory, 'file'), text);
    return join(directory, 'file');
  }

  async function start(...args: Parameters<typeof startKvasir>) {
    const server = await startKvasir(...args);
    onTestFinished(() => server.kill());
    return { server, admin: await server.connect() };
  }

  const AWKWARD = ['ACL', 'SETROLE', '(#r)', '~a"b', '%RW~*', '&\xff', '(+get "~x)")'];

  test('ACL SAVE and ACL LOAD', async () => {
    const path = file('user app on nopass role=r\nrole r +subscribe &n\n');
    const { server, admin } = await start(['--aclfile', path]);
    expect(await admin.send(...AWKWARD)).toBe('OK');
    await run(admin, 'ACL SETUSER other (+get) role=r,(#r)');
    const rules = await run(admin, 'ACL LIST');
    const client = await login(server, 'app');
    await run(client, 'SUBSCRIBE n');
    await run(admin, 'ACL SAVE');
    await run(admin, 'CONFIG SET acl-autosave no');
    await run(admin, 'ACL SETROLE unsaved');
    expect(await run(admin, 'ACL LOAD')).toBe('OK');
    expect(await run(admin, 'ACL LIST')).toEqual(rules);

    writeFileSync(path, 'role new\nuser app on nopass role=r\n');
    expect(await run(admin, 'ACL LOAD')).toEqual(error('role does not exist'));
    expect(await run(admin, 'ACL LIST')).toEqual(rules);
    // The channel moves from one role to another.
    writeFileSync(path, 'role new +subscribe &n\nuser app on nopass role=new\n');
    await run(admin, 'ACL LOAD');
    expect(await run(admin, 'PUBLISH n 1')).toBe(1);
    writeFileSync(path, 'role new\nuser app on nopass role=new\n');
    await run(admin, 'ACL LOAD');
    await client.closed();

    for (const line of ['ACL SETUSER app resetroles', 'ACL DELROLE new', 'ACL SAVE']) await run(admin, line);
    expect(readFileSync(path, 'latin1')).toBe(`user app on nopass resetchannels -@all\n${DEFAULT}\n`);
  });

  test('CONFIG REWRITE overrides an included file and drops deleted roles', async () => {
    const included = file('user app on nopass role=old\nrole r +@all ~*\n');
    const config = file(`role old +get\ninclude ${included}\n`);
    const { server, admin } = await start([], { config });
    expect(await admin.send(...AWKWARD)).toBe('OK');
    for (const line of ['ACL SETROLE r -del', 'ACL SETUSER app role=r,(#r)', 'ACL DELROLE old'])
      await run(admin, line);
    const rules = await run(admin, 'ACL LIST');
    expect(await run(admin, 'CONFIG REWRITE')).toBe('OK');
    await server.restart();
    expect(await run(await server.connect(), 'ACL LIST')).toEqual(rules);
    expect(await run(await login(server, 'app'), 'DEL k')).toEqual(error('NOPERM'));
  });

  test('the configuration check of kvasir import agrees with the server', () => {
    const check = (text: string) => checkConfigFile(file(text));
    const users = file('user app role=r\n');
    expect(check(`include ${users}\n`)).toEqual([expect.stringContaining(`change the user in ${users}.`)]);
    expect(check(`include ${users}\nuser app on\n`)).toEqual([]);
    expect(check(`include ${users}\ninclude ${file('role r\n')}\nrole r +get\n`)).toEqual([]);
    expect(check('role r\nrole r\n')).toEqual([expect.stringContaining('Duplicate role')]);
    for (const line of ['role r', 'user app'])
      expect(check(`${line}\naclfile ${file('')}\n`)).toEqual([expect.stringContaining('ACL file')]);
  });

  test.each([
    [{ user: 'app role=none' }, "has the role 'none', but that role does not exist"],
    [{ role: ['r +get', 'r +set'] }, 'Duplicate role'],
    [{ role: 'r >secret' }, "Error in role declaration '(redacted)'"],
    [{ role: 'r +get', aclfile: 'users.acl' }, "cannot be combined with 'aclfile'"],
  ])('a server does not start with %j', async (options, message) => {
    await expect(async () => createServer({ loglevel: 'nothing', ...options }).listen()).rejects.toThrow(
      message,
    );
  });
});
