/** Checks that replicas, append-only files and slot migration targets hold exactly the primary's data. */
import { afterEach, describe, expect, test } from 'vitest';
import { memberOptions } from '../support/cluster.js';
import { freePort, startKvasir } from '../support/kvasir.js';
import { infoField, linked, until } from '../support/replication.js';
import { type RespClient, RespError } from '../support/resp-client.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';

const valkey = findValkeyServer();
const FUTURE = 4_000_000_000;
/** Every key is in the slot of the key "fields", which is also a keyword of HSETEX. */
const TAG = '{fields}';
const times = (n: number, make: (i: number) => string) => Array.from({ length: n }, (_, i) => make(i + 1));

/** The step "expire KEY FIELD..." leaves fields expired but not reclaimed. */
const HASH = [
  'HSET @ old 1 new 2',
  `HEXPIREAT @ ${FUTURE} FIELDS 1 new`,
  `EXPIREAT @ ${FUTURE}`,
  'expire @ old',
];
const GROUP = 'XGROUP CREATE @ g 0 MKSTREAM';
const pending = (n: number) => [
  GROUP,
  ...times(n, (i) => `XADD @ ${i}-1 f ${i}`),
  'XREADGROUP GROUP g z COUNT 2 STREAMS @ >',
  'XREADGROUP GROUP g a STREAMS @ >',
  'XCLAIM @ g b 0 4-1 TIME 12345 RETRYCOUNT 7',
  'XGROUP CREATECONSUMER @ g idle',
  'XGROUP CREATE @ h 0',
  'XREADGROUP GROUP h a COUNT 4 STREAMS @ >',
];
const MEMBERS = times(1500, (i) => `m${i}`).join(' ');
const MIXED_SCORES = `ZADD @ ${times(400, (i) => `${(i * 37) % 101} m${i}`).join(' ')}`;

/** "@" stands for a key named after the scenario. */
const SCENARIOS: Record<string, string[]> = {
  bitfieldGrows: ['SET @ a', 'BITFIELD @ OVERFLOW FAIL SET u8 64 999'],
  bitfieldCreates: ['BITFIELD @ OVERFLOW FAIL INCRBY u2 7 9'],
  repeatedTime: ['MSETEX 1 @ v EX 5000 NX ex 9000', 'HSETEX @h EX 5000 EX 9000 FIELDS 1 f v'],
  hpersist: [...HASH, 'HPERSIST @ FIELDS 2 old new'],
  hdel: [...HASH, 'HDEL @ old new', 'HSET @ x 1'],
  hgetdel: [...HASH, 'HGETDEL @ FIELDS 2 old new', 'HSET @ x 1'],
  hexpire: [...HASH, 'HEXPIRE @ 9000 XX FIELDS 2 old new'],
  hexpirePast: [...HASH, 'HEXPIRE @ 0 FIELDS 2 old new', 'HSET @ x 1'],
  hgetex: [...HASH, 'HGETEX @ EX 9000 FIELDS 2 old new', 'HGETEX @ PERSIST FIELDS 2 old new'],
  hsetnx: [...HASH, 'HSETNX @ old 5'],
  hincrby: [...HASH, 'HINCRBY @ old 5', 'HINCRBYFLOAT @ new 0.5'],
  hsetexFnx: [...HASH, 'HSETEX @ FNX KEEPTTL FIELDS 1 old 5'],
  hsetexLastField: [...HASH, 'HDEL @ new', 'HSETEX @ KEEPTTL FIELDS 1 old 5'],
  copy: [...HASH, 'COPY @ @2', 'RENAME @ @3', 'HDEL @2 new', 'HSET @2 x 1'],
  keywordAsKey: ['HSET fields f 1', 'HEXPIRE fields 9000 FIELDS 1 f', 'HINCRBY fields f 1'],
  sortField: [...HASH, 'RPUSH @l sortField', 'SET @out x', `SORT @l BY nosort GET ${TAG}*->old STORE @out`],
  sortTies: [`SADD @ ${MEMBERS}`, 'SORT @ BY @* ALPHA STORE @out'],
  sortNothing: ['SET @out x', 'SORT @ BY @* STORE @out'],
  lexRanges: [MIXED_SCORES, 'ZRANGESTORE @out @ - [m35 BYLEX', 'ZREMRANGEBYLEX @ - [m35'],
  geoTies: [
    `GEOADD @ ${times(50, (i) => `13 38 m${i}`).join(' ')}`,
    'SET @out x',
    'GEOSEARCHSTORE @out @ FROMLONLAT 13.1 38 BYRADIUS 50 km COUNT 9 STOREDIST',
  ],
  emptyReads: [
    GROUP,
    'XREADGROUP GROUP g a STREAMS @ >',
    'XREADGROUP GROUP g b STREAMS @ 0',
    'XREADGROUP GROUP g c BLOCK 1 STREAMS @ >',
    'XCLAIM @ g d 0 1-1',
    'XAUTOCLAIM @ g e 0 0',
  ],
  history: [...pending(6), 'XDEL @ 3-1', 'XREADGROUP GROUP g a STREAMS @ 0'],
  rewound: [...pending(6), 'XTRIM @ MAXLEN 0', 'XSETID @ 2-0', 'XADD @ 3-1 again 1'],
};
// Snapshots deliver the larger streams in pieces.
for (const n of [6, 2200]) {
  SCENARIOS[`deleted${n}`] = [...pending(n), `XDEL @ 1-1 4-1 ${n}-1`, `EXPIREAT @ ${FUTURE}`];
  SCENARIOS[`trimmed${n}`] = [...pending(n), 'XTRIM @ MAXLEN ~ 2 LIMIT 500', 'XTRIM @ MAXLEN 2'];
  SCENARIOS[`emptied${n}`] = [...pending(n), 'XTRIM @ MAXLEN 0'];
}

async function send(client: RespClient, ...lines: string[]) {
  const replies = await client.pipeline(lines.map((line) => line.split(' ')));
  expect(replies.filter((reply) => reply instanceof RespError)).toEqual([]);
  return replies.at(-1);
}

const waitFor = (client: RespClient, line: string, pattern: RegExp) =>
  until(
    line,
    async () => String(await send(client, line)),
    (reply) => pattern.test(reply),
  );

async function expireFields(client: RespClient, key: string, fields: string[]) {
  await send(client, `HPEXPIRE ${key} 1 FIELDS ${fields.length} ${fields.join(' ')}`);
  await waitFor(client, `HEXISTS ${key} ${fields[0]}`, /0/);
}

async function runScenarios(client: RespClient) {
  for (const [name, steps] of Object.entries(SCENARIOS)) {
    const batch: string[] = [];
    for (const step of steps) {
      const line = step.replaceAll('@', TAG + name);
      const [command, key, ...fields] = line.split(' ');
      if (command === 'expire') {
        await send(client, ...batch.splice(0));
        await expireFields(client, key!, fields);
      } else batch.push(line);
    }
    await send(client, ...batch);
  }
}

const READERS: Record<string, string> = {
  string: 'GET @',
  list: 'LRANGE @ 0 -1',
  set: 'SORT_RO @ ALPHA',
  zset: 'ZRANGE @ 0 -1 WITHSCORES',
  stream: 'XINFO STREAM @ FULL COUNT 0',
};

async function contents(client: RespClient) {
  const values: Record<string, string> = {};
  for (const key of (await send(client, 'KEYS *')) as string[]) {
    const type = String(await send(client, `TYPE ${key}`));
    const reads = [`PEXPIRETIME ${key}`];
    if (type === 'hash') {
      reads.push(`HLEN ${key}`);
      for (const field of ((await send(client, `HKEYS ${key}`)) as string[]).sort())
        reads.push(`ECHO ${field}`, `HGET ${key} ${field}`, `HPEXPIRETIME ${key} FIELDS 1 ${field}`);
    } else reads.push(READERS[type]!.replace('@', key));
    // Ignore a consumer's times and the layout of a stream's nodes, because no command can reproduce them on
    // a copy. A lag follows from the other fields, and Valkey 9.1.2 counts trimmed entries in it.
    values[key] = String(await client.pipeline(reads.map((line) => line.split(' ')))).replace(
      /(seen-time|active-time|radix-tree-\w+|lag),-?\d+/g,
      '$1',
    );
  }
  return values;
}

const running: { stop(): Promise<unknown> }[] = [];
afterEach(async () => {
  for (const server of running.splice(0)) await server.stop();
});

async function start(kind: string, ...options: string[]) {
  const all = ['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0', ...options];
  const server = kind === 'Valkey' ? await startValkey(valkey!, all) : await startKvasir(all);
  running.push(server);
  const client = await server.connect();
  await send(client, 'DEBUG SET-ACTIVE-EXPIRE 0');
  return { client, port: server.port };
}

async function startReplicated(kind: string) {
  const primary = await start('Kvasir');
  const replica = await start(kind);
  await send(replica.client, `REPLICAOF 127.0.0.1 ${primary.port}`);
  await linked(replica.client);
  return [primary.client, replica.client] as const;
}

for (const kind of ['Kvasir', 'Valkey']) {
  describe.skipIf(kind === 'Valkey' && valkey === undefined)(kind, () => {
    test('as a replica', async () => {
      const [primary, replica] = await startReplicated(kind);
      await runScenarios(primary);
      await send(primary, 'WAIT 1 0');
      expect(await contents(replica)).toEqual(await contents(primary));
      expect(await infoField(replica, 'unexpected_error_replies')).toBe('0');
    });

    test.each(['before', 'during'])('as a migration target, with writes %s the migration', async (when) => {
      const bus = await freePort();
      const patient = ['--cluster-node-timeout', '60000'];
      const { client: target, port } = await start(kind, ...memberOptions(bus), ...patient);
      const { client: source } = await start('Kvasir', ...memberOptions(await freePort()), ...patient);
      await send(source, 'CLUSTER ADDSLOTSRANGE 0 16383', `CLUSTER MEET 127.0.0.1 ${port} ${bus}`);
      const id = String(await send(target, 'CLUSTER MYID'));
      await waitFor(source, 'CLUSTER NODES', new RegExp(id));
      for (const node of [source, target]) await waitFor(node, 'CLUSTER INFO', /cluster_state:ok/);

      if (when === 'before') await runScenarios(source);
      const slot = await send(source, `CLUSTER KEYSLOT ${TAG}`);
      await send(
        source,
        'DEBUG SLOTMIGRATION PREVENT-PAUSE 1',
        `CLUSTER MIGRATESLOTS SLOTSRANGE ${slot} ${slot} NODE ${id}`,
      );
      await waitFor(source, 'CLUSTER GETSLOTMIGRATIONS', /waiting-to-pause/);
      if (when === 'during') await runScenarios(source);
      const expected = await contents(source);
      await send(source, 'DEBUG SLOTMIGRATION PREVENT-PAUSE 0');
      await waitFor(target, 'CLUSTER GETSLOTMIGRATIONS', /success/);
      expect(await contents(target)).toEqual(expected);
    });
  });
}

test('the append-only file, as logged and as rewritten in both forms', async () => {
  const { client } = await start('Kvasir', '--appendonly', 'yes');
  await runScenarios(client);
  const expected = await contents(client);
  await send(client, 'DEBUG LOADAOF');
  expect(await contents(client)).toEqual(expected);
  for (const preamble of ['no', 'yes']) {
    await send(client, `CONFIG SET aof-use-rdb-preamble ${preamble}`, 'BGREWRITEAOF');
    await waitFor(client, 'INFO persistence', /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/);
    await send(client, 'DEBUG LOADAOF');
    expect(await contents(client)).toEqual(expected);
  }
});

test("PFCOUNT's cache on a replica reaches no write, snapshot or promoted server", async () => {
  const [primary, replica] = await startReplicated('Kvasir');
  const cache = async (): Promise<unknown> => {
    await send(primary, 'WAIT 1 0');
    const uncached = await send(primary, 'GET p');
    expect(await send(replica, 'PFCOUNT p')).toBe(2);
    expect(await send(replica, 'GET p')).not.toEqual(uncached);
    return uncached;
  };
  await send(primary, 'PFADD p a b');
  await cache();
  await send(primary, 'BITOP OR copy p', 'WAIT 1 0');
  expect(await contents(replica)).toEqual(await contents(primary));

  const uncached = await cache();
  await send(replica, 'SAVE');
  expect(await send(replica, 'GET p')).toEqual(uncached);

  await cache();
  await send(replica, 'REPLICAOF NO ONE');
  expect(await send(replica, 'GET p')).toEqual(uncached);
});

test('HRANDFIELD finds the live fields among many expired ones', async () => {
  const { client } = await start('Kvasir');
  const expired = times(5000, (i) => `f${i}`);
  await send(client, `HSET h a 1 b 1 ${expired.join(' 0 ')} 0`);
  await expireFields(client, 'h', expired);
  const forms = {
    '': /^[ab]$/,
    1: /^[ab]$/,
    2: /^(a,b|b,a)$/,
    3000: /^(a,b|b,a)$/,
    9000: /^(a,b|b,a)$/,
    '9 WITHVALUES': /^(a,1,b,1|b,1,a,1)$/,
    '-50': /^[ab](,[ab]){49}$/,
  };
  const draw = async (form: string) => String((await send(client, `HRANDFIELD h ${form}`.trim())) ?? '');
  for (const [form, reply] of Object.entries(forms)) expect(await draw(form)).toMatch(reply);
  await send(client, 'HDEL h a b');
  for (const form of Object.keys(forms)) expect(await draw(form)).toBe('');
});
