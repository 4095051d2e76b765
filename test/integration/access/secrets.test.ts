/** Passwords stay in force, and stay out of files and titles that others can read. */
import { spawn } from 'node:child_process';
import { chmodSync, chownSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePort, KVASIR_SERVER, startKvasir } from '../../support/kvasir.js';
import { RespClient } from '../../support/resp-client.js';

function file(text: string, mode = 0o600): string {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-secrets-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'file');
  writeFileSync(path, text);
  chmodSync(path, mode);
  return path;
}

async function start(...options: string[]) {
  const server = await startKvasir(options);
  onTestFinished(() => server.kill());
  return server;
}

test('requirepass holds with an ACL file that has no default user, and an override is logged', async () => {
  const users = file('user shop on >other ~* +@all\n');
  const server = await start('--requirepass', 'secret', '--aclfile', users);
  const anonymous = async () => (await server.connect()).send('GET', 'k');
  expect(await anonymous()).toEqual({ message: expect.stringMatching(/^NOAUTH/) });
  const admin = await server.connect();
  expect(
    await admin.pipeline([
      ['AUTH', 'secret'],
      ['ACL', 'LOAD'],
    ]),
  ).toEqual(['OK', 'OK']);
  expect(await anonymous()).toEqual({ message: expect.stringMatching(/^NOAUTH/) });
  expect(server.log).not.toContain('requirepass has no effect');

  writeFileSync(users, 'user default on >another ~* +@all\n');
  expect(await admin.send('ACL', 'LOAD')).toBe('OK');
  await server.logged(/requirepass has no effect/);
});

test('CONFIG REWRITE and ACL SAVE keep mode and owner, but hide secrets from others', async () => {
  const port = await freePort();
  const users = file('');
  const config = file(`port ${port}\nbind 127.0.0.1\nsave ""\naclfile ${users}\n`);
  const server = spawn(process.execPath, [KVASIR_SERVER, config], { cwd: tmpdir(), stdio: 'ignore' });
  onTestFinished(() => void server.kill('SIGKILL'));
  await expect.poll(async () => (await RespClient.connect({ port })).send('PING')).toBe('PONG');
  const client = await RespClient.connect({ port });
  const owner = process.getuid!() === 0 ? { uid: 1234, gid: 4321 } : statSync(config);
  const modesAfterSave = async (mode: number) => {
    for (const path of [config, users]) {
      chownSync(path, owner.uid, owner.gid);
      chmodSync(path, mode);
    }
    expect(
      await client.pipeline([
        ['CONFIG', 'REWRITE'],
        ['ACL', 'SAVE'],
      ]),
    ).toEqual(['OK', 'OK']);
    const stats = [config, users].map((path) => statSync(path));
    for (const one of stats) expect([one.uid, one.gid]).toEqual([owner.uid, owner.gid]);
    return stats.map((one) => one.mode & 0o777);
  };
  for (const mode of [0o600, 0o660, 0o644]) expect(await modesAfterSave(mode)).toEqual([mode, mode]);
  await client.send('CONFIG', 'SET', 'primaryauth', 'secret');
  expect(await modesAfterSave(0o644)).toEqual([0o640, 0o644]);
  await client.send('ACL', 'SETUSER', 'shop', '>secret');
  expect(await modesAfterSave(0o644)).toEqual([0o640, 0o640]);
});

test.each([
  [['--primaryauth', 'hunter2']],
  [['--masterauth hunter2']],
  [['--user', 'shop', 'on', '>hunter2']],
])('the title hides %j even with set-proc-title no', async (options) => {
  const server = await start('--set-proc-title', 'no', ...options);
  expect(readFileSync(`/proc/${server.pid}/cmdline`, 'latin1')).toMatch(/^kvasir-server\0+$/);
});

test('the title of a tool hides its password', async () => {
  const server = await start('--requirepass', 'hunter2');
  const program = join(import.meta.dirname, '../../../bin/kvasir');
  const args = ['cli', '-p', `${server.port}`, '-a', 'hunter2', 'BLPOP', 'list', '0'];
  const tool = spawn(process.execPath, [program, ...args], { stdio: 'ignore' });
  onTestFinished(() => void tool.kill('SIGKILL'));
  await expect.poll(() => readFileSync(`/proc/${tool.pid}/cmdline`, 'latin1')).toMatch(/^kvasir cli\0+$/);
});
