/** The append-only file over real sockets and real files. */
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { commandText as command, type RespClient, RespError } from '../../support/resp-client.js';

const directories: string[] = [];
const processes: KvasirProcess[] = [];
afterEach(async () => {
  for (const process of processes.splice(0)) await process.kill();
  for (const directory of directories.splice(0)) rmSync(directory, { recursive: true, force: true });
});

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-aof-'));
  directories.push(directory);
  return directory;
}

async function start(directory: string, ...options: string[]): Promise<KvasirProcess> {
  const server = await KvasirProcess.start(directory, ['--appendonly', 'yes', ...options]);
  processes.push(server);
  return server;
}

/** Starts a server that must fail, and returns its exit code and log. */
async function refuses(
  directory: string,
  ...options: string[]
): Promise<{ code: number | null; log: string }> {
  const server = await KvasirProcess.launch(directory, ['--appendonly', 'yes', ...options]);
  processes.push(server);
  return { code: await server.exited, log: server.log };
}

/** The contents of the incremental file with the highest number. */
function increment(directory: string): string {
  const inside = join(directory, 'appendonlydir');
  const names = readdirSync(inside).filter((name) => name.endsWith('.incr.aof'));
  names.sort((a, b) => Number(a.split('.')[2]) - Number(b.split('.')[2]));
  return readFileSync(join(inside, names.at(-1)!), 'latin1');
}

/** Creates a directory whose incremental AOF files have these contents. */
function written(...increments: string[]): string {
  const directory = newDirectory();
  const inside = join(directory, 'appendonlydir');
  mkdirSync(inside);
  const lines = increments.map((_, i) => `file appendonly.aof.${i + 1}.incr.aof seq ${i + 1} type i\n`);
  writeFileSync(join(inside, 'appendonly.aof.manifest'), lines.join(''));
  for (const [i, text] of increments.entries())
    writeFileSync(join(inside, `appendonly.aof.${i + 1}.incr.aof`), text, 'latin1');
  return directory;
}

async function field(client: RespClient, name: string): Promise<string> {
  const info = String(await client.send('INFO', 'persistence'));
  return new RegExp(`^${name}:(.*?)\r?$`, 'm').exec(info)?.[1] ?? '';
}

describe('a first AOF beside an RDB file', () => {
  async function saved(): Promise<string> {
    const directory = newDirectory();
    const saver = await start(directory, '--appendonly', 'no');
    await (await saver.connect()).pipeline([['SET', 'k', '1'], ['SAVE']]);
    await saver.kill();
    return directory;
  }

  async function incrementAndCrash(directory: string, ...options: string[]) {
    const server = await start(directory, ...options);
    const reply = await (await server.connect()).send('INCR', 'k');
    await server.kill();
    return reply;
  }

  test.each(['yes', 'no'])('has its data, and then replaces it (RDB base: %s)', async (preamble) => {
    const directory = await saved();
    expect(await incrementAndCrash(directory, '--aof-use-rdb-preamble', preamble)).toBe(2);
    expect(await incrementAndCrash(directory)).toBe(3);
  });

  test('is written once from an RDB file, while the server answers and can be stopped', async () => {
    const directory = newDirectory();
    const first = await start(directory, '--appendonly', 'no');
    await (await first.connect()).pipeline([
      ...Array.from({ length: 1000 }, (_, i) => ['SET', i, i]),
      ['SAVE'],
    ]);
    await first.kill();

    const slow = await KvasirProcess.launch(directory, [
      '--appendonly',
      'yes',
      '--rdb-key-save-delay',
      '100000',
    ]);
    processes.push(slow);
    await slow.logged(/DB loaded from disk/);
    const early = await slow.connect();
    expect(await early.send('PING')).toMatchObject({ message: expect.stringMatching(/^LOADING/) });
    await early.send('SHUTDOWN').catch(() => {});
    expect(await slow.exited).toBe(0);

    const client = await (await start(directory, '--auto-aof-rewrite-min-size', '1')).connect();
    expect(await client.send('DBSIZE')).toBe(1000);
    const { size } = statSync(join(directory, 'appendonlydir/appendonly.aof.1.base.rdb'));
    expect(await client.send('INFO', 'persistence')).toMatch(
      new RegExp(`aof_rewrites:0\\s.*aof_base_size:${size}\\s`, 's'),
    );
  });

  test('that is empty does not hide a later RDB file', async () => {
    const directory = await saved();
    const path = join(directory, 'dump.rdb');
    const rdb = readFileSync(path);
    rmSync(path);
    await (await start(directory)).kill();
    writeFileSync(path, rdb);
    expect(await incrementAndCrash(directory)).toBe(2);
  });

  test('survives a crash before each of its files', async () => {
    const directory = await saved();
    const files = ['1.base.rdb', '1.incr.aof', 'manifest'];
    await incrementAndCrash(directory);
    for (let written = 0; written < files.length; written++) {
      writeFileSync(join(directory, 'appendonlydir/appendonly.aof.1.incr.aof'), '');
      for (const file of files.slice(written))
        rmSync(join(directory, `appendonlydir/appendonly.aof.${file}`));
      expect(await incrementAndCrash(directory)).toBe(2);
    }
  });

  test('is not created if that file is damaged', async () => {
    const directory = await saved();
    const path = join(directory, 'dump.rdb');
    const damaged = readFileSync(path).subarray(0, -12);
    writeFileSync(path, damaged);
    expect((await refuses(directory)).code).toBe(1);
    expect(readFileSync(path)).toEqual(damaged);
    expect(readdirSync(join(directory, 'appendonlydir'))).toEqual([]);
  });
});

// The checks that Valkey's integration/aof-multi-part makes on the files left by a killed child (test/valkey-suite.skip).
test('file sequence numbers across rewrites', async () => {
  const directory = newDirectory();
  const server = await start(directory, '--enable-debug-command', 'yes');
  const client = await server.connect();
  const inside = join(directory, 'appendonlydir');
  /** Waits until the manifest lists these files: [base or incr, number, type]. */
  const manifest = async (...files: [string, number, string][]) => {
    const lines = files.map(
      ([kind, n, type]) =>
        `file appendonly.aof.${n}.${kind}.${kind === 'base' ? 'rdb' : 'aof'} seq ${n} type ${type}`,
    );
    const read = () =>
      readFileSync(join(inside, 'appendonly.aof.manifest'), 'latin1')
        .trim()
        .replaceAll(/ start.*$/gm, '');
    await expect.poll(read).toBe(lines.join('\n'));
    const there = files.map(([kind, n]) => `appendonly.aof.${n}.${kind}.${kind === 'base' ? 'rdb' : 'aof'}`);
    await expect
      .poll(() => readdirSync(inside).sort())
      .toEqual([...there, 'appendonly.aof.manifest', 'appendonly.aof.dump.rdb.order'].sort());
  };
  const rewrite = () => client.send('BGREWRITEAOF');
  await client.send('SET', 'key', 'value');
  await manifest(['base', 1, 'b'], ['incr', 1, 'i']);
  await rewrite();
  await manifest(['base', 2, 'b'], ['incr', 2, 'i']);
  // With appendonly off, a rewrite creates no incremental file.
  await client.send('CONFIG', 'SET', 'appendonly', 'no');
  await rewrite();
  await manifest(['base', 3, 'b']);
  const digest = await client.send('DEBUG', 'DIGEST');
  expect(await client.send('DEBUG', 'LOADAOF')).toBe('OK');
  expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
  await client.send('CONFIG', 'SET', 'appendonly', 'yes');
  await manifest(['base', 4, 'b'], ['incr', 1, 'i']);
  // History files are kept while aof-disable-auto-gc is on, and deleted when it is turned off.
  await client.send('CONFIG', 'SET', 'aof-disable-auto-gc', 'yes');
  await rewrite();
  await manifest(['base', 5, 'b'], ['incr', 1, 'h'], ['base', 4, 'h'], ['incr', 2, 'i']);
  await client.send('CONFIG', 'SET', 'aof-disable-auto-gc', 'no');
  await manifest(['base', 5, 'b'], ['incr', 2, 'i']);
  expect(await client.send('DEBUG', 'LOADAOF')).toBe('OK');
  await rewrite();
  await manifest(['base', 6, 'b'], ['incr', 3, 'i']);
});

describe('increments', () => {
  test.each(['always', 'everysec', 'no'])('survive with appendfsync %s', async (policy) => {
    const directory = newDirectory();
    const server = await start(directory, '--appendfsync', policy);
    const client = await server.connect();
    await client.pipeline([
      ['SET', 'string', 'value'],
      ['RPUSH', 'list', 'a', 'b'],
      ['SELECT', '3'],
      ['HSET', 'hash', 'f', 'v'],
      ['MULTI'],
      ['INCR', 'n'],
      ['INCR', 'n'],
      ['EXEC'],
      ['SET', 'mortal', 'x', 'EX', '1000'],
    ]);
    await server.kill();
    const again = await start(directory, '--appendfsync', policy);
    const reader = await again.connect();
    expect(await reader.send('GET', 'string')).toBe('value');
    expect(await reader.send('LRANGE', 'list', '0', '-1')).toEqual(['a', 'b']);
    await reader.send('SELECT', '3');
    expect(await reader.send('HGET', 'hash', 'f')).toBe('v');
    expect(await reader.send('GET', 'n')).toBe('2');
    expect(Number(await reader.send('TTL', 'mortal'))).toBeGreaterThan(900);
    await expect.poll(() => again.log).toMatch(/DB loaded from incr file appendonly\.aof\.1\.incr\.aof/);
    await expect
      .poll(() => again.log)
      .toMatch(/Opening AOF incr file appendonly\.aof\.1\.incr\.aof on server start/);
  });

  test('hold what Valkey would have written', async () => {
    const directory = newDirectory();
    const server = await start(directory, '--appendfsync', 'always');
    const client = await server.connect();
    await client.pipeline([
      ['SET', 'a', '1'],
      ['GET', 'a'],
      ['PUBLISH', 'channel', 'message'],
      ['MULTI'],
      ['PUBLISH', 'channel', 'message'],
      ['EXEC'],
      ['FLUSHALL'],
    ]);
    expect(increment(directory)).toBe(
      command('SELECT', '0') + command('SET', 'a', '1') + command('FLUSHALL'),
    );
  });

  test('keys that expire are deleted in the file as well', async () => {
    const directory = newDirectory();
    const server = await start(directory);
    const client = await server.connect();
    await client.send('SET', 'k', 'v', 'PX', '1');
    await expect.poll(() => increment(directory)).toContain(command('UNLINK', 'k'));
    await client.send('PING');
  });

  test('have timestamps with aof-timestamp-enabled', async () => {
    const directory = newDirectory();
    const server = await start(directory, '--aof-timestamp-enabled', 'yes', '--appendfsync', 'always');
    const client = await server.connect();
    const before = Math.floor(Date.now() / 1000);
    await client.send('SET', 'a', '1');
    const text = increment(directory);
    const second = Number(/^#TS:(\d+)\r\n/.exec(text)?.[1]);
    expect(second).toBeGreaterThanOrEqual(before);
    expect(second).toBeLessThanOrEqual(Math.floor(Date.now() / 1000));
    expect(text).toBe(`#TS:${second}\r\n${command('SELECT', '0')}${command('SET', 'a', '1')}`);
  });

  test('follow a base, which holds commands with aof-use-rdb-preamble no', async () => {
    const directory = newDirectory();
    const options = ['--aof-use-rdb-preamble', 'no', '--aof-timestamp-enabled', 'yes'];
    await start(directory, ...options);
    const base = join(directory, 'appendonlydir/appendonly.aof.1.base.aof');
    // No data yet, only the timestamp.
    expect(readFileSync(base, 'latin1')).toMatch(/^#TS:\d+\r\n$/);
    await processes.pop()!.kill();
    expect(await (await (await start(directory, ...options)).connect()).send('DBSIZE')).toBe(0);
  });

  test('INFO fields', async () => {
    const directory = newDirectory();
    const server = await start(directory);
    const client = await server.connect();
    await client.send('SET', 'a', '1');
    expect(await field(client, 'aof_enabled')).toBe('1');
    expect(await field(client, 'aof_last_write_status')).toBe('ok');
    const inside = join(directory, 'appendonlydir');
    const size = readdirSync(inside)
      .filter((name) => /\.(rdb|aof)$/.test(name))
      .reduce((sum, name) => sum + statSync(join(inside, name)).size, 0);
    expect(await field(client, 'aof_current_size')).toBe(String(size));
    expect(await field(client, 'aof_buffer_length')).toBe('0');
  });
});

describe('loading', () => {
  const set = (key: string) => command('SET', key, 'v');

  test('several increments, one of them empty', async () => {
    const directory = written(set('a'), '', command('SELECT', '2') + set('b'));
    const client = await (await start(directory)).connect();
    expect(await client.send('GET', 'a')).toBe('v');
    await client.send('SELECT', '2');
    expect(await client.send('GET', 'b')).toBe('v');
  });

  test('a key that has expired since it was logged is gone', async () => {
    const directory = written(
      command('RPUSH', 'list', 'foo') +
        command('PEXPIREAT', 'list', '1000') +
        command('RPUSH', 'list', 'bar'),
    );
    const client = await (await start(directory)).connect();
    expect(await client.send('LLEN', 'list')).toBe(0);
  });

  test('an expired key is deleted before the first client is served', async () => {
    const directory = written(command('SET', 'past', '1', 'PXAT', '1000') + set('a'));
    // With hz 1, the periodic expiry cycle first runs a second later, so it cannot be what deletes the key.
    const server = await start(directory, '--hz', '1', '--enable-debug-command', 'yes');
    const client = await server.connect();
    await client.send('DEBUG', 'SET-ACTIVE-EXPIRE', '0');
    expect(await client.send('DBSIZE')).toBe(1);
    expect(await client.send('INFO', 'stats')).toContain('expired_keys:1\r\n');
  });

  test('a torn tail is truncated, and new writes are appended after it', async () => {
    const whole = set('a') + set('b');
    const directory = written(whole + set('c').slice(0, -3));
    const server = await start(directory, '--appendfsync', 'always');
    await expect
      .poll(() => server.log)
      .toMatch(`Truncating the AOF appendonly.aof.1.incr.aof at offset ${whole.length}`);
    const client = await server.connect();
    expect(await client.send('EXISTS', 'a', 'b', 'c')).toBe(2);
    await client.send('SET', 'd', '1');
    expect(increment(directory)).toBe(whole + command('SELECT', '0') + command('SET', 'd', '1'));
  });

  test('an incomplete transaction is rolled back', async () => {
    const directory = written(set('a') + command('MULTI') + set('b'));
    const server = await start(directory);
    await expect.poll(() => server.log).toMatch('Revert incomplete MULTI/EXEC transaction in AOF file');
    const client = await server.connect();
    expect(await client.send('EXISTS', 'a', 'b')).toBe(1);
    expect(increment(directory)).toBe(set('a'));
  });

  test.each([
    ['a torn tail, with aof-load-truncated no', [set('a').slice(0, -1)], /Unexpected end of file reading/],
    ['rubbish', [`${set('a')}!!!${set('b')}`], /Bad file format reading the append only file/],
    [
      'an unknown command',
      [command('BLA', 'x')],
      /error: unknown command 'BLA', with args beginning with: 'x'.*run BGREWRITEAOF/s,
    ],
    ['an unknown subcommand', [command('CONFIG', 'NOPE')], /unknown subcommand 'NOPE'/],
    ['a wrong number of arguments', [command('GET')], /wrong number of arguments for 'get' command/],
  ])('%s is fatal', async (_what, increments, message) => {
    const { code, log } = await refuses(written(...increments), '--aof-load-truncated', 'no');
    expect(code).toBe(1);
    expect(log).toMatch(message);
  });

  test('a torn file that is not the last is fatal', async () => {
    const { code, log } = await refuses(written(set('a').slice(0, -1), set('b')));
    expect(code).toBe(1);
    expect(log).toMatch('Fatal error: the truncated file is not the last file');
  });

  test('a file that is missing is fatal', async () => {
    const directory = written(set('a'), set('b'));
    rmSync(join(directory, 'appendonlydir/appendonly.aof.1.incr.aof'));
    const { code, log } = await refuses(directory);
    expect(code).toBe(1);
    expect(log).toMatch(/appendonly\.aof\.1\.incr\.aof .*No such file or directory/);
  });

  test('an invalid manifest is fatal', async () => {
    const directory = written(set('a'));
    appendFileSync(join(directory, 'appendonlydir/appendonly.aof.manifest'), '\n');
    const { code, log } = await refuses(directory);
    expect(code).toBe(1);
    expect(log).toMatch('*** FATAL AOF MANIFEST FILE ERROR ***');
    expect(log).toMatch('Invalid AOF manifest file format');
    expect(log).not.toContain('\\x0a');
  });

  test('the single file of an old server moves into the directory', async () => {
    const directory = newDirectory();
    writeFileSync(join(directory, 'appendonly.aof'), set('a'));
    const server = await start(directory);
    await expect
      .poll(() => server.log)
      .toMatch(
        'Successfully migrated an old-style AOF file (appendonly.aof) into the AOF directory (appendonlydir).',
      );
    expect(await (await server.connect()).send('GET', 'a')).toBe('v');
    expect(readFileSync(join(directory, 'appendonlydir/appendonly.aof.manifest'), 'latin1')).toBe(
      'file appendonly.aof seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n',
    );
  });

  test('clients get LOADING meanwhile', async () => {
    const directory = written(command('SELECT', '0') + set('key').repeat(600_000));
    const server = await KvasirProcess.launch(directory, ['--appendonly', 'yes']);
    processes.push(server);
    await server.logged(/Server initialized/);
    const client = await server.connect();
    const reply = await client.send('GET', 'key');
    expect(reply).toEqual(new RespError('LOADING Valkey is loading the dataset in memory'));
    expect(await field(client, 'loading')).toBe('1');
    await server.logged(/Ready to accept connections/);
    expect(await client.send('GET', 'key')).toBe('v');
    expect(await field(client, 'loading')).toBe('0');
  });
});
