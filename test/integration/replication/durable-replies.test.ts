/** Which replies wait with `durable-replication`, on a primary and its replicas outside a cluster. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parseInfo } from '../../../src/base/info-text.js';
import { DURABLE, QUICK_SYNC, shard, shows, start } from '../../support/durable-shard.js';
import { infoField, linked } from '../../support/replication.js';
import { RespError } from '../../support/resp-client.js';
import { WAIT_MS } from '../../support/timeouts.js';
import { findValkeyServer, startValkey } from '../../support/valkey.js';

describe('durable-replication outside a cluster', () => {
  test.each([
    ['one thread', []],
    ['I/O threads', ['--io-threads', '2', '--io-threads-always-active', 'yes']],
    ['an AOF', ['--appendonly', 'yes']],
  ])('holds a write and every reply that shows it, with %s', async (_, options) => {
    const { server, admin, stall, resume } = await shard(1, '--notify-keyspace-events', 'KEA', ...options);
    const [writer, reader, worker, script, subscriber] = await Promise.all(
      [1, 2, 3, 4, 5].map(() => server.connect()),
    );
    await subscriber!.send('SUBSCRIBE', '__keyspace@0__:key');
    const popped = worker!.send('BLPOP', 'queue', 0);
    await shows(admin, 'blocked_clients', 1);
    stall();
    const written = writer!.pipeline([
      ['SET', 'key', 'value'],
      ['RPUSH', 'queue', 'job'],
    ]);
    await shows(admin, 'durable_held_clients', 3);
    const read = reader!.send('GET', 'key');
    const evaluated = script!.send('EVAL', "return server.call('GET', 'key')", 0);
    await shows(admin, 'durable_held_clients', 5);
    expect(await admin.send('PING')).toBe('PONG');
    expect(await admin.send('GET')).toBeInstanceOf(RespError);
    resume();
    expect(await Promise.all([written, popped, read, evaluated])).toEqual([
      ['OK', 1],
      ['queue', 'job'],
      'value',
      'value',
    ]);
    expect(await subscriber!.readReply()).toEqual(['message', '__keyspace@0__:key', 'set']);
    expect(await infoField(admin, 'durable_held_bytes')).toBe('0');
    expect(Number(await infoField(admin, 'durable_wait_usec'))).toBeGreaterThan(0);
  });

  test.each([
    ['a message', [['SUBSCRIBE', '__keyspace@0__:key']], ['UNSUBSCRIBE']],
    ['a monitor line', [['MONITOR']], ['RESET']],
  ])('holds %s for a client that leaves its mode in the same iteration', async (_, enter, leave) => {
    const { server, admin, stall } = await shard(1, '--notify-keyspace-events', 'KEA');
    const [writer, listener] = [await server.connect(), await server.connect()];
    await listener.pipeline(enter);
    stall();
    // Both requests are in the sockets when the server continues.
    process.kill(server.pid, 'SIGSTOP');
    writer.send('SET', 'key', 'value').catch(() => {});
    await setImmediate();
    listener.pipeline([leave]).catch(() => {});
    await setImmediate();
    process.kill(server.pid, 'SIGCONT');
    await shows(admin, 'durable_held_clients', 2);
  });

  test('answers PING on subscribed and tracking connections while a write waits', async () => {
    const { server, admin, stall } = await shard(1);
    const [subscriber, tracker] = [await server.connect(), await server.connect()];
    await tracker.send('CLIENT', 'TRACKING', 'ON');
    stall();
    (await server.connect()).send('SET', 'key', 'value').catch(() => {});
    await shows(admin, 'durable_held_clients', 1);
    expect(await subscriber.send('SUBSCRIBE', 'channel')).toEqual(['subscribe', 'channel', 1]);
    expect(await subscriber.send('PING')).toEqual(['pong', '']);
    expect(await tracker.send('PING')).toBe('PONG');
  });

  test('a read waits only for the changes that it could show', async () => {
    const { server, admin, stall, resume } = await shard(1, '--enable-debug-command', 'yes');
    await admin.send('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
    const [writer, reader] = [await server.connect(), await server.connect()];
    // What comes before the stall, the change, the read, and whether the change concerns all keys.
    const cases: [string, string, string, boolean?][] = [
      ['PING', 'SET k 1', 'MGET calm k'],
      ['SET k 1', 'DEL k', 'EXISTS k'],
      ['SET k 1', 'EXPIRE k 100', 'TTL k'],
      ['SET j 1', 'RENAME j k', 'GET j'],
      ['SET k 1', 'MOVE k 1', 'GET k'],
      ['SET k 1 PX 20;DEBUG SLEEP 0.03', 'GET k', 'TYPE k'],
      ['HSET k f 1', 'HEXPIRE k 100 FIELDS 1 f', 'HTTL k FIELDS 1 f'],
      ['PING', 'MULTI;ZADD k 1 a;EXEC', 'ZUNION 2 j k'],
      ['PING', "EVAL server.call('SET','k',1) 0", 'GET k'],
      ['PING', 'XGROUP CREATE k g $ MKSTREAM', 'EXISTS k'],
      ['XADD k 1 f v;XGROUP CREATE k g 0', 'XREADGROUP GROUP g c STREAMS k >', 'XPENDING k g'],
      ['JSON.SET k $ 1', 'JSON.NUMINCRBY k $ 1', 'JSON.GET k'],
      ['BF.ADD k a', 'BF.ADD k b', 'BF.EXISTS k b'],
      ['PING', 'SET k 1', 'DBSIZE'],
      ['PING', 'FLUSHDB', 'GET calm', true],
      ['PING', 'SWAPDB 0 1', 'GET calm', true],
    ];
    const parse = (text: string) => text.split(';').map((command) => command.split(' '));
    for (const [before, change, read, concernsAll] of cases) {
      await writer.pipeline(parse(`FLUSHALL;SET calm 1;${before}`));
      stall();
      const written = writer.pipeline(parse(change));
      await shows(admin, 'durable_held_clients', 1);
      if (!concernsAll) expect(await reader.send('GET', 'calm')).toBe('1');
      const shown = reader.pipeline(parse(read));
      await expect.poll(() => infoField(admin, 'durable_held_clients'), { message: change }).toBe('2');
      resume();
      await Promise.all([written, shown]);
    }
  });

  test('a read that runs in slices waits only for its own key', async () => {
    const { server, admin, stall, resume } = await shard(1, '--command-slice-threshold', '100');
    const elements = Array.from({ length: 2000 }, (_, i) => `${i}`);
    for (const key of ['quiet', 'trimmed']) await admin.send('RPUSH', key, ...elements, 'last');
    stall();
    const removed = (await server.connect()).send('LREM', 'trimmed', 0, 'last');
    await shows(admin, 'durable_held_clients', 1);
    expect(await admin.send('LRANGE', 'quiet', 0, -2)).toEqual(elements);
    const read = (await server.connect()).send('LRANGE', 'trimmed', 0, -1);
    await shows(admin, 'durable_held_clients', 2);
    resume();
    expect(await Promise.all([removed, read])).toEqual([1, elements]);
  });

  test('clients that have closed while their replies are held do not fill maxclients', async () => {
    const { server, admin, stall } = await shard(1, '--maxclients', '6');
    stall();
    for (let i = 1; i <= 10; i++) {
      const client = await server.connect();
      client.send('SET', i, 1).catch(() => {});
      await expect.poll(() => admin.send('INFO', 'keyspace')).toContain(`keys=${i},`);
      client.close();
    }
    expect(await infoField(admin, 'rejected_connections')).toBe('0');
  });

  test('answers the EXEC of a refused transaction while a write waits', async () => {
    const { server, admin, stall } = await shard(1, '--cluster-node-timeout', '600000');
    stall();
    (await server.connect()).send('SET', 'key', 'value').catch(() => {});
    await shows(admin, 'durable_held_clients', 1);
    const [, , aborted] = await admin.pipeline([['MULTI'], ['GET'], ['EXEC']]);
    expect(aborted).toMatchObject({ message: expect.stringMatching(/^EXECABORT/) });
  });

  test('answers long pipelines in order, also before QUIT', async () => {
    const { server } = await shard(2, '--durable-replication-buffer-limit', '64kb');
    const clients = await Promise.all([1, 2, 3].map(() => server.connect()));
    const count = 20_000;
    const replies = await Promise.all(
      clients.map((client, i) => client.pipeline(Array.from({ length: count }, () => ['INCR', `n${i}`]))),
    );
    for (const some of replies) expect(some).toEqual(Array.from({ length: count }, (_, i) => i + 1));
    expect(await clients[0]!.pipeline([['INCR', 'n0'], ['QUIT']])).toEqual([count + 1, 'OK']);
    await clients[0]!.closed();
  });

  test('reads all of a huge pipeline while commits stall, and answers it in order', async () => {
    const { server, admin, stall, resume } = await shard(1);
    const writer = await server.connect();
    const count = 50_000;
    await writer.send('SET', 'n', 0);
    stall();
    const written = writer.pipeline(Array.from({ length: count }, () => ['INCR', 'n']));
    await expect.poll(() => admin.send('INFO', 'commandstats')).toContain(`cmdstat_incr:calls=${count},`);
    resume();
    expect(await written).toEqual(Array.from({ length: count }, (_, i) => i + 1));
  });

  test.each(['end', 'resetAndDestroy'] as const)(
    'runs a huge pipeline whole, and before later writes, after %s()',
    async (close) => {
      const { server, admin, stall, resume } = await shard(1);
      const [first, second] = [await server.connect(), await server.connect()];
      const count = 40_000;
      // Enlarges the TCP window, so that all of the pipeline reaches the server's socket.
      for (let i = 0; i < 8; i++) await first.send('EXISTS', 'w'.repeat(1_000_000 + i));
      await second.send('SET', 'n', 0);
      stall();
      const pipeline = `${'INCR n\r\n'.repeat(count)}SET x old\r\n`;
      await new Promise((resolve) => first.socket.write(pipeline, resolve));
      const sendQueue = () =>
        `${execFileSync('ss', ['-Htn', `sport = ${first.socket.localPort} and dport = ${server.port}`])}`.split(
          / +/,
        )[2];
      await expect.poll(sendQueue, { interval: 1 }).toBe('0');
      await expect
        .poll(() => admin.send('INFO', 'commandstats'), { interval: 1 })
        .toMatch(/incr:calls=\d{5}/);
      for (let i = 0; i < 20; i++) await admin.send('PING');
      await once(first.socket[close](), close === 'end' ? 'finish' : 'close');
      const written = second.send('SET', 'x', 'new');
      resume();
      await written;
      expect(await second.send('MGET', 'n', 'x')).toEqual([`${count}`, 'new']);
    },
  );

  test('reads a huge pipeline at once while commits lag, so that its end is seen', async () => {
    const { server, admin } = await start(...DURABLE);
    const heldAcks: (() => void)[] = [];
    let holdsAcks = false;
    const proxy = createServer((replica) => {
      const primary = connect(server.port, '127.0.0.1').setNoDelay();
      for (const socket of [primary, replica.setNoDelay()]) socket.on('error', () => {});
      primary.pipe(replica);
      replica.on('data', (bytes) =>
        holdsAcks ? heldAcks.push(() => primary.write(bytes)) : primary.write(bytes),
      );
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void proxy.close());
    await once(proxy, 'listening');
    await start(...DURABLE, '--replicaof', '127.0.0.1', `${(proxy.address() as AddressInfo).port}`);
    await shows(admin, 'durable_in_sync_replicas', 1);
    const [earlier, writer] = [await server.connect(), await server.connect()];
    holdsAcks = true;
    for (let i = 0; i < 300; i++) {
      earlier.send('SET', 'key', i).catch(() => {});
      await expect.poll(() => heldAcks.length, { interval: 1 }).toBeGreaterThan(i);
    }
    writer.socket.write('INCR n\r\n'.repeat(30_000));
    for (const release of heldAcks.splice(0)) {
      release();
      await admin.send('PING');
      await setTimeout(5);
    }
    expect(await admin.send('INFO', 'commandstats')).toContain('cmdstat_incr:calls=30000,');
  });

  test('runs all of a bulk load whose client leaves during a slow commit', async () => {
    const { server, admin, stall, resume } = await shard(1);
    const writer = await server.connect();
    stall();
    writer.write(`SET first ${'x'.repeat(20_000)}\r\n`);
    await shows(admin, 'durable_held_clients', 1);
    writer.socket.end(`RPUSH order ${'x'.repeat(1000)}\r\n`.repeat(2000));
    await expect.poll(() => infoField(admin, 'cmdstat_rpush', 'commandstats')).toMatch(/^calls=2000,/);
    resume();
  });

  test('goes on without a stalled replica, and takes it back', async () => {
    const { server, admin, stall, resume } = await shard(1);
    await admin.send('CONFIG', 'SET', 'cluster-node-timeout', 500);
    stall();
    expect(await (await server.connect()).send('SET', 'key', 'value')).toBe('OK');
    expect(await infoField(admin, 'slave0')).toMatch(/,in_sync=0$/);
    resume();
    await shows(admin, 'durable_in_sync_replicas', 1);
  });

  test('closes the connection of a write with too few copies, and refuses later ones', async () => {
    const { server, admin, stall } = await shard(1, '--min-replicas-to-write', '1');
    const writer = await server.connect();
    stall();
    await admin.send('CONFIG', 'SET', 'cluster-node-timeout', 500);
    await expect(writer.send('SET', 'first', 'value')).rejects.toThrow(/closed|ECONNRESET/);
    expect(String(((await admin.send('SET', 'second', 'value')) as RespError).message)).toMatch(
      /^NOREPLICAS/,
    );
    await admin.send('CONFIG', 'SET', 'cluster-node-timeout', 600_000);
    const read = (await server.connect()).send('MGET', 'first', 'second');
    await shows(admin, 'durable_held_clients', 1);
    await admin.send('CONFIG', 'SET', 'min-replicas-to-write', 0);
    expect(await read).toEqual(['value', null]);
  });

  test('evicts no key for replies that are held', async () => {
    const { server, admin, stall } = await shard(1, '--maxmemory-policy', 'allkeys-lru');
    await admin.send('RPUSH', 'list', ...Array.from({ length: 500 }, () => 'x'.repeat(1000)));
    const readers = await Promise.all(Array.from({ length: 40 }, () => server.connect()));
    await admin.send(
      'CONFIG',
      'SET',
      'maxmemory',
      Number(await infoField(admin, 'used_memory')) + 10_000_000,
    );
    stall();
    void (await server.connect()).send('RPUSH', 'list', 'held').catch(() => {});
    await shows(admin, 'durable_held_clients', 1);
    for (const reader of readers) void reader.send('LRANGE', 'list', 0, -1).catch(() => {});
    await shows(admin, 'durable_held_clients', 41);
    expect(await infoField(admin, 'evicted_keys')).toBe('0');
  });

  test('answers reads of committed data with too few copies, also if keys are due to expire or be evicted', async () => {
    const { admin } = await shard(1, '--maxmemory-policy', 'allkeys-lru', '--enable-debug-command', 'yes');
    await admin.send('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
    await admin.send('SET', 'key', 'value');
    await admin.send('PFADD', 'visitors', 'a');
    await admin.send('SET', 'expiring', 'value', 'PX', 50);
    await admin.send('HSETEX', 'hash', 'PX', 50, 'FIELDS', 1, 'field', 'value');
    await admin.send('CONFIG', 'SET', 'min-replicas-to-write', 2);
    await admin.send('DEBUG', 'SET-ACTIVE-EXPIRE', 1);
    await expect.poll(() => admin.send('GET', 'expiring')).toBeNull();
    await expect.poll(() => admin.send('HGET', 'hash', 'field')).toBeNull();
    expect(await admin.send('PFCOUNT', 'visitors')).toBe(1);
    await admin.send('CONFIG', 'SET', 'maxmemory', 1);
    expect(await admin.send('GET', 'key')).toBe('value');
    await admin.send('CONFIG', 'SET', 'maxmemory', 0, 'min-replicas-to-write', 1);
    await expect.poll(() => admin.send('DBSIZE')).toBe(2);
  });

  test('closes the connections of held replies when the primary is demoted', async () => {
    const { server, admin, stall } = await shard(1);
    const writer = await server.connect();
    stall();
    const written = expect(writer.send('SET', 'key', 'value')).rejects.toThrow(/closed|ECONNRESET/);
    await shows(admin, 'durable_held_clients', 1);
    expect(await admin.send('REPLICAOF', '127.0.0.1', (await start()).server.port)).toBe('OK');
    await written;
  });

  test('releases held replies when it is switched off', async () => {
    const { server, admin, stall } = await shard(1);
    stall();
    const written = (await server.connect()).send('SET', 'key', 'value');
    await shows(admin, 'durable_held_clients', 1);
    await admin.send('CONFIG', 'SET', 'durable-replication', 'no');
    expect(await written).toBe('OK');
    expect(await infoField(admin, 'durable_replication')).toBe('off');
  });

  test('keeps a replica from showing a write that another one lacks', async () => {
    const { server, admin, replicas, stall, resume } = await shard(2);
    const other = replicas[1]!;
    // A later offset may include the announcement of this commit, which is not announced in turn.
    const [, info] = await admin.pipeline([
      ['SET', 'key', 'old'],
      ['INFO', 'replication'],
    ]);
    const committed = Number(parseInfo(`${info}`).master_repl_offset);
    await expect
      .poll(async () => Number(await infoField(other.admin, 'durable_commit_offset')))
      .toBeGreaterThanOrEqual(committed);
    stall();
    const written = (await server.connect()).send('SET', 'new', 'value');
    await expect.poll(() => infoField(other.admin, 'db0')).toMatch(/^keys=2,/);
    const read = (await other.server.connect()).send('GET', 'new');
    await shows(other.admin, 'durable_held_clients', 1);
    resume();
    expect([await written, await read]).toEqual(['OK', 'value']);
  });

  test('answers PUBLISH on a replica whose primary has failed with uncommitted writes', async () => {
    const { server, admin, replicas, stall } = await shard(2);
    const other = replicas[1]!;
    await admin.send('SET', 'key', 'old');
    expect(await other.admin.send('GET', 'key')).toBe('old');
    await expect
      .poll(async () => Number(await infoField(other.admin, 'durable_commit_offset')), { timeout: WAIT_MS })
      .toBeGreaterThan(0);
    stall();
    (await server.connect()).send('SET', 'new', 'value').catch(() => {});
    await expect.poll(() => infoField(other.admin, 'db0'), { timeout: WAIT_MS }).toMatch(/^keys=2,/);
    await server.kill();
    await shows(other.admin, 'master_link_status', 'down');
    expect(await other.admin.pipeline([['PUBLISH', '__sentinel__:hello', 'x'], ['PING']])).toEqual([
      0,
      'PONG',
    ]);
  });

  test('waits for each of two replicas with the same address', async () => {
    const { server, admin } = await start(...DURABLE);
    const options = [
      ...DURABLE,
      '--replicaof',
      '127.0.0.1',
      `${server.port}`,
      '--replica-announce-port',
      '7000',
    ];
    const first = await start(...options);
    await shows(admin, 'durable_in_sync_replicas', 1);
    await start(...options);
    await shows(admin, 'durable_in_sync_replicas', 2);
    process.kill(first.server.pid, 'SIGSTOP');
    const written = (await server.connect()).send('SET', 'key', 'value');
    await shows(admin, 'durable_held_clients', 1);
    process.kill(first.server.pid, 'SIGCONT');
    expect(await written).toBe('OK');
  });

  const valkey = findValkeyServer();

  test.skipIf(valkey === undefined)('waits for a Valkey replica, and follows a Valkey primary', async () => {
    const { server, admin } = await start(...DURABLE);
    const peer = await startValkey(valkey!, [...QUICK_SYNC, '--replicaof', '127.0.0.1', `${server.port}`]);
    try {
      const remote = await peer.connect();
      await shows(admin, 'durable_in_sync_replicas', 1);
      for (let i = 0; i < 50; i++) {
        await admin.send('SET', 'key', i);
        expect(await remote.send('GET', 'key')).toBe(`${i}`);
      }
      await remote.send('REPLICAOF', 'NO', 'ONE');
      await admin.send('REPLICAOF', '127.0.0.1', peer.port);
      await linked(admin);
      await remote.send('SET', 'key', 'from Valkey');
      await expect.poll(() => admin.send('GET', 'key')).toBe('from Valkey');
    } finally {
      await peer.stop();
    }
  });

  test.skipIf(valkey === undefined)('serves reads after its Valkey primary was promoted', async () => {
    const { server, admin } = await shard(1);
    const peer = await startValkey(valkey!, [...QUICK_SYNC, '--replicaof', '127.0.0.1', `${server.port}`]);
    try {
      const remote = await peer.connect();
      await linked(remote);
      const chained = await start(...DURABLE, '--replicaof', '127.0.0.1', `${peer.port}`);
      await linked(chained.admin);
      const offset = Number(await infoField(admin, 'master_repl_offset'));
      await admin.send('SET', 'key', 'old');
      await expect
        .poll(async () => Number(await infoField(chained.admin, 'durable_commit_offset')), {
          timeout: WAIT_MS,
        })
        .toBeGreaterThan(offset);
      await remote.send('REPLICAOF', 'NO', 'ONE');
      await remote.send('CONFIG', 'SET', 'repl-ping-replica-period', 1);
      await remote.send('SET', 'key', 'new');
      await chained.admin.send('CONFIG', 'SET', 'cluster-node-timeout', 100);
      const read = async () => (await chained.server.connect()).send('GET', 'key').catch(() => null);
      await expect.poll(read, { timeout: WAIT_MS }).toBe('new');
    } finally {
      await peer.stop();
    }
  });
});
