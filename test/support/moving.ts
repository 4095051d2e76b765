/** Runs `kvasir import`, and compares servers by ordinary read commands, independently of the importer's verification. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { Transform, type TransformOptions } from 'node:stream';
import { expect, onTestFinished } from 'vitest';
import { openAddon } from '../../src/native/addon.js';
import { startKvasir } from './kvasir.js';
import { startRedis } from './redis.js';
import { type RespArgument, type RespClient, RespError, type RespValue } from './resp-client.js';
import { temporaryDirectory } from './tool-process.js';
import { findValkeyServer, startValkey } from './valkey.js';

const KVASIR = join(import.meta.dirname, '../../bin/kvasir');

export const addressOf = ({ port }: { port: number }) => `127.0.0.1:${port}`;

export type ServerKind = 'Kvasir' | 'Valkey' | 'Redis';

/** A standalone server that lasts until the end of the test. */
export async function startServer(kind: ServerKind, ...options: string[]) {
  const args = ['--repl-diskless-sync-delay', '0', '--enable-debug-command', 'yes', ...options];
  const start = {
    Kvasir: () => startKvasir(['--save', '', ...args]),
    Valkey: () => startValkey(findValkeyServer()!, args),
    Redis: () => startRedis(args),
  };
  const server = await start[kind]();
  onTestFinished(() => ('kill' in server ? server.kill() : server.stop()));
  return { server, port: server.port, address: addressOf(server), client: await server.connect() };
}

/** A relay that passes each chunk of a reply, as latin1, through `change`. Returns its address. */
export async function startRelay(
  port: number,
  change: (chunk: string) => string | Promise<string>,
  changeRequest = (chunk: string) => chunk,
) {
  const relay = createServer({ noDelay: true }, async (socket) => {
    const onward = connect({ port, host: '127.0.0.1', noDelay: true });
    socket.on('error', () => {}).on('close', () => onward.destroy());
    const transform: TransformOptions['transform'] = (chunk, _, done) =>
      done(null, Buffer.from(changeRequest(chunk.toString('latin1')), 'latin1'));
    socket.pipe(new Transform({ transform })).pipe(onward);
    try {
      for await (const chunk of onward) socket.write(await change(chunk.toString('latin1')), 'latin1');
    } catch {
      // Either side has closed.
    }
    socket.end();
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void relay.close());
  return addressOf(relay.address() as AddressInfo);
}

export function startTool(args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  // A failed import leaves its undo copy there.
  const TMPDIR = env.TMPDIR ?? temporaryDirectory();
  const child = spawn(process.execPath, [KVASIR, ...args], { env: { ...process.env, ...env, TMPDIR } });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      output += chunk;
    });
  }
  const ended = once(child, 'close').then(([code]) => ({ code, output }));
  onTestFinished(() => void child.kill('SIGKILL'));
  return {
    child,
    ended,
    async printed(text: string) {
      while (!output.includes(text)) {
        if ('code' in (await Promise.race([ended, once(child.stdout, 'data')])))
          expect(output).toContain(text);
      }
    },
    /** Sends SIGINT (Ctrl-C). The import must then exit successfully. */
    async finish() {
      child.kill('SIGINT');
      expect((await ended).code, output).toBe(0);
      return output;
    },
  };
}

export async function runImport(code: number, ...args: string[]) {
  const result = await startTool(['import', ...args]).ended;
  expect(result.code, result.output).toBe(code);
  return result.output;
}

export async function startFollowing(...args: string[]) {
  const tool = startTool(['import', ...args]);
  await tool.printed('Ready to switch');
  return tool;
}

/** Runs commands that must succeed. A string is split at spaces. */
export async function run(client: RespClient, ...commands: (string | RespArgument[])[]) {
  const replies = await client.pipeline(
    commands.map((one) => (typeof one === 'string' ? one.split(' ') : one)),
  );
  expect(replies.filter((reply) => reply instanceof RespError)).toEqual([]);
  return replies;
}

/**
 * Waits until `target` has all writes made to `source` so far. WAIT cannot be used, because it does not count
 * the importer.
 */
export async function forwarded(source: RespClient, target: RespClient, key: string) {
  await run(source, ['SET', key, 1]);
  await expect.poll(() => target.send('EXISTS', key)).toBe(1);
  await run(source, ['DEL', key]);
  await expect.poll(() => target.send('EXISTS', key)).toBe(0);
}

/** `shards` own equal slot ranges in order, as those of startCluster() do. */
export function shardOf(shards: readonly RespClient[], key: string) {
  const slot = openAddon().hashSlot(key);
  return shards.findLast((_, i) => slot >= Math.floor((i * 16384) / shards.length))!;
}

/** The fields of XINFO that only Redis has, that describe the encoding, or that are not replicated. */
const NOT_COMPARED = /^(radix-tree-|idmp-|pids-|iids-|nacked-count|seen-time|active-time)/;

function comparableInfo(reply: RespValue): RespValue {
  if (!Array.isArray(reply)) return reply;
  const dropped = (name: unknown) => typeof name === 'string' && NOT_COMPARED.test(name);
  return reply.filter((_, i) => !dropped(reply[i - (i % 2)])).map(comparableInfo);
}

async function readKeys(client: RespClient, keys: string[]) {
  const types = await run(client, ...keys.map((key) => ['TYPE', key]));
  const reads = (key: string): Record<string, RespArgument[]> => ({
    list: ['LRANGE', key, 0, -1],
    set: ['SMEMBERS', key],
    zset: ['ZRANGE', key, 0, -1, 'WITHSCORES'],
    hash: ['HGETALL', key],
    stream: ['XINFO', 'STREAM', key, 'FULL', 'COUNT', 0],
  });
  const values = await run(client, ...keys.map((key, i) => reads(key)[`${types[i]}`] ?? ['GET', key]));
  const fields = values.map((value, i) =>
    types[i] === 'hash' ? (value as string[]).filter((_, j) => j % 2 === 0) : [],
  );
  const times = await run(
    client,
    ...keys.flatMap((key, i) => [
      ['PEXPIRETIME', key],
      types[i] === 'hash' ? ['HPEXPIRETIME', key, 'FIELDS', fields[i]!.length, ...fields[i]!] : ['PING'],
    ]),
  );
  return keys.map((key, i) => {
    let value = values[i] as RespValue[];
    if (types[i] === 'set') value.sort();
    if (types[i] === 'hash')
      value = fields[i]!.map((field, j) => [
        field,
        value[2 * j + 1]!,
        (times[2 * i + 1] as number[])[j]!,
      ]).sort();
    return JSON.stringify([
      key,
      types[i],
      `${times[2 * i]}`,
      types[i] === 'stream' ? comparableInfo(value) : value,
    ]);
  });
}

/** Compares the selected database and returns its number of keys. */
export async function expectEqualData(sources: readonly RespClient[], targets: readonly RespClient[]) {
  for (const source of sources) {
    let cursor = '0';
    do {
      const [next, batch] = (await source.send('SCAN', cursor, 'COUNT', 1000)) as [string, string[]];
      cursor = next;
      for (const target of targets) {
        const keys = batch.filter((key) => shardOf(targets, key) === target);
        const [expected, actual] = await Promise.all([readKeys(source, keys), readKeys(target, keys)]);
        expect(actual).toEqual(expected);
      }
    } while (cursor !== '0');
  }
  const size = async (shards: readonly RespClient[]) =>
    (await Promise.all(shards.map((shard) => shard.send('DBSIZE')))).reduce<number>(
      (sum, n) => sum + Number(n),
      0,
    );
  expect(await size(targets)).toBe(await size(sources));
  return size(targets);
}
