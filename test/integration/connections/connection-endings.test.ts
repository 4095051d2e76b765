/**
 * Tests every way to end a connection, in every state in which a client waits, with little and with much
 * input pending. The waiting command must consume no data, and after a half-close the client's other writes
 * must run and be answered, unless a pause holds them.
 */

import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { ENDINGS, type Ending, type Endpoints } from '../../support/endings.js';
import { freePort, type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { encodeCommand, type RespArgument, type RespClient, RespError } from '../../support/resp-client.js';

interface Wait {
  /** The command in which the client waits. */
  command: RespArgument[];
  /** Ends the cause of the wait. */
  release(): Promise<unknown>;
}

interface State {
  name: string;
  /** Whether the server abandons the wait as soon as the client's input ends. */
  abandoned: boolean;
  /** The server has delayed the command for its own reasons, so it runs even after a reset. */
  survivesReset?: true;
  /** Its requests are dropped, even after a half-close. */
  drops?: true;
  /** The requests behind the command run even after a reset. */
  continues?: true;
  /**
   * More input than one read returns. In states where the server reads without limit, more than a socket
   * buffer holds.
   */
  largeInputBytes: number;
  begin(): Promise<Wait>;
}

const FAST_POLL = { interval: 5 };
const REFUSED = { message: expect.stringMatching(/^ERR Command not executed/) };

let certificates: Certificates;
beforeAll(() => {
  certificates = new Certificates();
});
afterAll(() => certificates.remove());

describe.each(['1', '3'])('with io-threads %s', (threads) => {
  let server: RunningKvasir;
  let admin: RespClient;
  let endpoints: Endpoints;

  beforeAll(async () => {
    const tlsPort = await freePort();
    const options = ['--io-threads', threads, '--io-threads-always-active', 'yes'];
    server = await startKvasir(
      [...options, '--enable-debug-command', 'yes', ...certificates.serverOptions(tlsPort)],
      { unix: true },
    );
    admin = await server.connect();
    endpoints = { port: server.port, path: server.path, tlsPort, tls: certificates.client() };
  });
  afterAll(() => server.stop());

  const describeClient = async (id: unknown) => String(await admin.send('CLIENT', 'LIST', 'ID', Number(id)));

  /** A MIGRATE of the key `moving` to a target that never answers. `release` makes it fail. */
  async function stalledMigration(): Promise<Wait & { connected: Promise<unknown> }> {
    const target = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => void target.close());
    await once(target, 'listening');
    const connected = once(target, 'connection') as Promise<[Socket]>;
    await admin.send('SET', 'moving', 'value');
    return {
      command: ['MIGRATE', '127.0.0.1', (target.address() as AddressInfo).port, 'moving', 0, 600_000],
      connected,
      async release() {
        const [socket] = await connected;
        target.close();
        socket.destroy();
      },
    };
  }

  const forReplicas = (...command: RespArgument[]): State => ({
    name: `waits in ${command[0]}`,
    abandoned: true,
    largeInputBytes: 2_000_000,
    begin: async () => ({ command, release: async () => {} }),
  });

  const states: State[] = [
    {
      name: 'is blocked on a key',
      abandoned: true,
      largeInputBytes: 2_000_000,
      begin: async () => ({
        command: ['BLPOP', 'empty', 0],
        async release() {
          const replies = await admin.pipeline([
            ['RPUSH', 'empty', 'job'],
            ['LLEN', 'empty'],
          ]);
          expect(replies).toEqual([1, 1]);
        },
      }),
    },
    forReplicas('WAIT', 1, 0),
    forReplicas('WAITAOF', 0, 1, 0),
    {
      name: 'waits for its task',
      abandoned: false,
      continues: true,
      largeInputBytes: 100_000,
      begin: stalledMigration,
    },
    {
      name: 'is postponed by a pause',
      abandoned: true,
      drops: true,
      largeInputBytes: 2_000_000,
      async begin() {
        await admin.send('CLIENT', 'PAUSE', 600_000, 'WRITE');
        return { command: ['SET', 'first', 1], release: () => admin.send('CLIENT', 'UNPAUSE') };
      },
    },
    {
      name: 'is postponed by a MIGRATE',
      abandoned: false,
      survivesReset: true,
      largeInputBytes: 100_000,
      async begin() {
        const migration = await stalledMigration();
        const migrator = await server.connect();
        const failed = migrator.send(...migration.command).then(() => migrator.close());
        await migration.connected;
        return { command: ['SET', 'moving', 1], release: () => migration.release().then(() => failed) };
      },
    },
  ];

  async function endWhileWaiting(state: State, ending: Ending, pendingBytes: number): Promise<void> {
    await admin.pipeline([['FLUSHALL'], ['RPUSH', 'jobs', 'a', 'b']]);
    const { client, end, destroy } = await ending.connect(endpoints);
    onTestFinished(destroy);
    const id = await client.send('CLIENT', 'ID');
    const wait = await state.begin();
    const early = client.pipeline([wait.command, ['LPOP', 'jobs']]).catch((error) => error);
    await expect.poll(() => describeClient(id), FAST_POLL).toMatch(/ flags=b/);
    const late = client
      .pipeline([
        ['SET', 'padding', 'x'.repeat(pendingBytes)],
        ['BLPOP', 'jobs', 0],
        ['INCR', 'written'],
      ])
      .catch((error) => error);
    await end();
    const resumes = (ending.halfClose && !state.drops) || state.survivesReset || state.continues;
    if (state.abandoned || !resumes) await expect.poll(() => describeClient(id), FAST_POLL).toBe('');
    await wait.release();
    await expect.poll(() => describeClient(id), FAST_POLL).toBe('');

    expect(await admin.send('LLEN', 'jobs')).toBe(2);
    if (state.survivesReset) expect(await admin.send('GET', 'moving')).toBe('1');
    // A reset discards the input that has not arrived yet, which may be that of the last write.
    if (ending.halfClose || !resumes) expect(await admin.send('GET', 'written')).toBe(resumes ? '1' : null);
    expect(await admin.send('INFO', 'clients')).toContain('blocked_clients:0\r\n');
    if (state.drops) expect(await admin.send('GET', 'first')).toBe(null);
    if (!ending.halfClose || state.drops) return;
    expect((await early)[1]).toMatchObject(REFUSED);
    expect(await late).toMatchObject(['OK', REFUSED, 1]);
  }

  describe.each(ENDINGS)('$name', (ending) => {
    test.each(states)('of a client that $name', async (state) => {
      await endWhileWaiting(state, ending, 0);
      await endWhileWaiting(state, ending, state.largeInputBytes);
    });

    test.each(['with', 'after'])(
      'leaves a write, sent %s the delayed command, ahead of a later one',
      async (when) => {
        await admin.send('FLUSHALL');
        const { client, end, destroy } = await ending.connect(endpoints);
        onTestFinished(destroy);
        const id = await client.send('CLIENT', 'ID');
        const wait = await states.find((state) => state.survivesReset)!.begin();
        const send = (...commands: RespArgument[][]) => void client.pipeline(commands).catch(() => {});
        const old = ['RPUSH', 'order', 'old'];
        send(wait.command, ...(when === 'with' ? [old] : []));
        await expect.poll(() => describeClient(id), FAST_POLL).toMatch(/ flags=b/);
        if (when === 'after') {
          client.write(`${encodeCommand(old)}${ending.halfClose ? '*3\r\n$3\r\nSET' : ''}`);
          await expect.poll(() => describeClient(id), FAST_POLL).toMatch(/ qbuf=[1-9]/);
        }
        await end();
        const next = await server.connect();
        expect(await next.send('GET', 'unrelated')).toBe(null);
        const later = next.pipeline([['MULTI'], ['RPUSH', 'order', 'new'], ['EXEC']]);
        await expect.poll(() => admin.send('INFO', 'clients'), FAST_POLL).toContain('blocked_clients:3\r\n');
        await wait.release();
        await later;
        next.close();
        expect(await admin.send('LRANGE', 'order', 0, -1)).toEqual(['old', 'new']);
      },
    );

    test('of a blocked client, in the loop iteration that pushes its job', async () => {
      // On a slow machine the connection may end after the push, which proves nothing. In that case retry
      // with a longer sleep.
      for (let sleepMs = 100; ; sleepMs *= 2) {
        const { client, end, destroy } = await ending.connect(endpoints);
        onTestFinished(destroy);
        await admin.send('DEL', 'queue');
        const id = await client.send('CLIENT', 'ID');
        client.write(encodeCommand(['BLPOP', 'queue', 0]));
        await expect.poll(() => describeClient(id), FAST_POLL).toMatch(/ flags=b/);
        const [from, began] = [server.log.length, performance.now()];
        const replies = admin.pipeline([
          ['DEBUG', 'LOG', 'sleeping'],
          ['DEBUG', 'SLEEP', sleepMs / 1000],
          ['RPUSH', 'queue', 'job'],
          ['LLEN', 'queue'],
        ]);
        await server.logged(/sleeping/, from);
        await end();
        const endedInTime = performance.now() - began < sleepMs;
        const length = (await replies).at(-1);
        if (endedInTime) return expect(length).toBe(1);
      }
    });

    if (!ending.halfClose) return;
    test('of a client whose reply is larger than the socket holds', async () => {
      const { client, end, destroy } = await ending.connect(endpoints);
      onTestFinished(destroy);
      await admin.pipeline([['FLUSHALL'], ['SETRANGE', 'large', 12_000_000 - 1, 'x']]);
      const reply = client.raw('GET', 'large');
      await end();
      expect((await reply).length).toBe('$12000000\r\n\r\n'.length + 12_000_000);
    });
  });

  describe('a client that half-closes behind a stalled command', () => {
    const blocked = (count: number) =>
      expect.poll(() => admin.send('INFO', 'clients'), FAST_POLL).toContain(`blocked_clients:${count}\r\n`);

    /** Returns a function that ends the stall, and gives the replies to `commands`. */
    async function abandon(commands: RespArgument[][], { cutOff = '' } = {}) {
      await admin.send('FLUSHALL');
      const client = await server.connect();
      const wait = await states.find((state) => state.survivesReset)!.begin();
      client.write([wait.command, ...commands].map((command) => encodeCommand(command)).join('') + cutOff);
      await once(client.socket.end(), 'finish');
      await blocked(2);
      return async () => {
        await wait.release();
        const replies = [await client.readReply()];
        while (replies.length <= commands.length) replies.push(await client.readReply());
        return replies.slice(1);
      };
    }

    const LIBRARY = "#!lua name=late\nredis.register_function('late', function() end)";
    test.each([
      { name: 'FLUSHALL', commands: [['FLUSHALL']], last: 'OK' },
      { name: 'SWAPDB', commands: [['SWAPDB', 0, 1]], last: 'OK' },
      { name: 'a script without keys', commands: [['EVAL', "redis.call('DEL', 'later')", 0]], last: null },
      {
        name: 'a transaction',
        commands: [['MULTI'], ['FLUSHDB'], ['EXEC']],
        last: ['OK'],
      },
      { name: 'FUNCTION LOAD', commands: [['FUNCTION', 'LOAD', LIBRARY]], last: 'late' },
      { name: 'a long value', commands: [['SET', 'long', 'x'.repeat(100_000)]], last: 'OK' },
      { name: 'half a request', commands: [['PING']], cutOff: '*3\r\n$3\r\nSET', last: 'PONG' },
    ])('does not undo a later write with $name', async ({ commands, cutOff, last }) => {
      const finish = await abandon([...commands, ['INCR', 'written']], { cutOff });
      const later = (await server.connect()).send('SET', 'later', 1);
      await blocked(3);
      expect(await admin.send('INFO', 'clients')).toMatch(/for_migrate:1\r.*for_ended_client:1\r/s);
      expect((await finish()).slice(-2)).toMatchObject([last, 1]);
      expect(await later).toBe('OK');
      expect(await admin.send('GET', 'later')).toBe('1');
    });

    test('has its transaction discarded if that takes data', async () => {
      const finish = await abandon([
        ['RPUSH', 'jobs', 'a'],
        ['MULTI'],
        ['LPOP', 'jobs'],
        ['INCR', 'written'],
        ['EXEC'],
      ]);
      expect((await finish()).at(-1)).toMatchObject({ message: expect.stringMatching(/^EXECABORT/) });
      expect(await admin.send('EXISTS', 'jobs', 'written')).toBe(1);
    });

    const MOVE = ['LMOVE', 'jobs', 'taken', 'LEFT', 'LEFT'];
    test.each([
      { name: 'DEL', commands: [MOVE, ['DEL', 'jobs']] },
      { name: 'a script', commands: [MOVE, ['EVAL', "redis.call('DEL', 'jobs')", 0]] },
      {
        name: 'DEL behind a refused script',
        commands: [
          ['LPOP', 'other'],
          ['EVAL', "redis.call('COPY', 'jobs', 'kept')", 0],
          ['DEL', 'jobs'],
        ],
      },
      { name: 'a transaction', commands: [MOVE, ['MULTI'], ['FLUSHDB'], ['EXEC']] },
      { name: 'LTRIM after a transaction', commands: [['MULTI'], MOVE, ['EXEC'], ['LTRIM', 'jobs', 1, 0]] },
    ])('does not delete with $name what it was refused to take', async ({ commands }) => {
      const finish = await abandon([['RPUSH', 'jobs', 'a'], ...commands, ['LLEN', 'jobs']]);
      expect((await finish()).slice(-2)).toMatchObject([{ message: expect.any(String) }, 1]);
    });

    test('holds up no write if it only reads', async () => {
      const client = await server.connect();
      const wait = await states.find((state) => state.survivesReset)!.begin();
      client.write('GET moving\r\n');
      await blocked(2);
      await once(client.socket.end('GET other\r\nQUIT\r\n'), 'finish');
      expect(await admin.send('SET', 'later', 1)).toBe('OK');
      await wait.release();
      expect(await client.readReply()).toBe('value');
    });

    test('counts against a limit of its own, and runs before the next such client', async () => {
      const [KEPT, DROPPED] = [1000, 20];
      await admin.pipeline([['FLUSHALL'], ['CONFIG', 'RESETSTAT'], ['CONFIG', 'SET', 'maxclients', 100]]);
      onTestFinished(async () => void (await admin.send('CONFIG', 'SET', 'maxclients', 10_000)));
      const wait = await states.find((state) => state.survivesReset)!.begin();
      for (let i = 0; i < KEPT + DROPPED; i++) {
        const client = await server.connect();
        expect(await client.send('PING')).toBe('PONG');
        await once(
          client.socket.end(`SET moving ${i}\r\nRPUSH order ${i}\r\nRPUSH order ${i}\r\n`),
          'finish',
        );
      }
      await expect.poll(() => admin.send('INFO', 'stats')).toContain(`dropped_waiting_clients:${DROPPED}\r`);
      await wait.release();
      expect(await admin.send('RPUSH', 'order', 'new')).toBe(2 * KEPT + 1);
      const order = (await admin.send('LRANGE', 'order', 0, -2)) as string[];
      expect(order.filter((_, i) => i % 2 === 0)).toEqual(order.filter((_, i) => i % 2 === 1));
    });

    test.each([
      { name: 'many arguments', values: Array<string>(2000).fill('old') },
      { name: 'long arguments', values: Array<string>(2).fill('x'.repeat(40_000)) },
    ])('keeps a write with $name ahead of a later one', async ({ values }) => {
      await admin.send('FLUSHALL');
      const [client, next] = await Promise.all([server.connect(), server.connect()]);
      const wait = await states.find((state) => state.survivesReset)!.begin();
      client.write(encodeCommand(wait.command));
      await blocked(2);
      client.write(encodeCommand(['RPUSH', 'order', ...values]));
      await once(client.socket.end(), 'finish');
      await blocked(2);
      const later = next.send('RPUSH', 'order', 'new');
      await Promise.race([later, blocked(3)]);
      await wait.release();
      expect(await later).toBe(values.length + 1);
    });
  });

  test('a write stays behind an abandoned one that is parsed in the same loop iteration', async () => {
    const [client, next] = await Promise.all([server.connect(), server.connect()]);
    const id = await client.send('CLIENT', 'ID');
    await admin.send('FLUSHALL');
    const wait = await states.find((state) => state.survivesReset)!.begin();
    client.write('SET moving 1\r\nDEBUG LOG resumed\r\nDEBUG SLEEP 0.2\r\n');
    await expect.poll(() => describeClient(id), FAST_POLL).toMatch(/ flags=b/);
    await once(client.socket.end('RPUSH order old\r\n'), 'finish');
    await expect.poll(() => describeClient(id), FAST_POLL).toMatch(/ qbuf=[1-9]/);
    const from = server.log.length;
    void wait.release();
    await server.logged(/resumed/, from);
    await next.send('RPUSH', 'order', 'new');
    expect(await admin.send('LRANGE', 'order', 0, -1)).toEqual(['old', 'new']);
  });

  test('a message does not make the server look for the end of every idle consumer', async () => {
    const groups = ['a', 'b'];
    for (const group of groups) await admin.send('XGROUP', 'CREATE', 'pool', group, '$', 'MKSTREAM');
    const workers = await Promise.all(Array.from({ length: 60 }, () => server.connect()));
    const replies = workers.map((worker, i) =>
      worker.send('XREADGROUP', 'GROUP', groups[i % 2]!, i, 'BLOCK', 0, 'STREAMS', 'pool', '>'),
    );
    await expect.poll(() => admin.send('INFO', 'clients')).toContain('blocked_clients:60\r');
    const [, , info] = await admin.pipeline([
      ['CONFIG', 'RESETSTAT'],
      ['XADD', 'pool', '*', 'f', 1],
      ['INFO', 'stats'],
      ['DEL', 'pool'],
    ]);
    expect(Number(/total_reads_processed:(\d+)/.exec(`${info}`)![1])).toBeLessThan(10);
    expect((await Promise.all(replies)).filter(Array.isArray)).toHaveLength(2);
  });

  test('a protocol error after a blocking command is reported after its reply', async () => {
    const client = await server.connect();
    client.write('BLPOP nothing 0.05\r\nECHO next\r\n*1\r\n:1\r\n');
    expect(await client.readReply()).toBe(null);
    expect(await client.readReply()).toBe('next');
    expect(await client.readReply()).toBeInstanceOf(RespError);
    await client.closed();
  });
});
