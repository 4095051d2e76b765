/** Long commands run in slices: other clients are served meanwhile, but the commands still appear atomic. */
import { expect, onTestFinished, test } from 'vitest';
import { Random } from '../../interop/differential/random.js';
import { range } from '../../support/dataset.js';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same } from '../../support/replication.js';
import { encodeCommand, type RespArgument, type RespClient, RespError } from '../../support/resp-client.js';
import { SANITIZED } from '../../support/sanitized.js';

type Command = RespArgument[];
type Server = Awaited<ReturnType<typeof startKvasir>>;

/**
 * With a threshold of 1, a slice is a few elements, so a command takes many event loop iterations on any
 * machine.
 */
async function start(...options: string[]) {
  const server = await startKvasir([
    '--enable-debug-command',
    'yes',
    '--command-slice-threshold',
    '1',
    ...options,
  ]);
  onTestFinished(() => server.kill());
  return server;
}

const FILL: Record<string, string> = {
  list: "server.call('RPUSH', k, 'element ' .. i)",
  set: "server.call('SADD', k, 'member ' .. i)",
  hash: "server.call('HSET', k, 'field ' .. i, i)",
  zset: "server.call('ZADD', k, i, 'member ' .. i)",
  stream: "server.call('XADD', k, i .. '-1', 'field', i)",
  paths: "server.call('PHSET', k, i, 'FIELDS', 1, 'field', i)",
  vectors: "server.call('VADD', k, 'VALUES', 2, i % 89, i % 97, i, 'EF', 1, 'M', 4, 'SETATTR', '{}')",
  keys: "server.call('SET', k .. i, i)",
};
const fill = (type: string, size: number, key = type): Command => [
  'EVAL',
  `local k = KEYS[1] server.call('DEL', k) for i = 1, ${size} do ${FILL[type]} end`,
  1,
  key,
];

const SIZE = 6000;
const LONG: [type: string, command: string][] = [
  ['keys', 'KEYS keys*1'],
  ['hash', 'HGETALL hash'],
  ['hash', 'HKEYS hash'],
  ['hash', 'HVALS hash'],
  ['set', 'SMEMBERS set'],
  ['list', 'LRANGE list 1 -2'],
  ['list', 'LTRIM list 3000 3100'],
  ['zset', 'ZRANGE zset 0 -1 WITHSCORES'],
  ['zset', 'ZREVRANGEBYSCORE zset +inf 5'],
  ['zset', 'ZREMRANGEBYRANK zset 10 -10'],
  ['zset', 'ZREMRANGEBYSCORE zset -inf 5990'],
  ['stream', 'XRANGE stream - +'],
  ['stream', 'XREVRANGE stream + - COUNT 5000'],
  ['stream', 'XTRIM stream MAXLEN 150'],
  ['stream', 'XTRIM stream MINID 5850'],
  ['paths', 'PHPATHSCAN paths 0 COUNT 5000'],
  ['paths', 'PHPATHDEL paths 1 WITHSUBPATHS'],
  ['vectors', 'VSIM vectors ELE 1 COUNT 5000 FILTER 1'],
  ['vectors', 'VRANGE vectors - +'],
  ...['hash', 'set', 'list', 'zset', 'stream', 'paths', 'vectors'].flatMap((type): [string, string][] => [
    [type, `COPY ${type} copy`],
    [type, `DUMP ${type}`],
  ]),
];

/**
 * Blocks each client in BLPOP and then releases them all, so that their commands run in this order in one
 * event loop iteration.
 */
async function sendTogether(admin: RespClient, ...requests: [RespClient, ...Command[]][]) {
  const listed = async () => Number(await infoField(admin, 'blocked_clients'));
  await admin.send('DEL', 'gate');
  const others = await listed();
  for (const [index, [client, ...commands]] of requests.entries()) {
    client.write(Buffer.concat([['BLPOP', 'gate', 0], ...commands].map(encodeCommand)));
    await expect.poll(listed).toBe(others + index + 1);
  }
  await admin.send('RPUSH', 'gate', ...requests.map(() => 'open'));
  await Promise.allSettled(requests.map(([client]) => client.readReply()));
}

test('each long command lets other clients run, and gives the reply and the data of a whole run', async () => {
  const server = await start();
  const [client, other, admin] = [await server.connect(), await server.connect(), await server.connect()];
  for (const [type, text] of LONG) {
    const command = text.split(' ');
    const id = await client.send('CLIENT', 'ID');
    await client.pipeline([['FLUSHALL'], fill(type, SIZE)]);
    await sendTogether(admin, [client, command], [other, ['CLIENT', 'LIST', 'ID', `${id}`]]);
    expect(String(await other.readReply()), text).toMatch(/ flags=b /);
    const sliced = await client.readReply();
    const digest = await client.send('DEBUG', 'DIGEST');
    if (type !== 'keys' && /TRIM|ZREM|PHPATHDEL|COPY/.test(text))
      await client.pipeline([['FLUSHALL'], fill(type, SIZE)]);
    const [whole] = (await client.pipeline([['MULTI'], command, ['EXEC']]))[2] as unknown[];
    if (type === 'keys') for (const keys of [sliced, whole]) (keys as string[]).sort();
    expect(sliced, text).toEqual(whole);
    expect(await client.send('DEBUG', 'DIGEST'), text).toBe(digest);
  }
});

test.each<[string, Command]>([
  ['a write', ['HSET', 'hash', 'new', 1]],
  ['a deletion', ['DEL', 'hash']],
  ['a flush', ['FLUSHALL']],
  ['a script that does not declare the key', ['EVAL', "server.call('DEL', 'hash')", 1, 'other']],
  ['a reload', ['DEBUG', 'RELOAD']],
])('%s follows a long read, and so does its invalidation', async (_, command) => {
  const server = await start();
  const [reader, writer, admin] = [await server.connect(), await server.connect(), await server.connect()];
  await reader.pipeline([['HELLO', 3], ['CLIENT', 'TRACKING', 'ON'], fill('hash', SIZE)]);
  let received = '';
  reader.socket.on('data', (bytes) => {
    received += bytes;
  });
  await sendTogether(admin, [reader, ['HKEYS', 'hash']], [writer, command]);
  expect(await reader.readReply()).toHaveLength(SIZE);
  expect(await writer.readReply()).not.toBeInstanceOf(RespError);
  await reader.readPush();
  expect(received.indexOf('invalidate')).toBeGreaterThan(received.lastIndexOf('field '));
});

test('no client sees a half-done deletion or copy', async () => {
  const server = await start();
  const [client, other, admin] = [await server.connect(), await server.connect(), await server.connect()];
  const undeclared = (...args: string[]) => ['EVAL', 'return server.call(unpack(ARGV))', 1, 'other', ...args];
  for (const look of [(...args: string[]) => args, undeclared]) {
    await client.pipeline([fill('zset', SIZE), ['DEL', 'copy']]);
    await sendTogether(admin, [client, ['COPY', 'zset', 'copy']], [other, look('ZCARD', 'copy')]);
    expect([await client.readReply(), await other.readReply()]).toEqual([1, SIZE]);
    await sendTogether(admin, [client, ['ZREMRANGEBYRANK', 'zset', 0, -8]], [other, look('ZCARD', 'zset')]);
    expect([await client.readReply(), await other.readReply()]).toEqual([SIZE - 7, 7]);
  }
  await sendTogether(admin, [client, ['ZREMRANGEBYRANK', 'copy', 0, -4]], [other, ['SAVE']]);
  await Promise.all([client.readReply(), other.readReply()]);
  await server.restart({ crash: true });
  expect(await (await server.connect()).send('ZCARD', 'copy')).toBe(3);
});

test('KEYS lists the keys of one moment while writes go on', async () => {
  const server = await start();
  const [client, other, admin] = [await server.connect(), await server.connect(), await server.connect()];
  const id = await client.send('CLIENT', 'ID');
  await client.send(...fill('keys', SIZE));
  const renames = range(300).map((i) => ['RENAME', `keys${i + 1}`, `keys-renamed${i}`]);
  await sendTogether(
    admin,
    [client, ['KEYS', 'keys*']],
    [other, ...renames, ['CLIENT', 'LIST', 'ID', `${id}`]],
  );
  for (const _ of renames) expect(await other.readReply()).toBe('OK');
  expect(await other.readReply()).toMatch(/ flags=b /);
  expect(((await client.readReply()) as string[]).sort()).toEqual(
    range(SIZE)
      .map((i) => `keys${i + 1}`)
      .sort(),
  );
});

test('readers that never read or never stop delay no writer for good', async () => {
  const server = await start();
  const writer = await server.connect();
  await writer.send(...fill('list', 2000));
  for (const _ of range(3)) {
    const reader = await server.connect();
    reader.socket.pause();
    reader.write(Buffer.concat(range(2000).map(() => encodeCommand(['LRANGE', 'list', 0, -1]))));
  }
  const reads = async () =>
    Number(/calls=(\d+)/.exec((await infoField(writer, 'cmdstat_lrange', 'commandstats')) ?? '')?.[1]);
  await expect.poll(reads).toBeGreaterThan(0);
  for (const i of range(3)) expect(await writer.send('RPUSH', 'list', 'x')).toBe(2001 + i);
  expect(await reads()).toBeLessThan(6000);
});

test('a long reply is sent in pieces, and whole to a client that has closed its sending half', async () => {
  const server = await start();
  const [client, admin] = [await server.connect(), await server.connect()];
  const elements = range(2000).map((i) => `${i}`.padEnd(8192, '.'));
  await client.send('RPUSH', 'list', ...elements);
  await admin.send('CONFIG', 'RESETSTAT');
  client.socket.end(Buffer.concat([['LRANGE', 'list', 0, -1], ['PING']].map(encodeCommand)));
  expect(await client.readReply()).toEqual(elements);
  expect(await client.readReply()).toBe('PONG');
  await client.closed();
  const pieces = (elements.length * 8192) / (512 * 1024);
  expect(Number(await infoField(admin, 'total_writes_processed', 'stats'))).toBeGreaterThan(pieces);
});

test('a sliced copy fills a hash table of several huge pages', async () => {
  const client = await (await start('--command-slice-threshold', '10000')).connect();
  await client.send(...fill('hash', 250_000));
  expect(await client.send('COPY', 'hash', 'copy')).toBe(1);
  const [source, copy] = (await client.send('DEBUG', 'DIGEST-VALUE', 'hash', 'copy')) as string[];
  expect(copy).toBe(source);
});

test('a deletion completes when its client is killed, and an incomplete reply counts against the output limit', async () => {
  const server = await start('--client-output-buffer-limit', 'normal 100kb 0 0');
  const [client, other, admin] = [await server.connect(), await server.connect(), await server.connect()];
  const id = await client.send('CLIENT', 'ID');
  await client.pipeline([fill('zset', SIZE), fill('hash', SIZE)]);
  await sendTogether(
    admin,
    [client, ['ZREMRANGEBYRANK', 'zset', 0, -2]],
    [other, ['CLIENT', 'KILL', 'ID', `${id}`]],
  );
  expect(await other.readReply()).toBe(1);
  expect(await other.send('ZCARD', 'zset')).toBe(1);
  other.write(encodeCommand(['HGETALL', 'hash']));
  await other.closed();
  expect(await admin.send('HSET', 'hash', 'new', 1)).toBe(1);
  expect(await infoField(admin, 'client_output_buffer_limit_disconnections', 'stats')).toBe('1');
});

test.each<[string, Command[]]>([
  ['waits for a held key', [['RPUSH', 'list', 'sent']]],
  [
    'follows a queued command',
    [
      ['SMEMBERS', 'set'],
      ['RPUSH', 'list', 'sent'],
    ],
  ],
  [
    'follows a read that waits',
    [
      ['LRANGE', 'list', 0, -1],
      ['RPUSH', 'list', 'sent'],
    ],
  ],
])('a write that %s runs although its client has gone', async (_, commands) => {
  const server = await start();
  const [reader, writer, admin] = [await server.connect(), await server.connect(), await server.connect()];
  await admin.pipeline([fill('list', 10 * SIZE), fill('set', 100)]);
  await sendTogether(admin, [reader, ['LRANGE', 'list', 0, -1]], [writer, ...commands]);
  writer.socket.resetAndDestroy();
  await expect.poll(() => infoField(admin, 'connected_clients')).toBe('2');
  expect(await admin.send('LINDEX', 'list', -1)).toBe('sent');
});

test('a client that has ended its input waits for no slices, and stays ahead of later requests', async () => {
  const server = await start();
  const [reader, writer, admin] = [await server.connect(), await server.connect(), await server.connect()];
  await admin.send(...fill('list', 20 * SIZE));
  const read: Command = ['LRANGE', 'list', 0, -1];
  await sendTogether(
    admin,
    [reader, read],
    [writer, read, ['LSET', 'list', 0, 'x'], read, ['SET', 'key', 'old']],
  );
  await new Promise((resolve) => writer.socket.end(resolve));
  expect(await admin.send('GET', 'key')).toBe('old');
  expect(((await reader.readReply()) as string[])[0]).toBe('element 1');
});

test.for([
  { name: 'a queue', clients: 20, each: 1 },
  { name: 'a pipeline', clients: 1, each: 20 },
])(
  '$name of long commands does not take a slow loop iteration for each',
  async ({ clients, each }, { skip }) => {
    skip(SANITIZED && each > 1, 'a pipeline shares its wait only among commands of fewer than four slices');
    const server = await start('--command-slice-threshold', '10000');
    const [admin, ...readers] = await Promise.all(range(clients + 1).map(() => server.connect()));
    await admin!.send('RPUSH', 'list', ...range(10_000));
    const reads = range(each).map((): Command => ['LRANGE', 'list', 0, -1]);
    // Each sleep is read in a loop iteration of its own, because of the argument that follows it.
    const slow = range(15).flatMap((): Command[] => [
      ['DEBUG', 'SLEEP', 0.11],
      ['INFO', 'commandstats'],
      ['EXISTS', ...Array(330).fill('x'.repeat(100))],
    ]);
    const replies = admin!.pipeline(slow);
    await Promise.all(readers.map((reader) => reader.pipeline(reads)));
    expect((await replies).at(-2)).toContain('cmdstat_lrange:calls=20,');
  },
);

test('a long command gets as much time as clients whose requests are slow', async () => {
  const server = await start('--command-slice-threshold', '10000');
  const [client, ...others] = await Promise.all(range(4).map(() => server.connect()));
  await client!.send(...fill('zset', 300_000));
  let copied = false;
  let rounds = 0;
  // In a transaction a copy is not sliced, so each round takes twice the time that the long command needs.
  const whole: Command = ['COPY', 'zset', 'other', 'REPLACE'];
  const busy = async (other: RespClient) => {
    for (; !copied; rounds++) await other.pipeline([['MULTI'], whole, whole, ['EXEC']]);
  };
  const copy = client!.send('COPY', 'zset', 'copy').then(() => {
    copied = true;
  });
  await Promise.all([copy, ...others.map(busy)]);
  expect(rounds).toBeLessThan(20);
});

test('a queued command is counted and logged once', async () => {
  const server = await start('--commandlog-execution-slower-than', '0');
  const [first, second, admin] = [await server.connect(), await server.connect(), await server.connect()];
  await admin.pipeline([fill('set', SIZE), ['CONFIG', 'RESETSTAT']]);
  await sendTogether(admin, [first, ['SMEMBERS', 'set']], [second, ['SMEMBERS', 'set']]);
  await Promise.all([first.readReply(), second.readReply()]);
  expect(await infoField(admin, 'cmdstat_smembers', 'commandstats')).toMatch(/^calls=2,/);
  expect(await infoField(admin, 'keyspace_hits', 'stats')).toBe('2');
  expect(JSON.stringify(await admin.send('SLOWLOG', 'GET', 50)).match(/SMEMBERS/g)).toHaveLength(2);
});

test('blocked clients keep their order when the first one needs a held key', async () => {
  const server = await start();
  const [first, second] = [await server.connect(), await server.connect()];
  const [reader, writer, admin] = [await server.connect(), await server.connect(), await server.connect()];
  await admin.send(...fill('list', SIZE));
  first.write(encodeCommand(['BLMOVE', 'jobs', 'list', 'LEFT', 'RIGHT', 0]));
  await expect.poll(() => infoField(admin, 'blocked_clients')).toBe('1');
  second.write(encodeCommand(['BLPOP', 'jobs', 0]));
  await expect.poll(() => infoField(admin, 'blocked_clients')).toBe('2');
  await sendTogether(admin, [reader, ['LRANGE', 'list', 0, -1]], [writer, ['RPUSH', 'jobs', 'a', 'b']]);
  expect([await first.readReply(), await second.readReply()]).toEqual(['a', ['jobs', 'b']]);
  expect(await reader.readReply()).toHaveLength(SIZE);
});

/** Keeps a key in use by a long read from now on: whenever one read ends, the next is already queued. */
async function readWithoutPause(server: Server, command: Command) {
  const requests = [['CLIENT', 'REPLY', 'OFF'], ...range(20_000).map(() => command)];
  for (const _ of range(3)) (await server.connect()).write(Buffer.concat(requests.map(encodeCommand)));
  const admin = await server.connect();
  await expect.poll(() => infoField(admin, 'blocked_clients')).toBe('3');
}

test('fields expire and defragmentation runs while a hash is read without pause', async () => {
  const server = await start('--debug-force-defrag', 'yes');
  const admin = await server.connect();
  await admin.pipeline([
    ['DEBUG', 'SET-ACTIVE-EXPIRE', 0],
    fill('hash', SIZE),
    ['HPEXPIRE', 'hash', 1, 'FIELDS', 2, 'field 1', 'field 2'],
  ]);
  await readWithoutPause(server, ['HKEYS', 'hash']);
  await admin.pipeline([
    ['DEBUG', 'SET-ACTIVE-EXPIRE', 1],
    ['CONFIG', 'SET', 'activedefrag', 'yes'],
  ]);
  await expect.poll(() => admin.send('HLEN', 'hash')).toBe(SIZE - 2);
  await expect.poll(() => infoField(admin, 'active_defrag_hits')).not.toBe('0');
  expect(await infoField(admin, 'blocked_clients')).toBe('3');
});

async function startPair() {
  const primary = await start('--list-max-listpack-size', '8', '--repl-diskless-sync-delay', '0');
  const replica = await start('--list-max-listpack-size', '8', '--replicaof', '127.0.0.1', `${primary.port}`);
  const [onPrimary, onReplica] = [await primary.connect(), await replica.connect()];
  await onPrimary.send(...fill('list', SIZE));
  await linked(onReplica);
  await same(onPrimary, onReplica);
  return { primary, replica, onPrimary, onReplica };
}

test('a replica applies the postponed writes of a primary that has crashed', async () => {
  const { primary, onPrimary, onReplica } = await startPair();
  const pid = Number(await infoField(onReplica, 'process_id'));
  process.kill(pid, 'SIGSTOP');
  await onPrimary.pipeline([
    ['LTRIM', 'list', 0, 0],
    ['RPUSH', 'list', 'last'],
    ['SET', 'other', 1],
  ]);
  // Once PING is answered, the writes have been sent to the replica in an earlier event loop iteration.
  await onPrimary.send('PING');
  await primary.kill();
  process.kill(pid, 'SIGCONT');
  await expect.poll(() => infoField(onReplica, 'master_link_status')).toBe('down');
  expect([await onReplica.send('LINDEX', 'list', -1), await onReplica.send('GET', 'other')]).toEqual([
    'last',
    '1',
  ]);
});

test('a replica keeps up with writes to a key that its clients read without pause', async () => {
  const { replica, onPrimary, onReplica } = await startPair();
  await readWithoutPause(replica, ['LRANGE', 'list', 0, -1]);
  const reads = async () =>
    Number(
      /calls=(\d+)/.exec((await infoField(onReplica, 'cmdstat_lrange', 'commandstats')) ?? '')?.[1] ?? 0,
    );
  await onPrimary.pipeline(range(1000).map((i) => ['LSET', 'list', 0, `${i}`.padEnd(8000)]));
  const before = await reads();
  await expect.poll(() => onReplica.send('LINDEX', 'list', 0)).toMatch(/^999 /);
  expect((await reads()) - before).toBeLessThan(30);
});

function randomCommand(random: Random, serial: number): Command {
  const type = random.pick(['list', 'set', 'hash', 'zset', 'stream']);
  const [key, other] = [`${type}${random.int(0, 1)}`, `${type}${random.int(0, 1)}`];
  const n = random.int(0, 400);
  const ofType: Record<string, Command[]> = {
    list: [
      ['LRANGE', key, 0, -1],
      ['LTRIM', key, n, -n],
      ['LPUSH', key, serial],
      ['LLEN', key],
    ],
    set: [
      ['SMEMBERS', key],
      ['SADD', key, serial],
      ['SREM', key, `member ${n}`],
      ['SCARD', key],
    ],
    hash: [
      ['HKEYS', key],
      ['HSET', key, serial, 1],
      ['HEXPIRE', key, 1000, 'FIELDS', 1, `field ${n}`],
      ['HLEN', key],
    ],
    zset: [
      ['ZRANGE', key, 0, -1],
      ['ZREMRANGEBYRANK', key, n, 2 * n],
      ['ZADD', key, n, serial],
      ['ZCARD', key],
    ],
    stream: [
      ['XRANGE', key, '-', '+'],
      ['XTRIM', key, 'MINID', n],
      ['XDEL', key, `${n}-1`],
      ['XLEN', key],
    ],
  };
  if (random.chance(0.7)) return random.pick(ofType[type]!);
  return random.pick<Command>([
    fill(type, 700, key),
    fill(type, 700, key),
    ['COPY', key, other, 'REPLACE'],
    ['COPY', key, other, 'REPLACE'],
    ['RENAME', key, other],
    ['KEYS', '*'],
    ['EVAL', 'return server.call(unpack(ARGV))', 1, 'other', ...random.pick(ofType[type]!.slice(1))],
    random.pick<Command>([['SWAPDB', 0, 1], ['FLUSHDB'], ['EXPIRE', key, 1000], ['UNLINK', key]]),
  ]);
}

test('concurrent long commands equal a serial run, and so do a replica and the files', async () => {
  const small = ['--list-max-listpack-size', '8', '--stream-node-max-entries', '8'];
  const primary = await start(...small, '--appendonly', 'yes', '--debug-force-defrag', 'yes');
  const replica = await start(...small, '--replicaof', '127.0.0.1', `${primary.port}`);
  const serial = await (await start(...small, '--command-slice-threshold', '0')).connect();
  const [admin, monitor, onReplica] = [
    await primary.connect(),
    await primary.connect(),
    await replica.connect(),
  ];
  await admin.send('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
  await linked(onReplica);
  await monitor.send('MONITOR');

  const histories = new Map<number, { command: Command; reply: unknown }[]>();
  const steps = 200;
  await Promise.all(
    range(5).map(async (index) => {
      const [client, random] = [await primary.connect(), new Random(44, index)];
      const history: { command: Command; reply: unknown }[] = [];
      histories.set(client.socket.localPort!, history);
      for (const step of range(steps)) {
        const command = randomCommand(random, index * steps + step);
        if (random.chance(0.02)) await admin.send(random.pick(['BGSAVE', 'BGREWRITEAOF']));
        if (random.chance(0.1)) void onReplica.send('ZRANGE', 'zset0', 0, -1);
        history.push({ command, reply: await client.send(...command) });
      }
    }),
  );
  // MONITOR gives the order in which the commands took effect.
  for (let left = 5 * steps; left > 0;) {
    const port = /^[\d.]+ \[\d+ 127\.0\.0\.1:(\d+)\]/.exec(String(await monitor.readReply()))?.[1];
    const next = histories.get(Number(port))?.shift();
    if (next === undefined) continue;
    left--;
    const replies = [next.reply, await serial.send(...next.command)];
    if (/^(KEYS|HKEYS|SMEMBERS)$/.test(`${next.command[0]}`))
      for (const reply of replies) (reply as string[]).sort();
    expect(replies[0], next.command.join(' ')).toEqual(replies[1]);
  }
  const digest = await serial.send('DEBUG', 'DIGEST');
  expect(await admin.send('DEBUG', 'DIGEST')).toBe(digest);
  await same(admin, onReplica);
  await primary.restart({ crash: true });
  expect(await (await primary.connect()).send('DEBUG', 'DIGEST')).toBe(digest);
});
