/**
 * Cuts each tool off at a random point, and checks one invariant: the source is unchanged, and each key that the target had is
 * on the target or in the copy that the tool has named.
 * KVASIR_UNDO_SEED chooses other points, and KVASIR_UNDO_ROUNDS repeats each case with more of them.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { openAddon } from '../../src/native/addon.js';
import { Random } from '../simulation/random.js';
import { backedUp, backupOptions } from '../support/backup.js';
import { startCluster } from '../support/cluster.js';
import { addressOf, run, type ServerKind, startServer, startTool } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { infoField } from '../support/replication.js';
import type { RespArgument, RespClient } from '../support/resp-client.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const SEED = Number(process.env.KVASIR_UNDO_SEED ?? 1);
const ROUNDS = Number(process.env.KVASIR_UNDO_ROUNDS ?? 1);
const KEYS = 1200;
const FAULTS = ['OOM', 'a refused command', 'a lost connection', 'SIGINT', 'SIGKILL'] as const;
const TOOLS = [
  'import --flush',
  'import --replace',
  'import --flush --scan',
  'import --flush FILE',
  'backup restore --flush',
  'backup restore --replace',
  'cluster restore --replace',
  'cluster import --replace',
] as const;
const KINDS: readonly ServerKind[] = ['Kvasir', 'Valkey', 'Redis'];
/** The tool is cut off some requests after the first that matches one of these. Most cuts come after a deletion. */
const DELETION = /FLUSHALL|\r\nREPLACE\r\n/;
const LANDMARKS = [/INFO/, /\r\n(SYNC|SCAN)\r\n/, DELETION, DELETION, DELETION, DELETION];

const noise = (seed: string, bytes: number) =>
  createHash('shake256', { outputLength: bytes }).update(seed).digest();

/** Keys of every classic type, some of which are built in pieces on some targets. */
function dataset(version: string, first: number, size: number): RespArgument[][] {
  const commands = Array.from({ length: KEYS }, (_, n): RespArgument[] => {
    const [key, value] = [`key:${first + n}`, noise(`${version} ${n}`, size)];
    return [
      ['SET', key, value],
      ['SET', key, value, 'EX', 9999],
      ['RPUSH', key, value, version],
      ['SADD', key, value],
      ['ZADD', key, n, value],
      ['HSETEX', key, 'EX', 9999, 'FIELDS', 2, 'a', value, 'b', version],
      ['XADD', key, '1-1', 'field', value],
    ][(first + n) % 7];
  });
  const large = Array.from({ length: 40 }, (_, n) => [
    'RPUSH',
    'large',
    noise(`${version} large ${n}`, 20 * size),
  ]);
  return [...commands, ...large];
}

/** A relay that holds back one chunk of requests until `cut` has ended. */
async function startCuttingRelay(port: number) {
  const sockets = new Set<Socket>();
  let point: { landmark: RegExp | null; chunks: number; cut: () => Promise<unknown> } | null = null;
  const pass = async (chunk: Buffer) => {
    if (point?.landmark?.test(chunk.toString('latin1'))) point.landmark = null;
    if (point === null || point.landmark !== null || point.chunks-- > 0) return;
    const { cut } = point;
    point = null;
    await cut();
  };
  const relay = createServer({ noDelay: true }, async (socket) => {
    const onward = connect({ port, host: '127.0.0.1', noDelay: true });
    for (const one of [socket, onward]) sockets.add(one.on('error', () => {}));
    onward.pipe(socket);
    try {
      for await (const chunk of socket) {
        await pass(chunk);
        onward.write(chunk);
      }
    } catch {
      // The tool has gone.
    }
    onward.destroy();
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void relay.close());
  return {
    port: (relay.address() as AddressInfo).port,
    cutAt(next: typeof point) {
      point = next;
    },
    async disconnect() {
      for (const socket of sockets) socket.destroy();
    },
  };
}

async function startTarget(kind: ServerKind | 'cluster'): Promise<{ client: RespClient; port: number }> {
  // The large list is above half of this, so it is built in pieces.
  const options = ['--proto-max-bulk-len', '1mb'];
  if (kind !== 'cluster') return startServer(kind, ...options);
  const [member] = await startCluster(1, 0, [
    ...options,
    '--enable-debug-command',
    'yes',
    '--repl-diskless-sync-delay',
    '0',
  ]);
  onTestFinished(() => member.server.kill());
  return { client: member.client, port: member.server.port };
}

/** Starts the source of a tool, and returns the tool's arguments. */
async function prepare(tool: (typeof TOOLS)[number], target: string, store: string) {
  const words = tool.split(' ');
  const source = await (tool.startsWith('cluster restore')
    ? startTarget('cluster')
    : startServer('Kvasir', ...(tool.startsWith('backup') ? backupOptions(store) : [])));
  // A quarter of the keys is new, and all are smaller, so that they fit on a full target.
  await run(source.client, ...dataset('new', KEYS / 4, 700));
  const from = addressOf(source);
  if (tool.endsWith('FILE')) {
    await run(source.client, 'SAVE');
    const [, directory] = (await source.client.send('CONFIG', 'GET', 'dir')) as string[];
    cpSync(join(directory, 'dump.rdb'), join(store, 'dump.rdb'));
    return { source, args: [...words.with(-1, join(store, 'dump.rdb')), target] };
  }
  if (tool.startsWith('import')) return { source, args: [...words, '--no-follow', from, target] };
  if (tool.startsWith('backup'))
    return { source, args: [...words, store, target, '--at', await backedUp(source.client)] };
  if (tool.startsWith('cluster import')) return { source, args: [...words, target, '--from', from] };
  expect(await startTool(['cluster', 'backup', from, store]).ended).toMatchObject({ code: 0 });
  return { source, args: [...words, target, store] };
}

/** The server's data, and the RDB files that are the source instead. */
async function stateOf(client: RespClient, store: string) {
  const files = existsSync(store) ? readdirSync(store).filter((name) => name.endsWith('.rdb')) : [];
  return [
    await client.send('DEBUG', 'DIGEST'),
    ...files.map((name) => readFileSync(join(store, name), 'base64')),
  ];
}

const OLD_KEYS = ['large', ...Array.from({ length: KEYS }, (_, n) => `key:${n}`)];

/** The value and deadline of each of them. The digest does not depend on the encoding. */
async function oldKeys(client: RespClient) {
  const replies = await run(
    client,
    ...OLD_KEYS.flatMap((key) => [
      ['DUMP', key],
      ['PEXPIRETIME', key],
    ]),
  );
  return OLD_KEYS.map((_, i) => {
    const payload = replies[2 * i] as string | null;
    return payload && `${replies[2 * i + 1]} ${openAddon().payloadDigest(Buffer.from(payload, 'latin1'), 0)}`;
  });
}

const cases = Array.from({ length: ROUNDS }, (_, round) =>
  TOOLS.flatMap((tool, i) =>
    FAULTS.map((fault, j) => ({
      tool,
      fault,
      kind: tool.startsWith('cluster') ? ('cluster' as const) : KINDS[(i + j + round + SEED) % KINDS.length],
      seed: (SEED + round) * 1000 + i * FAULTS.length + j,
    })),
  ),
).flat();

describe.skipIf(findRedisServer() === undefined || findValkeyServer() === undefined)('the undo', () => {
  test.each(cases)(
    '$tool into $kind, cut off by $fault (seed $seed)',
    async ({ tool, fault, kind, seed }) => {
      const random = new Random(seed);
      const { client, port } = await startTarget(kind);
      const relay = await startCuttingRelay(port);
      if (kind === 'cluster') await run(client, `CONFIG SET cluster-announce-client-port ${relay.port}`);
      const store = join(temporaryDirectory(), 'store');
      const { source, args } = await prepare(tool, addressOf(relay), store);
      await run(client, ...dataset('old', 0, 1500));
      const fullness = random.pick([0, 0.6, 0.95, 1]);
      const limit =
        fullness && Math.ceil(Number(await infoField(client, 'used_memory', 'memory')) / fullness);
      await run(client, `CONFIG SET maxmemory ${limit}`);
      if (random.chance(0.3)) await run(client, 'ACL SETUSER default -sync');
      const before = await oldKeys(client);
      const sourceBefore = await stateOf(source.client, store);

      const tmp = temporaryDirectory();
      const { child, ended } = startTool(args, { TMPDIR: tmp });
      const cuts = {
        OOM: () => run(client, 'CONFIG SET maxmemory 1'),
        'a refused command': () =>
          run(client, `ACL SETUSER default -${random.pick(['restore', 'rpush', '@write'])}`),
        'a lost connection': relay.disconnect,
        SIGINT: async () => child.kill('SIGINT'),
        SIGKILL: async () => child.kill('SIGKILL'),
      };
      relay.cutAt({
        landmark: random.pick(LANDMARKS),
        chunks: random.below(random.pick([3, 10, 30])),
        cut: cuts[fault],
      });
      const { output } = await ended;
      relay.cutAt(null);
      await relay.disconnect();
      expect(await stateOf(source.client, store)).toEqual(sourceBefore);

      const places = [await oldKeys(client)];
      const copy = /kvasir backup restore (\S+)/.exec(output)?.[1];
      if (copy !== undefined) {
        const other = await startServer('Kvasir');
        expect(await startTool(['backup', 'restore', copy, other.address]).ended).toMatchObject({ code: 0 });
        places.push(await oldKeys(other.client));
      }
      expect(before).not.toContain(null);
      const lost = OLD_KEYS.filter((_, i) => !places.some((keys) => keys[i] === before[i]));
      expect(lost, output).toEqual([]);
    },
  );
});
