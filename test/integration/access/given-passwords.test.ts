/** A password that was given applies, or the server does not start. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const OPEN_LINE = 'user default on nopass ~* &* +@all\n';

function fileWith(text: string | Buffer): string {
  const path = join(temporaryDirectory(), 'file');
  writeFileSync(path, text);
  return path;
}

test.each([
  ['the configuration', () => fileWith(`${OPEN_LINE}requirepass secret\n`)],
  ['the ACL file', () => fileWith(`aclfile ${fileWith(OPEN_LINE)}\nrequirepass secret\n`)],
])('nopass in %s beside requirepass stops the start', async (_, config) => {
  const server = await KvasirProcess.launch(temporaryDirectory(), [], { config: config() });
  expect(await server.exited).toBe(1);
  expect(server.log).toMatch(/has nopass, so requirepass would have no effect. Remove that line/);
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
  expect(loaded).toMatchObject({ message: expect.stringContaining('has nopass') });
  expect(await (await server.connect()).send('PING')).toMatchObject({
    message: expect.stringMatching(/^NOAUTH/),
  });
});

test('CONFIG REWRITE after ACL SETUSER default nopass leaves a file that starts', async () => {
  const config = fileWith('requirepass secret\n');
  const server = await startKvasir([], { config });
  onTestFinished(() => server.kill());
  await (await server.connect()).pipeline([
    ['AUTH', 'secret'],
    ['ACL', 'SETUSER', 'default', 'nopass'],
    ['CONFIG', 'REWRITE'],
  ]);
  expect(readFileSync(config, 'utf8')).not.toContain('requirepass');
  await server.restart();
  expect(await (await server.connect()).send('PING')).toBe('PONG');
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

test.each([
  [() => ({ KVASIR_PASSWORD_FILE: fileWith('\n') }), 'must have one line'],
  [() => ({ KVASIR_PASSWORD_FILE: fileWith('a\nb\n') }), 'must have one line'],
  [() => ({ KVASIR_PASSWORD_FILE: join(temporaryDirectory(), 'missing') }), 'No such file'],
  [() => ({ KVASIR_PASSWORD_FILE: fileWith('a'), KVASIR_PASSWORD: 'b' }), 'only one of'],
])('an unusable KVASIR_PASSWORD_FILE stops the container (%#)', async (env, message) => {
  expect(await (await container(env())).server.exited).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(message),
  });
});
