/** A password that was given applies, or the server does not start. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { RespClient } from '../../support/resp-client.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const OPEN_LINE = 'user default on nopass ~* &* +@all\n';

function fileWith(text: string | Buffer): string {
  const path = join(temporaryDirectory(), 'file');
  writeFileSync(path, text);
  return path;
}

test.each([
  ['nopass', OPEN_LINE, /has nopass, so requirepass would have no effect. Remove that line/],
  [
    'another password',
    'user default on >leaked ~* +@all\n',
    /requirepass would have no effect.* has other passwords/,
  ],
])('a default user with %s beside requirepass stops the start', async (_, line, message) => {
  for (const text of [line, `include ${fileWith(line)}\n`]) {
    const config = fileWith(`${text}requirepass secret\n`);
    const server = await KvasirProcess.launch(temporaryDirectory(), [], { config });
    expect(await server.exited).toBe(1);
    expect(server.log).toMatch(message);
  }
});

/** The passwords that log in as the default user. */
async function accepted(server: Pick<KvasirProcess, 'connect'>, ...passwords: string[]): Promise<string[]> {
  const replies = await (await server.connect()).pipeline(passwords.map((one) => ['AUTH', 'default', one]));
  return passwords.filter((_, i) => replies[i] === 'OK');
}

test.each([
  ['nopass in the ACL file', () => `aclfile ${fileWith(OPEN_LINE)}`, ['secret']],
  ['a line that has it too', () => 'user default on >secret >other ~* +@all', ['secret', 'other']],
  ['a default user that is off', () => 'user default off >other', []],
])('requirepass starts beside %s', async (_, line, passwords) => {
  const server = await startKvasir([], { config: fileWith(`${line()}\nrequirepass secret\n`) });
  onTestFinished(() => server.kill());
  expect(await accepted(server, 'secret', 'other')).toEqual(passwords);
});

test.each([
  ['the file', () => 'requirepass old\n'],
  ['an included file', () => `include ${fileWith('requirepass old\n')}\n`],
])('CONFIG REWRITE leaves out a requirepass of %s that ACL SETUSER has replaced', async (_, text) => {
  for (const [rule, passwords] of [
    ['>new', ['new']],
    ['nopass', ['old', 'new']],
  ] as const) {
    const server = await startKvasir([], { config: fileWith(text()) });
    onTestFinished(() => server.kill());
    const commands = [
      ['AUTH', 'old'],
      ['ACL', 'SETUSER', 'default', 'resetpass', rule],
      ['CONFIG', 'REWRITE'],
    ];
    expect(await (await server.connect()).pipeline(commands)).toEqual(['OK', 'OK', 'OK']);
    await server.restart();
    expect(await accepted(server, 'old', 'new')).toEqual(passwords);
  }
});

test('ACL LOAD does not undo requirepass', async () => {
  const aclfile = fileWith('');
  const server = await startKvasir(['--aclfile', aclfile, '--requirepass', 'secret']);
  onTestFinished(() => server.kill());
  writeFileSync(aclfile, OPEN_LINE);
  const [, loaded] = await (await server.connect()).pipeline([
    ['AUTH', 'secret'],
    ['ACL', 'LOAD'],
  ]);
  expect(loaded).toBe('OK');
  await server.logged(/requirepass replaces the nopass/);
  expect(await (await server.connect()).send('PING')).toMatchObject({
    message: expect.stringMatching(/^NOAUTH/),
  });
});

async function container(env: NodeJS.ProcessEnv, command = 'container') {
  const [port, dir] = [await freePort(), temporaryDirectory()];
  const options = ['--protected-mode', 'no', '--port', port, '--http-port', 0, '--dir', dir];
  return { port, server: new ToolProcess([...KVASIR, command, ...options], env) };
}

test.each([
  { REDIS_PASSWORD: 'secret' },
  { VALKEY_PASSWORD_FILE: '/run/secrets/password' },
  { REDIS_ARGS: '--save 60 1 --requirepass secret' },
  { REDIS_EXTRA_FLAGS: '--aclfile /etc/users.acl' },
])('the container does not ignore %j and stay open', async (env) => {
  const { code, stdout, stderr } = await (await container(env)).server.exited;
  expect([code, stderr]).toEqual([
    1,
    expect.stringContaining(`ignores ${Object.keys(env)}, so the server would have no password`),
  ]);
  expect(stdout + stderr).not.toContain('secret\n');
});

test('a server that is open to the network does not ignore KVASIR_PASSWORD', async () => {
  const { server } = await container({ KVASIR_PASSWORD: 'secret' }, 'server');
  expect(await server.exited).toMatchObject({ code: 1, stdout: expect.stringContaining('Set requirepass') });
});

test.each([
  ['a line end', 'pä ss\n'],
  ['a byte-order mark and CRLF', '\ufeffpä ss\r\n'],
  ['UTF-16', Buffer.from('\ufeffpä ss\r\n', 'utf16le')],
])('KVASIR_PASSWORD_FILE with %s gives the password to the container and the tools', async (_, text) => {
  const env = { KVASIR_PASSWORD_FILE: fileWith(text), REDIS_PASSWORD: 'ignored' };
  const { port, server } = await container(env);
  await server.printed('Ready to accept connections');
  const ping = async (given: NodeJS.ProcessEnv) => {
    const { stdout, stderr } = await new ToolProcess([...KVASIR, 'cli', '-p', port, 'ping'], given).exited;
    return stdout + stderr;
  };
  expect([await ping(env), await ping({ KVASIR_PASSWORD: 'pä ss' }), await ping({})]).toEqual([
    'PONG\n',
    'PONG\n',
    expect.stringContaining('NOAUTH'),
  ]);
});

test.each(['secret \n', '\tsecret', 'secret\u00a0\n'])(
  'the spaces of %j in a password file count, with a warning',
  async (text) => {
    const env = { KVASIR_PASSWORD_FILE: fileWith(text) };
    const { port, server } = await container(env);
    await server.printed('begins or ends with a space or tab');
    await server.printed('Ready to accept connections');
    expect(await new ToolProcess([...KVASIR, 'cli', '-p', port, 'ping'], env).exited).toMatchObject({
      stdout: 'PONG\n',
      stderr: expect.stringContaining('begins or ends with a space or tab'),
    });
  },
);

test.each(['secret\r', 'secret\n', ' secret'])('KVASIR_PASSWORD %j gets a warning', async (password) => {
  const { server } = await container({ KVASIR_PASSWORD: password });
  await server.printed('KVASIR_PASSWORD begins or ends with a space, tab or line break');
});

test('KVASIR_PASSWORD_FILE that is not UTF-8 gives its bytes', async () => {
  const secret = Buffer.from('pässwörd', 'latin1');
  const env = { KVASIR_PASSWORD_FILE: fileWith(Buffer.concat([secret, Buffer.from('\r\n')])) };
  const { port, server } = await container(env);
  await server.printed('Ready to accept connections');
  const client = await RespClient.connect({ port });
  onTestFinished(() => client.close());
  expect(await client.send('AUTH', Buffer.from('p\ufffdssw\ufffdrd'))).not.toBe('OK');
  expect(await client.send('AUTH', secret)).toBe('OK');
  expect((await new ToolProcess([...KVASIR, 'cli', '-p', port, 'ping'], env).exited).stdout).toBe('PONG\n');
});

test.each([
  [() => ({ KVASIR_PASSWORD: 'p\ufffd' }), 'is not UTF-8'],
  [() => ({ KVASIR_BUS_PASSWORD_FILE: fileWith('a copper kettle\n') }), 'has spaces'],
  [() => ({ KVASIR_PASSWORD_FILE: fileWith('\n') }), 'must have one line'],
  [() => ({ KVASIR_PASSWORD_FILE: fileWith('a\nb\n') }), 'must have one line'],
  [() => ({ KVASIR_PASSWORD_FILE: join(temporaryDirectory(), 'missing') }), 'No such file'],
  [() => ({ KVASIR_PASSWORD_FILE: fileWith('a'), KVASIR_PASSWORD: 'b' }), 'only one of'],
])('an unusable password stops the container (%#)', async (env, message) => {
  expect(await (await container(env())).server.exited).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(message),
  });
});
