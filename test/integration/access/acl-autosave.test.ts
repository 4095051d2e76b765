/** `acl-autosave`: what a restart finds after a change of users. */
import { lstatSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fromUtf8 } from '../../../src/base/bytes.js';
import { startKvasir } from '../../support/kvasir.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const USERS = 'user former on >pw ~* +@read\nuser shop on >leaked ~* +@read\n';
const STAMPED = readFileSync(new URL('../../fixtures/release-0.10.0/stamped.acl', import.meta.url), 'latin1');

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
  expect(text()).toMatch(/^role reader /m);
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

test('only the lines of changed users are replaced, whatever else was edited', async () => {
  const { server, aclfile, run, text } = await start(`# Staff\n${USERS}`);
  writeFileSync(
    aclfile,
    `\ufeff# Staff\r\n\r\n  user former on >pw +@read ~*\r\n user shop on allkeys >leaked +@read\r\nuser added on >pw`,
  );
  await run('ACL DELUSER former', 'ACL SETUSER shop resetpass', 'ACL SETUSER new');
  expect(text().split('\n')).toEqual([
    ...['# Staff', '', 'user shop on ~* resetchannels -@all +@read'],
    ...['user added on >pw', 'user new off resetchannels -@all', ''],
  ]);
  expect(server.log).not.toContain('A restart will undo');
});

test("a command applies to an edit of the user's own line that was not loaded, so both last", async () => {
  const { server, aclfile, run, text, loginsAfterCrash } = await start(USERS);
  writeFileSync(aclfile, 'user former on >edited\nuser shop on >leaked >edited ~* +@read +del\n');
  await run('ACL SETUSER shop <leaked >fresh', 'ACL DELUSER former');
  await run('ACL SETUSER shop -get');
  expect(text()).toMatch(/^user shop on .* \+@read \+del -get\n$/);
  expect(server.log).not.toContain('A restart will undo');
  const logins = await loginsAfterCrash('former edited', 'shop leaked', 'shop edited', 'shop fresh');
  expect(logins).toEqual(['shop edited', 'shop fresh']);
});

test('a command that does not change the live user still applies to an edit of its line', async () => {
  const { aclfile, run, loginsAfterCrash } = await start('user shop off >pw\n', 'requirepass own');
  writeFileSync(aclfile, 'user shop on >pw\nuser default on >own >edited +@all\n');
  await run('AUTH own', 'ACL SETUSER shop off', 'ACL SETUSER default resetpass >own');
  expect(await loginsAfterCrash('shop pw', 'edited', 'own')).toEqual(['own']);
});

test("a command's rules outlast a failed write, and then apply to an edit", async () => {
  const { aclfile, run, text, loginsAfterCrash } = await start(USERS);
  rmSync(aclfile);
  await run('ACL SETUSER shop resetpass >fresh');
  writeFileSync(aclfile, 'user shop on >leaked ~* +@read +del\n');
  await run('ACL SETUSER shop -get');
  expect(text()).toContain('+del -get');
  expect(await loginsAfterCrash('shop leaked', 'shop fresh')).toEqual(['shop fresh']);
});

test("CONFIG REWRITE puts the password into an edit of the default user's line", async () => {
  const line = 'user default on >old >second ~* &* +@all';
  const { aclfile, run, text, loginsAfterCrash } = await start(line, 'requirepass old');
  writeFileSync(aclfile, `${line} -keys`);
  await run('AUTH old', 'CONFIG SET requirepass new', 'CONFIG REWRITE');
  expect(text()).toContain('-keys');
  expect(await loginsAfterCrash('old', 'second', 'new')).toEqual(['new']);
});

test.each([
  ['on >old ~* &* +@all', 'off', 'on'],
  ['on >old ~* &* +@all -keys', 'off', 'on'],
  ['on >old ~* &* +@all -keys', '-@write', '+set'],
  ['on nopass ~* &* +@all', '>brief', '<brief'],
])('after CONFIG SET requirepass, `%s` is not stored with %s but without %s', async (rules, ...changes) => {
  const { run, loginsAfterCrash } = await start(`user default ${rules}\n`);
  await run('AUTH default old', 'CONFIG SET requirepass new', 'ACL SETUSER admin on >pw +@all');
  for (const rule of changes) await run('AUTH admin pw', `ACL SETUSER default ${rule}`);
  expect(await loginsAfterCrash('default old')).toEqual(['default old']);
  await run('AUTH default old', 'SET a 1');
});

test.each([
  ['removed', ''],
  ['invalid', 'user shop on +nothing\n'],
])('a line that an edit has %s stays so until ACL SAVE', async (_, edited) => {
  const { server, aclfile, run, text } = await start(USERS);
  writeFileSync(aclfile, edited);
  await run('ACL SETUSER shop +set');
  await server.logged(
    /A restart will undo the change of users.*For user shop, the file has an edit that was not loaded/,
  );
  expect(text()).toBe(edited);
  await run('ACL SAVE', 'ACL DELUSER shop former');
  expect(text()).toMatch(/^user default [^\n]*\n$/);
});

test('a deleted user loses a line that was never loaded, also if the user is created again', async () => {
  const { aclfile, run, loginsAfterCrash } = await start('');
  writeFileSync(aclfile, 'user a on >pw\nuser b on >pw\nuser c on >pw\n');
  await run('ACL SETUSER a on >pw +ping');
  await run('ACL SETUSER b', 'ACL SETUSER c', 'ACL DELUSER a b c', 'ACL SETUSER c on >fresh');
  expect(await loginsAfterCrash('a pw', 'b pw', 'c pw', 'c fresh')).toEqual(['c fresh']);
});

test('the file keeps a role that a line which was not loaded needs, and gets the other changes', async () => {
  const { server, aclfile, run, loginsAfterCrash } = await start(`role reader +get\n${USERS}`);
  writeFileSync(aclfile, `role reader +get\n${USERS}user added on >pw role=reader\n`);
  await run('ACL DELROLE reader');
  await server.logged(/A restart will undo the change of users.*For role reader, the file has an edit/);
  await run('ACL DELUSER former');
  expect(await loginsAfterCrash('added pw', 'former pw')).toEqual(['added pw']);
});

test('a role that an edit has removed returns with a user that holds it', async () => {
  const { aclfile, run, loginsAfterCrash } = await start('role reader +get\n');
  writeFileSync(aclfile, '');
  await run('ACL SETUSER added on >pw role=reader');
  expect(await loginsAfterCrash('added pw')).toEqual(['added pw']);
});

test('a file that cannot be written only warns, and a link stays a link', async () => {
  const { server, aclfile, run } = await start(USERS);
  rmSync(aclfile);
  await run('ACL DELUSER former');
  await server.logged(/A restart will undo the change of users.*No such file/);
  writeFileSync(`${aclfile}.target`, USERS);
  symlinkSync(`${aclfile}.target`, aclfile);
  await run('ACL SETUSER shop off');
  expect(readFileSync(aclfile, 'latin1')).not.toContain('former');
  expect(lstatSync(aclfile).isSymbolicLink()).toBe(true);
  expect(readFileSync(`${aclfile}.target`, 'latin1')).toMatch(/^user shop off /m);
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
  ['no line', ''],
  ['a line', 'user default on >old ~* &* +@all\n'],
])(
  'with %s for the default user, only CONFIG REWRITE and ACL SAVE store CONFIG SET requirepass',
  async (_, users) => {
    for (const [command, valid] of [
      ['PING', 'old'],
      ['CONFIG REWRITE', 'new'],
      ['ACL SAVE', 'new'],
    ] as const) {
      const { server, run, loginsAfterCrash } = await start(users, 'requirepass old');
      await run(
        'AUTH old',
        'CONFIG SET requirepass new',
        'ACL SETUSER shop',
        'ACL SETUSER default -keys',
        command,
      );
      await server.logged(/Run CONFIG REWRITE to keep the new password/);
      expect(await loginsAfterCrash('old', 'new')).toEqual([valid]);
    }
  },
);

test('CONFIG REWRITE mends a line that overrides requirepass', async () => {
  const { run, loginsAfterCrash } = await start('user default on >old ~* &* +@all\n', 'requirepass revoked');
  await run('AUTH old', 'CONFIG SET requirepass new', 'CONFIG REWRITE');
  expect(await loginsAfterCrash('revoked', 'old', 'new')).toEqual(['new']);
});

test('a line that only repeats requirepass gets a stamp at its end, and then follows an edit', async () => {
  const line = 'user default on >leaked ~* &* +@all (~other +get)';
  const { config, text, loginsAfterCrash } = await start(`${line}\n${USERS}`, 'requirepass leaked');
  expect(text().replace(/#(\w{64}) !\1/, 'STAMP')).toBe(`${line} STAMP\n${USERS}`);
  writeFileSync(config, readFileSync(config, 'latin1').replace('leaked', 'fresh'));
  expect(await loginsAfterCrash('leaked', 'fresh')).toEqual(['fresh']);
  expect(text()).toMatch(/^user default on #\w{64} ~/);
});

test.each([
  ['two passwords', 'user default on >old >new ~* &* +@all\n'],
  ['nopass', 'user default on nopass ~* &* +@all\n'],
])('a line with %s stays as it was written', async (_, line) => {
  const { run, text } = await start(line, 'requirepass old');
  await run('AUTH old', 'ACL SETUSER shop', 'ACL DELUSER shop');
  expect(text()).toBe(line);
});

test('ACL LOAD does not bring back a replaced password from a file that is not written', async () => {
  const { server, run } = await start(STAMPED, 'requirepass three\nacl-autosave no');
  await run('AUTH three', 'ACL LOAD');
  expect(await (await server.connect()).send('AUTH', 'one')).toMatchObject({
    message: expect.stringMatching(/^WRONGPASS/),
  });
});

test.each([
  ['one', ['one', 'two']],
  ['three', ['three']],
])('the stamp of release 0.10.0 is read with requirepass %s', async (password, valid) => {
  const { text, loginsAfterCrash } = await start(STAMPED, `requirepass ${password}`);
  expect(text()).toMatch(/^user default on #.* #(\w{64}) !\1$/m);
  expect(await loginsAfterCrash('one', 'two', 'three', 'shop secret')).toEqual([...valid, 'shop secret']);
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

test('without CONFIG REWRITE, a change of the password leaves both valid after a restart', async () => {
  const { run, loginsAfterCrash } = await start('', 'requirepass old');
  await run('AUTH old', 'ACL SETUSER default >new', 'CONFIG SET requirepass new');
  expect(await loginsAfterCrash('old', 'new')).toEqual(['old', 'new']);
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

test('a pipeline of changes is written in a few batches', async () => {
  const { server, run, text } = await start('');
  const written = () => Number(/^wchar: (\d+)/m.exec(readFileSync(`/proc/${server.pid}/io`, 'latin1'))![1]);
  const before = written();
  await run(...Array.from({ length: 1000 }, (_, i) => `ACL SETUSER user${i}`));
  expect(text().match(/^user /gm)).toHaveLength(1000);
  expect(written() - before).toBeLessThan(50 * text().length);
});

test.each(['ACL LOAD', 'CONFIG SET acl-autosave no'])(
  'a change is written before %s in its pipeline',
  async (command) => {
    const { run, loginsAfterCrash } = await start(USERS);
    await run('ACL DELUSER former', command);
    expect(await loginsAfterCrash('former pw', 'shop leaked')).toEqual(['shop leaked']);
  },
);

test('a change is written before its reply if a script keeps the server busy', async () => {
  const { server, text } = await start(USERS, 'busy-reply-threshold 1');
  const [admin, other] = [await server.connect(), await server.connect()];
  const replies = admin.pipeline([
    ['ACL', 'DELUSER', 'former'],
    ['EVAL', 'while true do end', 0],
  ]);
  await expect.poll(() => other.send('PING')).toMatchObject({ message: expect.stringMatching(/^BUSY/) });
  expect(text()).not.toContain('former');
  await other.send('SCRIPT', 'KILL');
  expect((await replies)[0]).toBe(1);
});

test('a client that deletes its own user gets the reply', async () => {
  const { run, text } = await start('user me on >pw +@all\n');
  await run('AUTH me pw', 'ACL DELUSER me');
  expect(text()).toBe('');
});

test.each([
  ['off nopass ~* &* +@all', '', 'on'],
  ['on nopass -@all +ping', '', '~* +@all'],
  ['off >leaked ~* &* +@all', 'requirepass leaked', 'on'],
])(
  'the login of `%s` gains no rights that were meant for CONFIG SET requirepass',
  async (rules, settings, granted) => {
    const { server, run, text, loginsAfterCrash } = await start(
      `user default ${rules}\nuser admin on >pw +@all\n`,
      settings,
    );
    const before = text();
    await run('AUTH admin pw', 'CONFIG SET requirepass secret', `ACL SETUSER default ${granted}`);
    await server.logged(/does not store this change of the default user/);
    expect(text()).toBe(before);
    await run('AUTH admin pw', 'CONFIG REWRITE');
    expect(await loginsAfterCrash('default leaked', 'default secret')).toEqual(['default secret']);
    await run('AUTH secret', 'SET a 1');
  },
);

test('the stamp keeps the last byte of a line, which may be that of a no-break space', async () => {
  const { loginsAfterCrash } = await start('user default on ~* &* +@all >voilà \r\n', 'requirepass voilà');
  const password = fromUtf8('voilà');
  expect(await loginsAfterCrash(password)).toEqual([password]);
});

test.each(['nopass', 'NOPASS'])('the stamp does not undo a %s before it', async (rule) => {
  const { aclfile, run, text, loginsAfterCrash } = await start('user default on >pw ~* &* +@all\n');
  await run('AUTH pw', 'ACL SAVE');
  writeFileSync(aclfile, text().replace(/#\w+/, rule));
  expect(await loginsAfterCrash('default any')).toEqual(['default any']);
});

test("a start that fails leaves the running server's file as it is", async () => {
  const { server, config, run, text } = await start('', 'requirepass old');
  await run('AUTH old', 'ACL SETUSER default >second');
  const before = text();
  const options = ['--port', `${server.port}`, '--bind', '127.0.0.1', '--dir', temporaryDirectory()];
  const second = new ToolProcess([...KVASIR, 'server', config, ...options, '--requirepass', 'other']);
  expect((await second.exited).stdout).toContain('Address already in use');
  expect(text()).toBe(before);
});
