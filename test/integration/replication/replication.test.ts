/** Replication between Kvasir servers: every kind of sync, and its failures. */
import { readdirSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { dataset } from '../../support/dataset.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField, Load, linked, same, until } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';

interface Member {
  server: RunningKvasir;
  client: RespClient;
}

const OPTIONS = ['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0'];

describe('a replica of Kvasir', () => {
  const ends: (() => Promise<void>)[] = [];
  afterEach(async () => {
    for (const end of ends.splice(0).reverse()) await end();
  });

  async function start(...options: string[]): Promise<Member> {
    const server = await startKvasir([...OPTIONS, ...options]);
    ends.push(() => server.kill());
    return { server, client: await server.connect() };
  }

  const follow = (replica: Member, primary: Member) =>
    replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);

  for (const diskless of ['yes', 'no']) {
    for (const load of ['disabled', 'on-empty-db', 'swapdb', 'flush-before-load']) {
      test(`follows under load: diskless sync ${diskless}, diskless load ${load}`, async () => {
        const primary = await start('--repl-diskless-sync', diskless);
        const replica = await start('--repl-diskless-load', load);
        await primary.client.pipeline(dataset());
        // Elements that do not fit into the loader's read-ahead buffer.
        const long = ['a', 'b'].map((letter, i) => letter.repeat((1 + 2 * i) << 20));
        await primary.client.pipeline([
          ['SADD', 'long:set', ...long],
          ['HSET', 'long:hash', ...long],
          ['ZADD', 'long:zset', 1, long[0]!, 2, long[1]!],
          ['RPUSH', 'long:list', ...long],
          ['XADD', 'long:stream', '1-1', ...long],
        ]);
        await replica.client.send('SET', 'old', 'data');
        const writes = new Load(await primary.server.connect());
        await follow(replica, primary);
        await linked(replica.client);
        await writes.stop();
        await same(primary.client, replica.client);
        expect(await replica.client.send('EXISTS', 'old')).toBe(0);
        expect(readdirSync(replica.server.directory).filter((name) => name.startsWith('temp-'))).toEqual([]);
      });
    }
  }

  test('refuses no client while it loads a small file', async () => {
    const primary = await start();
    const replica = await start();
    await primary.client.send('SET', 'key', 'new');
    await replica.client.send('SET', 'key', 'old');
    await follow(replica, primary);
    const seen = new Set<unknown>();
    while (!seen.has('new')) seen.add(await replica.client.send('GET', 'key'));
    expect([...seen]).toEqual(['old', 'new']);
  });

  test('over two channels', async () => {
    const dual = ['--dual-channel-replication-enabled', 'yes'];
    const primary = await start(...dual);
    const replica = await start(...dual);
    await primary.client.pipeline(dataset());
    const writes = new Load(await primary.server.connect());
    await follow(replica, primary);
    await linked(replica.client);
    await writes.stop();
    await same(primary.client, replica.client);
    await expect
      .poll(() => replica.server.log)
      .toContain('Dual channel replication: Successfully streamed replication data into memory');
  });

  test('serves old data of the same replication id during the sync (swapdb)', async () => {
    const primary = await start('--rdb-key-save-delay', '500');
    const replica = await start('--repl-diskless-load', 'swapdb');
    await primary.client.send('DEBUG', 'POPULATE', '2000', 'key', '100');
    await primary.client.send('SET', 'mark', 'old');
    await follow(replica, primary);
    await linked(replica.client);
    // The link stays down until the backlog no longer covers the replica's offset.
    await primary.client.send('CONFIG', 'SET', 'repl-backlog-size', '16384');
    await replica.client.send('REPLICAOF', '127.0.0.1', '1');
    await primary.client.send('SET', 'mark', 'new');
    await primary.client.send('DEBUG', 'POPULATE', '2000', 'more', '100');
    await primary.client.pipeline([...Array(200).keys()].map((i) => ['SET', `fill:${i}`, 'x'.repeat(1000)]));
    await follow(replica, primary);
    await until(
      'loading',
      () => infoField(replica.client, 'async_loading'),
      (loading) => loading === '1',
    );
    expect(await replica.client.send('GET', 'mark')).toBe('old');
    expect(await replica.client.send('REPLICAOF', 'NO', 'ONE')).toMatchObject({
      message: 'LOADING Valkey is loading the dataset in memory',
    });
    await linked(replica.client);
    expect(await infoField(replica.client, 'async_loading')).toBe('0');
    await same(primary.client, replica.client);
    expect(await replica.client.send('GET', 'mark')).toBe('new');
  });

  test('a paused replica reads the stream without applying it', async () => {
    const primary = await start();
    const replica = await start('--replicaof', `127.0.0.1 ${primary.server.port}`);
    await linked(replica.client);
    await primary.client.send('SET', 'key', 'before');
    await same(primary.client, replica.client);
    const offset = async (member: Member, name: string) => Number(await infoField(member.client, name));
    // A single postponed command, and a transaction that is postponed as a whole.
    for (const batch of [[['SET', 'key', 'after']], [['MULTI'], ['INCR', 'n'], ['INCR', 'n'], ['EXEC']]]) {
      const before = await offset(replica, 'slave_repl_offset');
      await replica.client.send('CLIENT', 'PAUSE', '100000', 'WRITE');
      await primary.client.pipeline(batch);
      const sent = await offset(primary, 'master_repl_offset');
      await until(
        'what was read',
        () => offset(replica, 'slave_read_repl_offset'),
        (at) => at >= sent,
      );
      expect(await offset(replica, 'slave_repl_offset')).toBe(before);
      await replica.client.send('CLIENT', 'UNPAUSE');
      await same(primary.client, replica.client);
    }
    expect(await replica.client.send('MGET', 'key', 'n')).toEqual(['after', '2']);
    expect(await offset(replica, 'slave_read_repl_offset')).toBe(await offset(replica, 'slave_repl_offset'));
  });

  test('a replica of a replica has the same offsets', async () => {
    const first = await start();
    const second = await start('--replicaof', `127.0.0.1 ${first.server.port}`);
    const third = await start('--replicaof', `127.0.0.1 ${second.server.port}`);
    await linked(third.client);
    const writes = new Load(await first.server.connect());
    await writes.waitForCommands(400);
    await second.client.send('CLIENT', 'KILL', 'TYPE', 'primary');
    await linked(second.client);
    await writes.stop();
    await same(first.client, second.client);
    await same(first.client, third.client);
    expect(await infoField(third.client, 'master_replid')).toBe(
      await infoField(first.client, 'master_replid'),
    );
    // The promoted replica continues the history, and so does its own replica.
    await second.client.send('REPLICAOF', 'NO', 'ONE');
    await linked(third.client);
    await second.client.send('SET', 'promoted', 'yes');
    await same(second.client, third.client);
    expect(await infoField(second.client, 'sync_full')).toBe('1');
  });

  test('misses nothing while a script keeps it busy', async () => {
    const primary = await start();
    const replica = await start('--busy-reply-threshold', '50');
    const writes = new Load(await primary.server.connect());
    await follow(replica, primary);
    await linked(replica.client);
    const other = await replica.server.connect();
    const script = replica.client.send('EVAL', 'for i = 1, 700000000 do end return 1', 0);
    await expect.poll(() => other.send('GET', 'k')).toBeInstanceOf(RespError);
    expect(await script).toBe(1);
    await writes.stop();
    await same(primary.client, replica.client);
    expect(replica.server.log).not.toContain('CRITICAL');
    expect(await infoField(replica.client, 'unexpected_error_replies')).toBe('0');
  });

  test('counts for min-replicas-to-write as soon as it is online', async () => {
    const primary = await start('--min-replicas-to-write', '1');
    for (let round = 0; round < 3; round++) {
      const replica = await start();
      expect(await primary.client.send('SET', 'k', round)).toBeInstanceOf(RespError);
      await follow(replica, primary);
      while (!/state=online/.test(String(await primary.client.send('INFO', 'replication'))));
      expect(await primary.client.send('SET', 'k', round)).toBe('OK');
      await replica.server.kill();
      await expect.poll(() => infoField(primary.client, 'connected_slaves')).toBe('0');
    }
  });

  test('commands pipelined after WAIT run when the replica has acknowledged', async () => {
    const primary = await start();
    const replica = await start();
    await follow(replica, primary);
    await linked(replica.client);
    const clients = await Promise.all(Array.from({ length: 8 }, () => primary.server.connect()));
    await Promise.all(
      clients.map(async (client, writerIndex) => {
        for (let i = 0; i < 100; i++) {
          const replies = await client.pipeline([
            ['SET', `key:${writerIndex}`, i],
            ['WAIT', 1, 0],
            ['GET', `key:${writerIndex}`],
            ['ECHO', `${writerIndex}:${i}`],
          ]);
          expect(replies).toEqual(['OK', 1, String(i), `${writerIndex}:${i}`]);
        }
      }),
    );
  });

  test('REPLICAOF shows in CONFIG, and NO ONE clears it', async () => {
    const replica = await start();
    await replica.client.send('REPLICAOF', 'localhost', '1');
    expect(await replica.client.send('CONFIG', 'GET', 'replicaof')).toEqual(['replicaof', 'localhost 1']);
    expect(await infoField(replica.client, 'role')).toBe('slave');
    expect(await infoField(replica.client, 'master_link_status')).toBe('down');
    expect(await replica.client.send('REPLICAOF', 'localhost', '1')).toBe(
      'OK Already connected to specified master',
    );
    expect(await replica.client.send('SLAVEOF', 'no', 'one')).toBe('OK');
    expect(await replica.client.send('CONFIG', 'GET', 'replicaof')).toEqual(['replicaof', '']);
    expect(await replica.client.send('REPLICAOF', 'host', '65536')).toMatchObject({
      message: 'ERR Invalid master port',
    });
  });

  test('that may not serve stale data refuses EXEC of a transaction that reads', async () => {
    const replica = await start('--replica-serve-stale-data', 'no');
    const other = await replica.server.connect();
    await replica.client.send('SET', 'key', '1');
    for (const queued of [['GET', 'key'], ['PING']]) {
      await replica.client.send('MULTI');
      expect(await replica.client.send(...(queued as [string]))).toBe('QUEUED');
      await other.send('REPLICAOF', '127.0.0.1', '1');
      expect(await replica.client.send('EXEC')).toMatchObject({
        message: expect.stringMatching(/^EXECABORT Transaction discarded because of: MASTERDOWN/),
      });
      await other.send('REPLICAOF', 'NO', 'ONE');
    }
    // A command that a stale replica allows is also allowed in a transaction.
    await replica.client.send('MULTI');
    await replica.client.send('CONFIG', 'GET', 'port');
    await other.send('REPLICAOF', '127.0.0.1', '1');
    expect(await replica.client.send('EXEC')).toEqual([['port', String(replica.server.port)]]);
    other.close();
  });

  test('that is writable counts the keys on which clients have set a deadline', async () => {
    const replica = await start('--replica-read-only', 'no');
    await replica.client.send('REPLICAOF', '127.0.0.1', '1');
    await replica.client.send('DEBUG', 'SET-ACTIVE-EXPIRE', '0');
    for (let i = 0; i < 10; i++) await replica.client.send('SET', `key:${i}`, 'v', 'EX', '100');
    expect(await infoField(replica.client, 'slave_expires_tracked_keys')).toBe('10');
    await replica.client.send('REPLICAOF', 'NO', 'ONE');
    expect(await infoField(replica.client, 'slave_expires_tracked_keys')).toBe('10');
    await replica.client.send('DEBUG', 'SET-ACTIVE-EXPIRE', '1');
    await until(
      'keys',
      () => infoField(replica.client, 'slave_expires_tracked_keys'),
      (n) => n === '0',
    );
  });

  test('reports its buffered replication stream, and frees it when the sync is abandoned', async () => {
    const dual = ['--dual-channel-replication-enabled', 'yes'];
    const primary = await start(...dual);
    const replica = await start(...dual);
    await primary.client.send('DEBUG', 'POPULATE', '1000');
    await primary.client.send('CONFIG', 'SET', 'rdb-key-save-delay', '1000000');
    await follow(replica, primary);
    await until(
      'channel',
      () => infoField(primary.client, 'slave1'),
      (line) => line?.includes('state=bg_transfer') === true,
    );
    for (let i = 0; i < 10; i++) await primary.client.send('SET', 'key', 'x'.repeat(100_000));
    const kept = (name: string) =>
      until(
        name,
        async () => Number(await infoField(replica.client, name)),
        (n) => n > 1_000_000,
      );
    for (const name of ['replicas_repl_buffer_size', 'mem_replicas_repl_buffer', 'used_memory_overhead'])
      await kept(name);
    expect(await infoField(replica.client, 'mem_total_replication_buffers')).toBe(
      await infoField(replica.client, 'mem_replicas_repl_buffer'),
    );
    await replica.client.send('REPLICAOF', 'NO', 'ONE');
    await until(
      'freed',
      async () => Number(await infoField(replica.client, 'lazyfreed_objects')),
      (n) => n > 0,
    );
    expect(await infoField(replica.client, 'mem_replicas_repl_buffer')).toBe('0');
    await primary.server.logged(/Background RDB transfer error/);
  });

  for (const dual of ['no', 'yes']) {
    test(`of a replica begins in the database that the stream is in (dual channel: ${dual})`, async () => {
      const options = ['--dual-channel-replication-enabled', dual];
      const [primary, middle, last] = [
        await start(...options),
        await start(...options),
        await start(...options),
      ];
      await follow(middle, primary);
      await linked(middle.client);
      await primary.client.send('SELECT', '9');
      await primary.client.send('SET', 'before', '1');
      await same(primary.client, middle.client);
      await follow(last, middle);
      await linked(last.client);
      // The replication stream does not repeat the SELECT, so `last` must have learned the database from its
      // full sync.
      await primary.client.send('SET', 'after', '2');
      await same(primary.client, middle.client);
      await same(middle.client, last.client);
      await last.client.send('SELECT', '9');
      expect(await last.client.send('MGET', 'before', 'after')).toEqual(['1', '2']);
    });
  }
});

/** A fake primary with scripted replies, line by line. */
class FakePrimary {
  readonly #server: Server;
  readonly connections: Socket[] = [];
  received = '';

  private constructor(
    server: Server,
    readonly port: number,
  ) {
    this.#server = server;
  }

  static async start(answer: (line: string, socket: Socket) => void): Promise<FakePrimary> {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const fakePrimary = new FakePrimary(server, (server.address() as { port: number }).port);
    server.on('connection', (socket) => {
      fakePrimary.connections.push(socket);
      socket.on('error', () => {});
      let rest = '';
      socket.on('data', (chunk) => {
        fakePrimary.received += chunk.toString('latin1');
        rest += chunk.toString('latin1');
        // Splits the input into commands and their arguments.
        for (;;) {
          const match = /^\n*\*(\d+)\r\n/.exec(rest);
          if (match === null) return;
          const words: string[] = [];
          let at = match[0].length;
          for (let i = 0; i < Number(match[1]); i++) {
            const head = /^\$(\d+)\r\n/.exec(rest.slice(at));
            if (head === null) return;
            at += head[0].length;
            words.push(rest.slice(at, at + Number(head[1])));
            at += Number(head[1]) + 2;
          }
          if (at > rest.length) return;
          rest = rest.slice(at);
          answer(words.join(' '), socket);
        }
      });
    });
    return fakePrimary;
  }

  async stop(): Promise<void> {
    for (const socket of this.connections) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

describe('a replica of a fake primary', () => {
  const ends: (() => Promise<void>)[] = [];
  afterEach(async () => {
    for (const end of ends.splice(0).reverse()) await end();
  });

  const ID = 'a'.repeat(40);
  const MARK = 'b'.repeat(40);
  /** An empty RDB: only the EOF opcode, without a checksum. */
  const EMPTY = `VALKEY080\xff${'\0'.repeat(8)}`;

  async function syncWithFake(
    onPsync: (socket: Socket) => void,
    ...options: string[]
  ): Promise<{ replica: RunningKvasir; client: RespClient; fakePrimary: FakePrimary }> {
    const fakePrimary = await FakePrimary.start((line, socket) => {
      if (line === 'PING') socket.write('+PONG\r\n');
      else if (line.startsWith('PSYNC')) onPsync(socket);
      else if (!line.startsWith('REPLCONF ACK')) socket.write('+OK\r\n');
    });
    ends.push(() => fakePrimary.stop());
    const replica = await startKvasir([...OPTIONS, ...options]);
    ends.push(() => replica.kill());
    const client = await replica.connect();
    await client.send('SET', 'old', 'data');
    await client.send('REPLICAOF', '127.0.0.1', fakePrimary.port);
    return { replica, client, fakePrimary };
  }

  const answer = (...parts: string[]) => Buffer.from(parts.join(''), 'latin1');

  for (const load of ['disabled', 'flush-before-load', 'swapdb']) {
    test(`what stands right behind the data set is executed: ${load}`, async () => {
      const { client } = await syncWithFake(
        (socket) =>
          socket.write(
            answer(
              `+FULLRESYNC ${ID} 1000\r\n\r\n\n$EOF:${MARK}\r\n${EMPTY}${MARK}`,
              '*2\r\n$6\r\nSELECT\r\n$1\r\n2\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n',
            ),
          ),
        '--repl-diskless-load',
        load,
      );
      await linked(client);
      await until(
        'offset',
        () => infoField(client, 'slave_repl_offset'),
        (offset) => offset === '1050',
      );
      await client.send('SELECT', '2');
      expect(await client.send('GET', 'k')).toBe('v');
      await client.send('SELECT', '0');
      expect(await client.send('EXISTS', 'old')).toBe(0);
    });

    test(`a data set that is cut short is thrown away, and asked for again: ${load}`, async () => {
      let times = 0;
      const { client, replica } = await syncWithFake(
        (socket) => {
          times++;
          const whole = `+FULLRESYNC ${ID} 1000\r\n$EOF:${MARK}\r\n${EMPTY}${MARK}`;
          if (times > 1) socket.write(answer(whole));
          else socket.end(answer(whole.slice(0, -50)));
        },
        '--repl-diskless-load',
        load,
      );
      await linked(client);
      expect(times).toBe(2);
      await expect.poll(() => replica.log).toMatch(/Failed to load RDB|Error downloading RDB/);
    });
  }

  test('an incompatible RDB leaves the old data', async () => {
    const { client, replica } = await syncWithFake(
      (socket) => socket.write(answer(`+FULLRESYNC ${ID} 1000\r\n$9\r\nVALKEY999`)),
      '--repl-diskless-load',
      'flush-before-load',
    );
    await replica.logged(/RDB version or signature incompatible, old data preserved/);
    expect(await client.send('REPLICAOF', 'NO', 'ONE')).toBe('OK');
    expect(await client.send('GET', 'old')).toBe('data');
  });

  test('an EOF mark that is missing after the RDB', async () => {
    const { replica } = await syncWithFake(
      (socket) => socket.write(answer(`+FULLRESYNC ${ID} 1000\r\n$EOF:${MARK}\r\n${EMPTY}${'c'.repeat(80)}`)),
      '--repl-diskless-load',
      'flush-before-load',
    );
    await replica.logged(/Replication stream EOF marker is broken/);
  });

  test('a corrupt replication stream', async () => {
    const { replica, client } = await syncWithFake((socket) =>
      socket.write(answer(`+FULLRESYNC ${ID} 1000\r\n$${EMPTY.length}\r\n${EMPTY}`, 'PING inline\r\n')),
    );
    await replica.logged(/Receiving inline protocol from primary, primary stream corruption/);
    await replica.logged(
      /Partial resynchronization not possible \(no cached primary\)[\s\S]*Partial resynchronization not/,
    );
    await client.send('REPLICAOF', 'NO', 'ONE');
  });

  test('a primary that supports only SYNC', async () => {
    const fakePrimary = await FakePrimary.start((line, socket) => {
      socket.write(line === 'PING' ? '+PONG\r\n' : '-ERR unknown command\r\n');
    });
    ends.push(() => fakePrimary.stop());
    const replica = await startKvasir(OPTIONS);
    ends.push(() => replica.kill());
    const client = await replica.connect();
    await client.send('REPLICAOF', '127.0.0.1', fakePrimary.port);
    await replica.logged(/Retrying with SYNC/);
    await until(
      'SYNC',
      async () => fakePrimary.received,
      (received) => received.includes('SYNC\r\n'),
    );
    fakePrimary.connections.at(-1)!.write(answer(`$${EMPTY.length}\r\n${EMPTY}`));
    await linked(client);
  });
});
