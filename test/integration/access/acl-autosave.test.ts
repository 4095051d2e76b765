/** `acl-autosave`: what a restart finds after a change of users. */
import { lstatSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const USERS = 'user former on >pw ~* +@read\nuser shop on >leaked ~* +@read\n';

async function start(users: string, settings = '') {
  const directory = temporaryDirectory();
  const [aclfile, config] = [join(directory, 'users.acl'), join(directory, 'kvasir.conf')];
  writeFileSync(aclfile, users);
  writeFileSync(config, `aclfile ${aclfile}\n${settings}\n`);
  const server = await startKvasir([], { config });
  onTestFinished(() => server.kill());
  const send = async (...lines: string[]) =>
    (await server.connect()).pipeline(lines.map((line) => line.split(' ')));
  return {
    server,
    aclfile,
    config,
    text: () => readFileSync(aclfile, 'latin1'),
    async run(...lines: string[]) {
      for (const reply of await send(...lines)) expect(reply).not.toBeInstanceOf(Error);
    },
    async loginsAfterCrash(...logins: string[]) {
      await server.restart({ crash: true });
      const replies = await send(...logins.map((login) => `AUTH ${login}`));
      return logins.filter((_, i) => replies[i] === 'OK');
    },
  };
}

test('every change of users and roles is in the file before its reply', async () => {
  const { run, text, loginsAfterCrash } = await start(USERS);
  await run('ACL SETROLE reader ~* +get');
  expect(text()).toMatch(/^role reader /);
  await run('ACL DELROLE reader');
  expect(text()).not.toContain('role');
  await run('ACL DELUSER former', 'MULTI', 'ACL SETUSER shop resetpass >fresh', 'EXEC');
  expect(await loginsAfterCrash('former pw', 'shop leaked', 'shop fresh')).toEqual(['shop fresh']);
});

test('the file stays as it is while nothing changes, after ACL LOAD, and with acl-autosave no', async () => {
  const users = `user default on nopass ~* &* +@all\n\n${USERS}`;
  const { aclfile, run, text } = await start(USERS);
  await run('ACL DELUSER nobody', 'ACL SETUSER shop on');
  expect(text()).toBe(USERS);
  writeFileSync(aclfile, users);
  await run('ACL LOAD', 'CONFIG SET acl-autosave no', 'ACL DELUSER former');
  expect(text()).toBe(users);
});

test('an edit that was not loaded stays, until ACL SAVE', async () => {
  const { server, aclfile, run, text } = await start(USERS);
  const edited = `${USERS}user added on >pw\n`;
  writeFileSync(aclfile, edited);
  await run('ACL DELUSER former');
  await server.logged(/A restart will undo the change of users.*an edit that was not loaded/);
  expect([text(), await (await server.connect()).send('ACL', 'USERS')]).toEqual([
    edited,
    ['default', 'shop'],
  ]);
  await run('ACL SAVE', 'ACL DELUSER shop');
  expect(text()).toMatch(/^user default [^\n]*\n$/);
});

test('a file that cannot be written only warns, and a link stays a link', async () => {
  const { server, aclfile, run } = await start(USERS);
  rmSync(aclfile);
  await run('ACL DELUSER former');
  await server.logged(/A restart will undo the change of users.*No such file/);
  writeFileSync(`${aclfile}.target`, USERS);
  symlinkSync(`${aclfile}.target`, aclfile);
  await run('ACL SETUSER shop off');
  expect(lstatSync(aclfile).isSymbolicLink()).toBe(true);
  expect(readFileSync(`${aclfile}.target`, 'latin1')).toMatch(/^user shop off [^\n]*\n$/);
});

test('the file does not pin a password that an edit of requirepass replaces', async () => {
  const { config, run, loginsAfterCrash } = await start(USERS, 'requirepass first');
  await run(
    'AUTH first',
    'ACL SAVE',
    'ACL SETUSER default >second',
    'CONFIG SET requirepass second',
    'CONFIG REWRITE',
  );
  writeFileSync(config, readFileSync(config, 'latin1').replace('second', 'third'));
  expect(await loginsAfterCrash('first', 'second', 'third')).toEqual(['third']);
});

test.each([
  ['open the server', ''],
  ['bring back a revoked password', 'requirepass revoked'],
])('CONFIG SET requirepass without CONFIG REWRITE does not %s', async (_, settings) => {
  const { run, loginsAfterCrash } = await start('user default on >old ~* &* +@all\n', settings);
  await run('AUTH old', 'CONFIG SET requirepass new', 'ACL SETUSER shop');
  expect(await loginsAfterCrash('default revoked', 'default old', 'default new')).toEqual(['default new']);
});

test.each(['yes', 'no'])(
  'with acl-autosave %s, a password that follows ACL SAVE starts and applies',
  async (value) => {
    const { run, loginsAfterCrash } = await start('', `acl-autosave ${value}`);
    await run('ACL SAVE', 'CONFIG SET requirepass secret', 'CONFIG REWRITE');
    expect(await loginsAfterCrash('default any', 'default secret')).toEqual(['default secret']);
  },
);

test("the default user's line stays when requirepass leaves the configuration", async () => {
  const { config, run, loginsAfterCrash } = await start(
    'user default on >kept ~* &* +@all\n',
    'requirepass kept',
  );
  await run('AUTH kept', 'ACL SETUSER shop');
  writeFileSync(config, readFileSync(config, 'latin1').replace('requirepass kept', ''));
  expect(await loginsAfterCrash('default any', 'default kept')).toEqual(['default kept']);
});

test('a change of the password lasts without CONFIG REWRITE', async () => {
  const { run, loginsAfterCrash } = await start('', 'requirepass old');
  await run('AUTH old', 'ACL SETUSER default >new', 'CONFIG SET requirepass new');
  expect(await loginsAfterCrash('old', 'new')).toEqual(['new']);
});

test('a password that returns after CONFIG REWRITE has dropped requirepass is stored', async () => {
  const { run, loginsAfterCrash } = await start('', 'requirepass back');
  await run('AUTH back', 'ACL SETUSER default nopass', 'CONFIG REWRITE', 'ACL SETUSER default >back');
  expect(await loginsAfterCrash('default any', 'default back')).toEqual(['default back']);
});

test('an edit of requirepass ends a change of password that ACL SETUSER has begun', async () => {
  const { config, run, loginsAfterCrash } = await start('', 'requirepass old');
  await run('AUTH old', 'ACL SETUSER default >new');
  expect(await loginsAfterCrash('old', 'new')).toEqual(['old', 'new']);
  writeFileSync(config, readFileSync(config, 'latin1').replace('pass old', 'pass new'));
  expect(await loginsAfterCrash('old', 'new')).toEqual(['new']);
});

test('a requirepass that has replaced nopass can be edited, and the file loads', async () => {
  const { config, run, loginsAfterCrash } = await start(
    'user default on nopass ~* &* +@all\n',
    'requirepass first',
  );
  await run('AUTH first', 'ACL LOAD', 'ACL SETUSER shop');
  writeFileSync(config, readFileSync(config, 'latin1').replace('first', 'second'));
  expect(await loginsAfterCrash('first', 'second')).toEqual(['second']);
});

test('the password stays when a configuration without one replaces the rewritten file', async () => {
  const { server, config, run, loginsAfterCrash } = await start('user default on >old ~* &* +@all\n');
  const template = readFileSync(config);
  await run('AUTH old', 'ACL SETUSER default >new', 'CONFIG SET requirepass new', 'CONFIG REWRITE');
  writeFileSync(config, template);
  expect(await loginsAfterCrash('default old', 'default new')).toEqual(['default new']);
  await server.logged(/requirepass was removed, but the ACL file keeps the password/);
});

test('other clients are served within a pipeline of changes', async () => {
  const { server } = await start('');
  const [admin, other] = [await server.connect(), await server.connect()];
  const changes = Array.from({ length: 100 }, (_, i) => ['ACL', 'SETUSER', `user${i}`]);
  const replies = admin.pipeline(changes);
  let count = 1;
  while (count === 1) count = ((await other.send('ACL', 'USERS')) as string[]).length;
  expect(count).toBeLessThan(changes.length);
  expect(await replies).toEqual(changes.map(() => 'OK'));
});

test('a client that deletes its own user gets the reply', async () => {
  const { run, text } = await start('user me on >pw +@all\n');
  await run('AUTH me pw', 'ACL DELUSER me');
  expect(text()).toBe('');
});
