/** The verification of `kvasir import` notices each difference that it claims to look for, on each kind of target. */
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parseEndpoint } from '../../src/cli/import/endpoint.js';
import { policyOf } from '../../src/cli/transfer-options.js';
import { Findings } from '../../src/transfer/report.js';
import { Deployment } from '../../src/transfer/server/deployment.js';
import { compareStates } from '../../src/transfer/server/key-state.js';
import type { Source } from '../../src/transfer/source.js';
import { RdbFile } from '../../src/transfer/sources/rdb-file.js';
import { ServerSource } from '../../src/transfer/sources/server-source.js';
import { verify as verifyTransfer } from '../../src/transfer/verify.js';
import { Writer } from '../../src/transfer/write/writer.js';
import { startCluster } from '../support/cluster.js';
import {
  addressOf,
  expectEqualData,
  run,
  runImport,
  type ServerKind,
  shardOf,
  startFollowing,
  startRelay,
  startServer,
  startTool,
} from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { SILENT } from '../support/restore-check.js';
import { WAIT_MS } from '../support/timeouts.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const library = (result: number) => [
  ...['FUNCTION', 'LOAD', 'REPLACE'],
  `#!lua name=lib\nredis.register_function('f', function() return ${result} end)`,
];
/** The environment of a process whose clock is an hour ahead. */
const CLOCK_AHEAD = {
  NODE_OPTIONS: '--import=data:text/javascript,Date.now=(now=>()=>now()+3600e3)(Date.now)',
};
const FAR = 4_000_000_000_000;
const stream = (key: string) =>
  `XADD ${key} 1-1 a 1; XGROUP CREATE ${key} g 0; XREADGROUP GROUP g c STREAMS ${key} >`;

/** By key: the commands that create it on the source, and the command that makes it differ on the target. */
type Cases = Record<string, [create: string, spoil: string]>;
const CLASSIC: Cases = {
  string: ['SET string a', 'SET string b'],
  missing: ['SET missing a', 'DEL missing'],
  deadline: [`SET deadline a PXAT ${FAR}`, `PEXPIREAT deadline ${FAR + 1}`],
  permanent: ['SET permanent a', `PEXPIREAT permanent ${FAR}`],
  list: ['RPUSH list a b', 'LMOVE list list LEFT RIGHT'],
  set: ['SADD set a b', 'SREM set a'],
  zset: ['ZADD zset 1 a', 'ZADD zset 1.0000000000000002 a'],
  hash: ['HSET hash a 1', 'HSET hash a 2'],
  field: [`HSETEX field PXAT ${FAR} FIELDS 1 a 1`, `HPEXPIREAT field ${FAR + 1} FIELDS 1 a`],
  group: [stream('group'), 'XGROUP CREATE group h 0'],
  pending: [stream('pending'), 'XACK pending g 1-1'],
  owner: [stream('owner'), 'XCLAIM owner g d 0 1-1'],
  deliveries: [stream('deliveries'), 'XCLAIM deliveries g c 0 1-1 RETRYCOUNT 7'],
  position: [stream('position'), 'XGROUP SETID position g 0'],
  last: [stream('last'), 'XSETID last 9-9'],
};
const KVASIR_ONLY: Cases = {
  json: ['JSON.SET json $ {"a":[1,2]}', 'JSON.SET json $.a [2,1]'],
  huge: ['JSON.SET huge $ [18446744073709551615]', 'JSON.SET huge $ [18446744073709551614]'],
  bloom: ['BF.ADD bloom a', 'BF.ADD bloom b'],
  cuckoo: ['CF.ADD cuckoo a', 'CF.ADD cuckoo b'],
  counts: ['CMS.INITBYDIM counts 4 2', 'CMS.INCRBY counts a 1'],
  digest: ['TDIGEST.CREATE digest', 'TDIGEST.ADD digest 1'],
  series: ['TS.ADD series 1 1', 'TS.ADD series 2 1'],
  paths: ['PHSET paths p FIELDS 1 a 1', 'PHSET paths p FIELDS 1 a 2'],
  vectors: ['VADD vectors VALUES 2 1 2 e', 'VADD vectors VALUES 2 1 3 e'],
};

async function startTarget(kind: ServerKind | 'Kvasir cluster') {
  if (kind !== 'Kvasir cluster') {
    const { address, client } = await startServer(kind);
    return { address, shards: [client] };
  }
  const members = await startCluster(2, 0, ['--cluster-databases', '4']);
  onTestFinished(async () => void (await Promise.all(members.map(({ server }) => server.kill()))));
  return { address: addressOf(members[0]!.server), shards: members.map(({ client }) => client) };
}

/** Verifies a finished import of `copied` keys again. Returns the differences. */
async function verify(from: string, to: string, copied: number, onCompared = () => {}) {
  const lines: string[] = [];
  await Deployment.use(await parseEndpoint('target', to, { timeout: WAIT_MS }), async (target) => {
    const writer = new Writer(target, policyOf({}), { deletions: null, isFollowing: false, report: SILENT });
    writer.copied = copied;
    const differences = new Findings((line) => lines.push(line), Infinity);
    const compare = (source: Source) =>
      verifyTransfer({
        source,
        writer,
        replication: null,
        targetWasEmpty: true,
        differences,
        onCompared,
      });
    await (from.endsWith('.rdb')
      ? RdbFile.open(from).then((file) => compare(file).finally(() => file.close()))
      : Deployment.use(await parseEndpoint('source', from, { timeout: WAIT_MS }), (server) =>
          compare(new ServerSource(server, false)),
        ));
  });
  return lines;
}

describe.skipIf(findRedisServer() === undefined || findValkeyServer() === undefined)('verification', () => {
  test.each(['Kvasir', 'Kvasir cluster', 'Valkey', 'Redis'] as const)(
    'finds every difference on %s',
    async (kind) => {
      const directory = temporaryDirectory();
      const file = join(directory, 'dump.rdb');
      const [source, { address, shards }] = await Promise.all([
        startServer('Kvasir', '--dir', directory),
        startTarget(kind),
      ]);
      const cases = Object.entries({ ...CLASSIC, ...(kind.startsWith('Kvasir') && KVASIR_ONLY) });
      for (const db of [0, 2])
        await run(source.client, `SELECT ${db}`, ...cases.flatMap(([, [create]]) => create.split('; ')));
      await run(source.client, library(1), 'SAVE');
      const copied = 2 * cases.length;
      expect(await runImport(0, source.address, address, '--no-follow')).toContain(
        'Verified: values, deadlines, field deadlines, stream groups, function libraries and the set of keys are equal.',
      );
      for (const from of [source.address, file]) expect(await verify(from, address, copied)).toEqual([]);

      await run(shardOf(shards, 'extra'), 'SELECT 3', 'SET extra 1');
      await run(shards.at(-1)!, library(2));
      const spoiledLibrary = expect.stringMatching(/^Function library 'lib' is missing or different/);
      expect(await verify(source.address, address, copied)).toEqual([
        "Key 'extra' in database 3 exists only on the target.",
        spoiledLibrary,
      ]);
      expect(await verify(file, address, copied)).toEqual([
        expect.stringContaining('not in the file: at least 1'),
        spoiledLibrary,
      ]);

      await run(shardOf(shards, 'extra'), 'DEL extra');
      for (const [key, [, spoil]] of cases) await run(shardOf(shards, key), 'SELECT 2', spoil);
      for (const from of [source.address, file]) {
        const reported = (await verify(from, address, copied)).join().match(/\w+(?=' in database 2)/g);
        expect(reported?.sort()).toEqual(cases.map(([key]) => key).sort());
      }
    },
  );

  test.each(['Kvasir', 'Kvasir cluster'] as const)(
    'passes on %s after writes to Valkey that repeat a time option',
    async (kind) => {
      const [source, { address, shards }] = await Promise.all([startServer('Valkey'), startTarget(kind)]);
      const tool = await startFollowing(source.address, address);
      await run(
        source.client,
        'MSETEX 2 a 1 b 2 EX 9000 NX EX 8000',
        'HSETEX h PX 1 PX 9000000 FIELDS 1 f v',
      );
      expect(await tool.finish()).toContain('Clients can switch');
      await expectEqualData([source.client], shards);
    },
  );

  test('against a second snapshot, finds a key that has changed on the target', async () => {
    const [source, target] = await Promise.all([startServer('Valkey'), startServer('Kvasir')]);
    await run(source.client, 'SET k 1', 'ACL SETUSER default -client|no-touch');
    let snapshots = 0;
    const from = await startRelay(source.port, async (chunk) => {
      if (chunk.includes('+FULLRESYNC') && ++snapshots === 2) await run(target.client, 'SET k 2');
      return chunk;
    });
    expect(await runImport(1, from, target.address)).toContain("Key 'k' in database 0 has another value");
  });

  test('says what it has not compared', async () => {
    const [source, target] = await Promise.all([startServer('Valkey'), startServer('Kvasir')]);
    await run(source.client, 'SET k 1', library(1), 'ACL SETUSER default -function');
    await run(target.client, 'SET own 1');
    const output = await runImport(0, source.address, target.address);
    expect(output).toContain('Verified: values, deadlines, field deadlines and stream groups are equal.');
    expect(output).toMatch(
      /Not compared: function libraries.*keys that only the target has.*delivery times.*JSON/,
    );
  });

  test.each(['server', 'file'])(
    "copies live keys of a %s although the importer's clock is ahead",
    async (kind) => {
      const dir = temporaryDirectory();
      const [source, target] = await Promise.all([
        startServer('Valkey', '--dir', dir),
        startServer('Kvasir'),
      ]);
      const [, deadline] = await run(source.client, 'SET k 1 EX 3000', 'PEXPIRETIME k', 'SAVE');
      const from = kind === 'file' ? [join(dir, 'dump.rdb')] : ['--scan', source.address];
      const { code, output } = await startTool(['import', ...from, target.address], CLOCK_AHEAD).ended;
      expect([code, await target.client.send('PEXPIRETIME', 'k')], output).toEqual([0, deadline]);
    },
  );

  test("fails if the target's clock is so far ahead that it expires live keys", async () => {
    const [source, target] = await Promise.all([startServer('Valkey'), startServer('Kvasir')]);
    await run(source.client, 'SET k 1 EX 3000');
    const to = await startRelay(target.port, (chunk) =>
      chunk.replace(/(?<=server_time_usec:)\d+/, (usec) => `${Number(usec) + 3600e6}`),
    );
    expect(await runImport(1, '--scan', source.address, to)).toMatch(
      /Keys will expire \d+ s early on the target.*Key 'k' in database 0 is missing/s,
    );
  });

  test('accepts a deadline that was computed from a TTL only within the tolerance', () => {
    const data = Buffer.from('\0\x01a\x0b\0'.padEnd(13, '\0'), 'latin1');
    const matches = (lateMs: number) =>
      compareStates({ data, deadline: `${FAR}` }, { data, deadline: `${FAR + lateMs}` }, Date.now(), {
        earlyMs: 5,
        lateMs: 9,
      }) === null;
    expect([-6, -5, 9, 10].map(matches)).toEqual([false, true, true, false]);
  });
});

test('a key that the source gains behind the cursor is a difference', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  for (const { client } of [source, target]) await run(client, 'SET old 1');
  let written: Promise<unknown> | undefined;
  const lines = await verify(source.address, target.address, 1, () => {
    written ??= run(source.client, 'SET new 1');
  });
  await written;
  expect(lines).toEqual([expect.stringMatching(/new.* is missing on the target/)]);
});

test('the sign of a score of zero is no difference', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  const member = 'm'.repeat(100);
  await run(source.client, `ZADD z -0 ${member}`);
  await run(target.client, `ZADD z 0 ${member}`);
  expect(await verify(source.address, target.address, 1)).toEqual([]);
});
