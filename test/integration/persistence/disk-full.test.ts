/**
 * A full disk (a small tmpfs): failures are reported and leave no files, writes are refused as in Valkey, and the server recovers
 * once there is space. Mounting needs root.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openAddon } from '../../../src/native/addon.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { type RespClient, RespError } from '../../support/resp-client.js';

const MEGABYTE = 1 << 20;
const DISK_MB = 16;

const mount = mkdtempSync(join(tmpdir(), 'kvasir-full-'));
const mounted =
  spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_MB}m`, 'kvasir-full', mount], { stdio: 'ignore' })
    .status === 0;
if (!mounted) console.warn('disk-full.test.ts is skipped: a tmpfs cannot be mounted here');

describe.skipIf(!mounted)('a full disk', () => {
  let directory: string;
  let server: KvasirProcess;
  let client: RespClient;
  let written = 0;

  beforeEach(() => {
    directory = mkdtempSync(join(mount, 'server-'));
    written = 0;
  });
  afterEach(async () => {
    await server?.kill();
    makeRoom();
    rmSync(directory, { recursive: true, force: true });
  });
  afterAll(() => {
    spawnSync('umount', [mount]);
    rmSync(mount, { recursive: true, force: true });
  });

  async function start(...options: string[]): Promise<void> {
    server = await KvasirProcess.start(directory, options);
    client = await server.connect();
  }

  const fillerFile = join(mount, 'stuffing');
  /** Leaves this many bytes free. */
  function fill(room: number): void {
    const { bavail, bsize } = statfsSync(mount);
    writeFileSync(fillerFile, Buffer.alloc(Math.max(0, bavail * bsize - room), 1));
  }
  function makeRoom(): void {
    rmSync(fillerFile, { force: true });
  }

  /** Incompressible bytes. */
  function value(): Buffer {
    const bytes = Buffer.alloc(100_000);
    for (let i = 0; i < bytes.length; i++) bytes[i] = Math.random() * 256;
    return bytes;
  }
  const write = async () => {
    const reply = await client.send('SET', `key:${written}`, value());
    if (reply === 'OK') written++;
    return reply;
  };

  const temporary = () =>
    (readdirSync(directory, { recursive: true }) as string[]).filter((name) => /temp-/.test(name));

  test('the journal leaves room for the snapshots, whatever is written', async () => {
    await start('--save', '3600 1');
    for (let i = 0; i < 2 * DISK_MB * 10; i++) expect(await client.send('SET', 'key', value())).toBe('OK');
    await server.logged(/The journal needs a new snapshot.*DB saved on disk/s);
    expect(await client.send('WAITAOF', 1, 0, 0)).toEqual([1, 0]);
    expect(server.log).not.toContain('No space left');
    await server.kill();
    await start('--save', '3600 1');
    expect(await client.send('SET', 'later', 1)).toBe('OK');
    await server.kill();
    await start('--save', '3600 1');
    expect(await client.send('DBSIZE')).toBe(2);
  });

  test('BGSAVE fails cleanly, and with save points writes are refused until one succeeds', async () => {
    await start('--save', '3600 1000000', '--journal', 'no');
    for (let i = 0; i < 20; i++) expect(await write()).toBe('OK');
    fill(MEGABYTE);
    expect(await client.send('BGSAVE')).toBe('Background saving started');
    await server.logged(/Write error while saving DB to the disk\(\w+\): No space left on device/);
    await server.logged(/Background saving error/);
    await expect.poll(temporary).toEqual([]);
    expect(readdirSync(directory)).toEqual([]);
    expect(await write()).toEqual(
      new RespError(
        "MISCONF Valkey is configured to save RDB snapshots, but it's currently unable to persist to disk. Commands that " +
          'may modify the data set are disabled, because this instance is configured to report errors during writes if ' +
          'RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the Valkey logs for details about ' +
          'the RDB error.',
      ),
    );
    expect(await client.send('GET', 'key:0')).not.toBeNull();
    expect(await client.send('SAVE')).toEqual(new RespError('ERR'));
    expect(temporary()).toEqual([]);
    makeRoom();
    expect(await client.send('BGSAVE')).toBe('Background saving started');
    await server.logged(/Background saving terminated with success/);
    expect(await write()).toBe('OK');
    expect(openAddon().checkRdb(join(directory, 'dump.rdb'), false)!.verdict).toBe('sound');
  });

  test('a failed save keeps the previous file', async () => {
    await start();
    await write();
    expect(await client.send('SAVE')).toBe('OK');
    for (let i = 0; i < 20; i++) await write();
    fill(MEGABYTE);
    expect(await client.send('SAVE')).toEqual(new RespError('ERR'));
    const found = openAddon().checkRdb(join(directory, 'dump.rdb'), false)!;
    expect(found).toMatchObject({ verdict: 'sound', keys: 1 });
  });

  test.each(['everysec', 'no'])('appendfsync %s: writes are refused until there is room', async (policy) => {
    await start('--appendonly', 'yes', '--appendfsync', policy);
    fill(MEGABYTE);
    let reply = await write();
    for (let i = 0; reply === 'OK' && i < 100; i++) reply = await write();
    expect(reply).toEqual(new RespError('MISCONF Errors writing to the AOF file: No space left on device'));
    await expect
      .poll(() => server.log)
      .toMatch(/Short write while writing to the AOF file|Error writing to the AOF file/);
    expect(String(await client.send('INFO', 'persistence'))).toContain('aof_last_write_status:err');
    expect(await client.send('GET', 'key:0')).not.toBeNull();
    makeRoom();
    await server.logged(/AOF write error looks solved. The server can write again/);
    expect(await write()).toBe('OK');
    expect(String(await client.send('INFO', 'persistence'))).toContain('aof_last_write_status:ok');
    await survives(policy);
  });

  test('appendfsync always: the server ends rather than acknowledge what it cannot keep', async () => {
    await start('--appendonly', 'yes', '--appendfsync', 'always');
    fill(MEGABYTE);
    try {
      for (let i = 0; i < 100 && (await write()) === 'OK'; i++);
    } catch {
      // The server exits without a reply.
    }
    expect(await server.exited).toBe(1);
    await expect
      .poll(() => server.log)
      .toMatch("Can't recover from AOF write error when the AOF fsync policy is 'always'. Exiting...");
    makeRoom();
    await survives('always');
  });

  /** Every acknowledged write survives kill -9. */
  async function survives(policy: string): Promise<void> {
    await server.kill();
    await start('--appendonly', 'yes', '--appendfsync', policy, '--aof-load-truncated', 'yes');
    const keys = Array.from({ length: written }, (_, i) => `key:${i}`);
    expect(await client.send('EXISTS', ...keys)).toBe(written);
  }

  test.each(['yes', 'no'])('a rewrite fails cleanly, aof-use-rdb-preamble %s', async (preamble) => {
    await start('--appendonly', 'yes', '--aof-use-rdb-preamble', preamble);
    for (let i = 0; i < 20; i++) expect(await write()).toBe('OK');
    fill(MEGABYTE);
    expect(await client.send('BGREWRITEAOF')).toBe('Background append only file rewriting started');
    await server.logged(/Write error writing append only file on disk: No space left on device/);
    await server.logged(/Background AOF rewrite terminated with error/);
    await expect.poll(temporary).toEqual([]);
    expect(String(await client.send('INFO', 'persistence'))).toContain('aof_last_bgrewrite_status:err');
    makeRoom();
    expect(await write()).toBe('OK');
    await client.send('BGREWRITEAOF');
    await server.logged(/Background AOF rewrite finished successfully/);
    expect(temporary()).toEqual([]);
    await survives('everysec');
  });
});
