/** `kvasir cli` as a program, in pipes and on a pseudo-terminal. */

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { copyFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { Certificates } from '../../support/certificates.js';
import { freePort, type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { linked } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { WAIT_MS } from '../../support/timeouts.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const certificates = new Certificates();
const socket = certificates.path('socket');
const tlsPort = await freePort();
let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir([
    '--unixsocket',
    socket,
    '--repl-diskless-sync-delay',
    '0',
    ...certificates.serverOptions(tlsPort),
  ]);
  client = await server.connect();
  await client.send('ACL', 'SETUSER', 'ops', 'on', '>s3cret', '~*', '&*', '+@all');
});
afterAll(async () => {
  await server.stop();
  certificates.remove();
});

const commandLine = () => [...KVASIR, 'cli', '-p', server.port];
const quotedCommandLine = () =>
  commandLine()
    .map((word) => `'${word}'`)
    .join(' ');
const cli = (...args: (string | number)[]) => new ToolProcess([...commandLine(), ...args]);
const success = (stdout: string) => ({ code: 0, stdout, stderr: '' });
const failure = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });
const disconnectShells = () => client.send('CLIENT', 'KILL', 'SKIPME', 'yes');
const untilBlocked = () => expect.poll(() => client.send('INFO', 'clients')).toContain('blocked_clients:1');

test('binary values and arguments are unchanged', async () => {
  const value = randomBytes(1 << 20).toString('latin1');
  expect(await cli('-x', 'set', '-h').finish(value)).toEqual(success('OK\n'));
  expect(await cli('-D', '', '-r', 2, 'get', '-h').finish()).toEqual(success(value + value));
  const shell = new ToolProcess(['sh', '-c', `${quotedCommandLine()} echo "$(printf '\\377')é"`]);
  expect(await shell.finish()).toEqual(success('\xff\xc3\xa9\n'));
});

test('a failed login, SELECT or command under -e runs nothing further', async () => {
  expect(await cli('--user', 'ops', '-a', 'wrong', 'incr', 'never').finish()).toMatchObject(
    failure('WRONGPASS'),
  );
  expect(await cli('-n', 99, 'incr', 'never').finish()).toMatchObject(failure('out of range'));
  expect(await cli('-e').finish('nope\nincr never\n')).toMatchObject(failure('unknown command'));
  expect(await cli('--nope').finish('incr never')).toMatchObject(failure("Unknown option '--nope'"));
  expect(await cli().finish('incr "never\nping')).toMatchObject({ ...failure('Line 1'), stdout: 'PONG\n' });
  expect(await client.send('EXISTS', 'never')).toBe(0);
});

test("valkey-cli's spellings", async () => {
  const withEnvironment = new ToolProcess([...commandLine(), '-a', '', '--user', '', 'acl', 'whoami'], {
    KVASIR_PASSWORD: 'unused',
  });
  expect(await withEnvironment.finish()).toEqual(success('default\n'));
  const url = `redis://localhost:${server.port}/2?protocol=3`;
  expect((await cli('-u', url, '-4', '--verbose', 'client', 'info').finish()).stdout).toMatch(
    / db=2 .* resp=3/,
  );
  await client.send('MSET', 'quoted\0\xff', 1, 'quoted', 1);
  expect(await cli('--scan', '--quoted-pattern', '"quoted\\x00*"').finish()).toEqual(
    success('quoted\0\xff\n'),
  );
  await client.send('FUNCTION', 'LOAD', "#!lua name=saved\nserver.register_function('f', function() end)");
  const { stdout: rdb } = await cli('--functions-rdb', '-').finish();
  expect([rdb.includes('name=saved'), rdb.includes('quoted')]).toEqual([true, false]);
  await client.pipeline([
    ['FUNCTION', 'DELETE', 'saved'],
    ['DEL', 'quoted\0\xff', 'quoted'],
  ]);
  expect(await cli('--eval', 'script.lua', '--ldb').finish()).toMatchObject(
    failure('does not support --ldb'),
  );
});

test('Unix sockets, --askpass and TLS', async () => {
  expect(
    (await cli('-s', socket, '--user', 'ops', '--askpass').finish('s3cret\nclient info\n')).stdout,
  ).toMatch(/flags=U.*user=ops/);
  const tls = [
    '-p',
    tlsPort,
    '--tls',
    '--cert',
    certificates.path('client.crt'),
    '--key',
    certificates.path('client.key'),
  ];
  expect(await cli(...tls, '--cacert', certificates.ca, 'ping').finish()).toEqual(success('PONG\n'));
  expect(await cli(...tls, 'ping').finish()).toMatchObject(failure('CERT'));

  const authorities = temporaryDirectory();
  copyFileSync(certificates.ca, join(authorities, 'ca.crt'));
  const ping = (...args: string[]) => cli(...tls, '--cacertdir', authorities, ...args, 'ping').finish();
  expect(await ping()).toMatchObject(failure('openssl rehash'));
  execFileSync('openssl', ['rehash', authorities]);
  expect(await ping('--tls-ciphers', 'ECDHE+AESGCM')).toEqual(success('PONG\n'));
  for (const name of ['other.example', '192.0.2.1'])
    expect(await ping('--sni', name)).toMatchObject(failure('ALTNAME'));
  // The server does not offer this cipher suite.
  expect(await ping('--tls-ciphersuites', 'TLS_AES_128_CCM_8_SHA256')).toMatchObject(
    failure('could not connect'),
  );
});

test.each(['-2', '-3'])('%s: messages are printed until the connection is lost', async (protocol) => {
  const shell = cli(protocol, '--json');
  await shell.exchange('subscribe a b\npsubscribe c*\nunsubscribe\nssubscribe s\n', '["ssubscribe","s",1]\n');
  shell.child.stdin.end();
  await client.send('PUBLISH', 'cat', 'hi');
  await shell.printed('["pmessage","c*","cat","hi"]\n');
  await disconnectShells();
  expect(await shell.exited).toMatchObject(failure(`:${server.port}`));
  expect(shell.stdout.trim().split('\n')).toHaveLength(7);
});

test('the rest of a transaction does not run on a new connection', async () => {
  const shell = cli();
  await shell.exchange('multi\nincr tx\n', 'QUEUED');
  await disconnectShells();
  expect((await shell.finish('incr tx\nexec\n')).code).toBe(1);
  expect(await client.send('EXISTS', 'tx')).toBe(0);
});

test('--pipe, --scan and --eval', async () => {
  const keys = Array.from({ length: 5000 }, (_, i) => `bulk:${i}`);
  const piped = await cli('--pipe').finish(`${keys.map((key) => `set ${key} v\r\n`).join('')}nope`);
  expect(piped).toMatchObject({ code: 1, stdout: expect.stringContaining('errors: 1, replies: 5001') });
  expect(new Set((await cli('--scan', '--pattern', 'bulk:*').finish()).stdout.trim().split('\n'))).toEqual(
    new Set(keys),
  );
  const script = join(temporaryDirectory(), 'script.lua');
  writeFileSync(script, 'return {KEYS, ARGV}');
  expect(await cli('--json', '--eval', script, 'k', ',', 'a', 'b').finish()).toEqual(
    success('[["k"],["a","b"]]\n'),
  );
});

test('a backup from --rdb is restored under the sample configuration', async () => {
  const directory = temporaryDirectory();
  await client.send('HSETEX', 'saved', 'EX', '9999', 'FIELDS', '1', 'f', 'v');
  expect(await cli('--rdb', join(directory, 'appendonly.aof')).finish()).toEqual(success(''));
  const config = join(directory, 'kvasir.conf');
  writeFileSync(
    config,
    readFileSync(join(packageRoot, 'deploy/kvasir.conf'), 'utf8').replace('/var/lib/kvasir', directory),
  );
  const restored = await KvasirProcess.launch(directory, [], { config });
  onTestFinished(() => restored.kill());
  await restored.ready();
  expect(await cli('-p', restored.port).finish('hget saved f\nshutdown\n')).toEqual(success('v\n'));
});

test.each(['SIGINT', 'SIGTERM'] as const)('%s during --rdb leaves only the previous file', async (signal) => {
  await client.send('CONFIG', 'SET', 'repl-diskless-sync-delay', '1000');
  onTestFinished(async () => void (await client.send('CONFIG', 'SET', 'repl-diskless-sync-delay', '0')));
  const directory = temporaryDirectory();
  const file = join(directory, 'backup.rdb');
  writeFileSync(file, 'previous');
  const shell = cli('--rdb', file);
  await expect.poll(() => readdirSync(directory), { timeout: WAIT_MS }).toHaveLength(2);
  await shell.kill(signal);
  expect(shell.child.signalCode).toBe(signal);
  expect(readdirSync(directory)).toEqual(['backup.rdb']);
  expect(readFileSync(file, 'utf8')).toBe('previous');
});

test('kvasir functions takes the TLS and password options of the shell', async () => {
  await client.send('FUNCTION', 'LOAD', "#!lua name=secured\nserver.register_function('f', function() end)");
  const list = [...KVASIR, 'functions', 'list', '-p', tlsPort, '--cacert', certificates.ca];
  const identity = ['--cert', certificates.path('client.crt'), '--key', certificates.path('client.key')];
  const tool = new ToolProcess([...list, ...identity, '--tls', '--user', 'ops', '--askpass']);
  expect(await tool.finish('s3cret\n')).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('secured'),
  });
  expect(await new ToolProcess(list).finish()).toMatchObject(failure('need --tls'));
});

test('cluster options may come before --cluster', async () => {
  const shell = cli(
    '--verbose',
    '--cluster-replicas',
    'x',
    '--cluster',
    'create',
    `127.0.0.1:${server.port}`,
  );
  expect(await shell.finish()).toMatchObject(failure("argument 'x' is invalid"));
  expect(await cli('mget', '--cluster', 'create').finish()).toEqual(success('\n\n'));
});

test('on a terminal: hints, completion, Ctrl+C, reconnecting and history', async () => {
  const history = join(temporaryDirectory(), 'history');
  const env = { TERM: 'xterm', SHELL: '/bin/sh', KVASIR_HISTFILE: history };
  const shell = new ToolProcess(
    ['script', '-qec', `stty cols 120; exec ${quotedCommandLine()}`, '/dev/null'],
    env,
  );
  await shell.printed(`:${server.port}> `);
  await shell.exchange('sele', 'sele');
  await shell.exchange('\t', '<index>');
  await shell.exchange('3\rauth ops s3cret\r', '[3]> ');
  await shell.exchange('blpop q 0\r', '\n');
  await untilBlocked();
  await disconnectShells();
  await shell.printed('not connected> ');
  await shell.exchange('client info\r', 'db=3');
  await shell.printed('user=ops');
  await shell.exchange('blpop q 0\r', 'blpop q 0');
  await untilBlocked();
  await shell.exchange('\x03', '[3]> ');
  await shell.exchange('monitor\r', 'Reading messages');
  await client.send('ECHO', 'seen');
  await shell.printed('"ECHO" "seen"');
  await shell.exchange('\x03client info\r', 'flags=N');
  await shell.exchange('exit\r', 'exit');
  expect((await shell.exited).code).toBe(0);
  expect(readFileSync(history, 'utf8')).toBe(
    'select 3\nblpop q 0\nclient info\nblpop q 0\nmonitor\nclient info\nexit\n',
  );
  expect(statSync(history).mode & 0o777).toBe(0o600);
});

test("-c follows a replica to its primary, and help knows a group's commands", async () => {
  const replica = await startKvasir(['--replicaof', `127.0.0.1 ${server.port}`]);
  onTestFinished(() => replica.kill());
  await linked(await replica.connect());
  const input = 'SET followed yes\nhelp group\nhelp sentinel\n';
  const output = execFileSync(process.execPath, [KVASIR[1], 'cli', '-c', '-p', `${replica.port}`], { input });
  expect(String(output)).toMatch(/^OK\n.*GROUP FORGET.*SENTINEL CKQUORUM/s);
  expect(await client.send('GETDEL', 'followed')).toBe('yes');
  const scan = new ToolProcess([...KVASIR, 'cli', '-c', '-p', replica.port, '--scan']);
  expect(await scan.finish()).toMatchObject({ code: 0 });
});
