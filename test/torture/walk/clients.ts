/**
 * Actions (action.ts) of clients other than the writer (writer.ts). These clients block, pipeline, disconnect
 * in every way, stop reading, and run busy scripts.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../interop/differential/random.js';
import { encode } from '../../interop/differential/resp.js';
import { RespClient, RespError, type RespValue } from '../../support/resp-client.js';
import type { Action } from './action.js';
import { SIDE_PREFIX } from './history.js';
import type { Node } from './node.js';
import { eventually, Finding } from './process.js';
import { sharedCertificates, type Walk } from './walk.js';

/** The prefix of the keys that expire during a walk. */
export const VOLATILE_PREFIX = `${SIDE_PREFIX}volatile:`;

/** Thrown when the server refuses a step. It ends the session without reporting a failure. */
class Refused extends Error {}

let sessions = 0;

/** The connections of one action, all to one node. */
class Session {
  readonly id = sessions++;
  readonly key = `${SIDE_PREFIX}${this.id}`;
  readonly #clients: RespClient[] = [];
  readonly #disruptions: number;
  readonly #tls: boolean;

  constructor(
    readonly walk: Walk,
    readonly node: Node,
    readonly random: Random,
  ) {
    this.#disruptions = walk.disruptions;
    this.#tls = node.tlsPort !== undefined && random.chance(0.7);
  }

  /** Whether no flush, eviction, restart or change of roles can have touched the session's keys. */
  get undisturbed(): boolean {
    return this.walk.exact && this.walk.disruptions === this.#disruptions;
  }

  async connect(): Promise<RespClient> {
    const { node, walk } = this;
    const address = this.#tls
      ? { port: node.tlsPort!, tls: sharedCertificates().client() }
      : { port: node.port };
    const client = await RespClient.connect({ ...address, timeoutMs: walk.settings.patienceMs });
    this.#clients.push(client);
    this.expect('SELECT', await this.call(client, 'SELECT', walk.plan.databases[0]!), 'OK');
    return client;
  }

  connectMany(): Promise<RespClient[]> {
    return Promise.all(Array.from({ length: this.random.pick([1, 1, 3, 20]) }, () => this.connect()));
  }

  async call(client: RespClient, ...args: (string | number)[]): Promise<RespValue> {
    const reply = await client.send(...args);
    if (reply instanceof RespError) throw new Refused();
    return reply;
  }

  expect(what: string, reply: RespValue | undefined, expected: RespValue): void {
    if (reply instanceof RespError) throw new Refused();
    if (reply === expected) return;
    const [found, wanted] = [reply, expected].map((value) => JSON.stringify(value)?.slice(0, 80));
    throw new Finding(`wrong reply from ${this.node.name} to ${what}: expected ${wanted}, found ${found}`);
  }

  waitFor(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
    return eventually(
      () => `${this.node.name} ${what}${this.#tls ? ' (TLS)' : ''}`,
      this.walk.settings.patienceMs,
      holds,
    );
  }

  /** Over TLS, a half-close is a close_notify followed by FIN. */
  leave(client: RespClient, how: 'close' | 'half-close' | 'reset'): void {
    if (how === 'half-close') client.socket.end();
    else if (how === 'reset' && !this.#tls) client.socket.resetAndDestroy();
    else client.close();
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }
}

function clientAction(
  name: string,
  target: Action['target'],
  run: (session: Session) => Promise<void>,
): Action {
  return {
    name,
    target,
    run(walk, node, random) {
      const session = new Session(walk, node, random);
      const ignoreRefusal = (error: unknown): void => {
        if (!(error instanceof Refused)) throw error;
      };
      walk.inBackground(
        run(session)
          .catch(ignoreRefusal)
          .finally(() => session.close()),
      );
    },
  };
}

/** Each reply must reach the client that asked for it, in order. */
async function pipelineEchoes(session: Session): Promise<void> {
  const { random } = session;
  const run = async (client: RespClient, index: number): Promise<void> => {
    const tokens = Array.from({ length: random.int(1, 30) }, (_, i) =>
      `${session.id}/${index}/${i}`.padEnd(random.chance(0.02) ? 40_000 : 0, '.'),
    );
    const bytes = tokens.map((token) => encode(['ECHO', token])).join('');
    const split = random.int(0, bytes.length);
    client.write(bytes.slice(0, split));
    await sleep(random.int(0, 20));
    if (random.chance(0.2)) return session.leave(client, random.pick(['close', 'half-close', 'reset']));
    client.write(bytes.slice(split));
    for (const token of tokens) session.expect('ECHO', await client.readReply(), token);
  };
  await Promise.all((await session.connectMany()).map(run));
}

interface Queue {
  readonly create?: string[];
  readonly wait: string[];
  readonly push: string[];
  /** A command that returns the number of jobs that no client has taken. */
  readonly count?: string[];
}

const queues = (key: string): Queue[] => [
  { wait: ['BLPOP', key, '0'], push: ['RPUSH', key, 'job'], count: ['LLEN', key] },
  {
    wait: ['BLMOVE', key, `${key}:taken`, 'LEFT', 'LEFT', '0'],
    push: ['RPUSH', key, 'job'],
    count: ['LLEN', key],
  },
  { wait: ['BZPOPMIN', key, '0'], push: ['ZADD', key, '1', 'job'], count: ['ZCARD', key] },
  { wait: ['XREAD', 'BLOCK', '0', 'STREAMS', key, '0'], push: ['XADD', key, '*', 'job', '1'] },
  {
    create: ['XGROUP', 'CREATE', key, 'g', '$', 'MKSTREAM'],
    wait: ['XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', '0', 'STREAMS', key, '>'],
    push: ['XADD', key, '*', 'job', '1'],
  },
];

interface Worker {
  readonly client: RespClient;
  readonly id: number;
  readonly key: string;
  readonly queue: Queue;
  /** If not empty, the argument of an ECHO that is pipelined after the blocking command. */
  readonly token: string;
}

async function blockWorkers(session: Session, producer: RespClient): Promise<Worker[]> {
  const { random } = session;
  const kind = random.int(0, queues('').length - 1);
  const clients = await session.connectMany();
  const pendingBytes = random.pick(clients.length > 3 ? [0, 20, 20] : [0, 0, 20, 30_000, 300_000]);
  session.walk.trace(
    `${clients.length} clients in ${queues('')[kind]!.wait[0]}, ${pendingBytes} bytes pending`,
  );
  const workers = await Promise.all(
    clients.map(async (client, i) => {
      const key = `${VOLATILE_PREFIX}${session.id}:${i}`;
      const queue = queues(key)[kind]!;
      const token = key.padEnd(pendingBytes, '.').slice(0, pendingBytes && undefined);
      if (queue.create) await session.call(producer, ...queue.create);
      const id = (await session.call(client, 'CLIENT', 'ID')) as number;
      client.write(encode(queue.wait) + (token && encode(['ECHO', token])));
      return { client, id, key, queue, token };
    }),
  );
  await sleep(random.int(5, 400));
  return workers;
}

async function removeQueues(producer: RespClient, workers: readonly Worker[]): Promise<void> {
  await producer.send('DEL', ...workers.flatMap(({ key }) => [key, `${key}:taken`]));
}

async function serveWorkers(session: Session): Promise<void> {
  const producer = await session.connect();
  const workers = await blockWorkers(session, producer);
  await Promise.all(workers.map(({ queue }) => session.call(producer, ...queue.push)));
  for (const { client, queue, token } of workers) {
    const answered = (): boolean => client.pendingReplies > 0 || client.socket.destroyed;
    await session.waitFor(`does not serve ${queue.wait[0]}`, () => answered() || !session.undisturbed);
    if (!answered()) return;
    const job = await client.readReply();
    if (!(job instanceof RespError)) session.expect(queue.wait[0]!, String(job).includes('job'), true);
    if (token) session.expect('an ECHO behind a blocking command', await client.readReply(), token);
  }
  await removeQueues(producer, workers);
}

/** A disconnected client must not consume an element. */
async function abandonWaits(session: Session): Promise<void> {
  const producer = await session.connect();
  const workers = await blockWorkers(session, producer);
  const how = session.random.pick(['close', 'half-close', 'reset'] as const);
  for (const { client } of workers) session.leave(client, how);
  await session.waitFor(`keeps a client in ${workers[0]!.queue.wait[0]} after its ${how}`, async () => {
    return (await session.call(producer, 'CLIENT', 'LIST', 'ID', ...workers.map(({ id }) => id))) === '';
  });
  for (const { queue } of workers.slice(0, 3)) {
    await session.call(producer, ...queue.push);
    const left = queue.count && (await session.call(producer, ...queue.count));
    if (queue.count && session.undisturbed)
      session.expect(`${queue.count[0]} after the worker's ${how}`, left, 1);
  }
  await removeQueues(producer, workers);
}

/**
 * While the server runs one slow command, blocked clients disconnect, their keys change, and other clients
 * connect.
 */
async function churnInOneIteration(session: Session): Promise<void> {
  const { random, walk } = session;
  const producer = await session.connect();
  const workers = await blockWorkers(session, producer);
  const wakeUps: ((worker: Worker) => (string | number)[])[] = [
    ({ queue }) => queue.push,
    ({ key }) => ['DEL', key],
    ({ key }) => ['PEXPIRE', key, 1],
    ({ id }) => ['CLIENT', 'UNBLOCK', id],
    ({ id }) => ['CLIENT', 'KILL', 'ID', id],
  ];
  const evict = !walk.exact && random.chance(0.5);
  const changes = evict ? [['CONFIG', 'SET', 'maxmemory', 1]] : workers.map(random.pick(wakeUps));
  const slow = ['DEBUG', 'SLEEP', 0.1];
  const done = producer.pipeline(random.chance(0.5) ? [slow, ...changes] : [...changes, slow]);
  const churn = async (): Promise<void> => {
    await sleep(30);
    const how = random.pick(['close', 'half-close', 'reset'] as const);
    for (const { client } of workers) session.leave(client, how);
    await pipelineEchoes(session);
  };
  await Promise.all([done, churn()]);
  if (evict) await producer.send('CONFIG', 'SET', 'maxmemory', 0);
  await removeQueues(producer, workers);
}

/** A write that arrived before a half-close must be executed, unless a pause holds it. */
async function writeAndHalfClose(session: Session): Promise<void> {
  const { random, key, walk } = session;
  const [client, observer] = [await session.connect(), await session.connect()];
  const count = random.pick([1, 10, 1500]);
  const { pauses } = walk;
  // This write waits for the end of earlier pauses.
  await session.call(client, 'DEL', key);
  client.write(encode(['INCR', key]).repeat(count));
  session.leave(client, 'half-close');
  await client.closed();
  await session.waitFor(`does not run all ${count} writes before a half-close`, async () => {
    const value = await session.call(observer, 'GET', key);
    if (walk.pauses !== pauses) return true;
    return (
      value === `${count}` || !session.undisturbed || walk.mayRefuseWrites || session.node.kind === 'valkey'
    );
  });
  await observer.send('DEL', key);
}

/** A write that a client has left behind long commands must not overwrite its write on the next connection. */
async function giveUpAndRewrite(session: Session): Promise<void> {
  const { key } = session;
  const [first, next] = [await session.connect(), await session.connect()];
  first.write(encode(['PING']) + encode(['KEYS', key]).repeat(20) + encode(['SET', key, 'old']));
  session.expect('PING', await first.readReply(), 'PONG');
  await Promise.race([new Promise<void>((resolve) => first.socket.end(resolve)), first.closed()]);
  await session.call(next, 'PING');
  await session.call(next, 'SET', key, 'new');
  await first.closed();
  const value = await session.call(next, 'GET', key);
  if (session.undisturbed && session.node.kind !== 'valkey')
    session.expect('GET after an abandoned SET', value, 'new');
  await next.send('DEL', key);
}

/**
 * A client stops reading while the value in its pending replies changes. The replies must arrive intact, and
 * count against the client's limits.
 */
async function stopReading(session: Session): Promise<void> {
  const { random, key, walk } = session;
  const [reader, updater] = [await session.connect(), await session.connect()];
  const size = random.pick([5000, 100_000, 400_000]);
  const count = walk.plan.memory === 'ample' ? 150 : random.int(5, 40);
  reader.socket.pause();
  for (let i = 0; i < count && !reader.socket.destroyed; i++) {
    await session.call(updater, 'SETRANGE', key, size, `${i}`.padStart(4));
    reader.write(encode(['GET', key]));
    await session.call(updater, 'PING');
  }
  await sleep(random.int(0, 300));
  if (count < 150 && random.chance(0.5)) {
    reader.socket.resume();
    for (let i = 0; i < count; i++) {
      const value = await reader.readReply();
      if (typeof value !== 'string' || !session.undisturbed) break;
      session.expect(
        `GET ${i} of a slow reader`,
        value.length === size + 4 && Number(value.slice(size)) >= i,
        true,
      );
    }
  }
  await updater.send('DEL', key);
}

/** Clients read, copy and trim one sorted set at once. It has `size` members, or a tenth of that after a trim. */
async function overlapLongCommands(session: Session): Promise<void> {
  const { random, key } = session;
  const size = random.pick([200, 2000]);
  const copy = `${key}:copy`;
  const fill = ['ZADD', key, ...Array.from({ length: size }, (_, i) => [i, `member ${i}`]).flat()];
  const admin = await session.connect();
  await session.call(admin, ...fill);
  const run = async (client: RespClient): Promise<void> => {
    for (let left = random.int(1, 8); left > 0; left--) {
      const command = random.pick([
        fill,
        ['ZREMRANGEBYSCORE', key, size / 10, '+inf'],
        ['COPY', key, copy, 'REPLACE'],
        ['ZRANGE', random.pick([key, copy]), 0, -1],
      ]);
      if (random.chance(0.1)) {
        client.write(encode(command.map(String)));
        return session.leave(client, random.pick(['close', 'half-close', 'reset']));
      }
      const reply = await session.call(client, ...command);
      if (Array.isArray(reply))
        session.expect(
          `ZRANGE, of ${reply.length} members`,
          [0, size / 10, size].includes(reply.length),
          true,
        );
    }
  };
  await Promise.all((await session.connectMany()).slice(0, 4).map(run));
  await admin.send('DEL', key, copy);
}

/** The clock stands still inside a transaction or script, so a key cannot expire there. */
async function useShortDeadlines(session: Session): Promise<void> {
  const { random } = session;
  const client = await session.connect();
  const key = VOLATILE_PREFIX + session.id;
  const lifetime = random.int(1, 3);
  const script = `server.call('SET', KEYS[1], 1, 'PX', ${lifetime}) ${spin('0.005')} return server.call('INCR', KEYS[1])`;
  if (random.chance(0.3))
    return session.expect('INCR in a script', await client.send('EVAL', script, 1, key), 2);
  const commands = [
    ['SET', key, 1, 'PX', lifetime],
    ['DEBUG', 'SLEEP', 0.005],
    ['INCR', key],
  ];
  const replies = await client.pipeline([['MULTI'], ...commands, ['EXEC']]);
  if (replies.some((reply) => reply instanceof RespError)) return;
  session.expect('INCR after SET PX in one transaction', (replies.at(-1) as RespValue[])[2], 2);
}

/** Clients race to change one key. In a transaction that runs, its condition must hold. */
async function compareAndSet(session: Session): Promise<void> {
  const key = VOLATILE_PREFIX + session.id;
  const race = async (client: RespClient, i: number): Promise<void> => {
    for (let attempt = 0; attempt < 5; attempt++) {
      const seen = await session.call(client, 'GET', key);
      const condition = seen === null ? ['NX', key] : ['IFEQ', key, String(seen)];
      const write = ['SET', key, `${i}:${attempt}`, 'GET', 'PX', 2000];
      const reply = (await client.pipeline([['MULTI'], write, ['EXEC', ...condition]])).at(-1);
      if (Array.isArray(reply) && !(reply[0] instanceof RespError))
        session.expect(`a transaction with ${condition[0]}`, reply[0], seen);
    }
  };
  await Promise.all((await session.connectMany()).slice(0, 4).map(race));
}

const spin = (seconds: string): string =>
  `local stop = os.clock() + ${seconds} while os.clock() < stop do end`;

/** A request that has waited behind a blocking command must not get BUSY. */
async function resumeWithBusyScript(session: Session): Promise<void> {
  const key = `${VOLATILE_PREFIX}${session.id}`;
  const [producer, scripter, worker] = [
    await session.connect(),
    await session.connect(),
    await session.connect(),
  ];
  const wait = ['BLPOP', key, 1];
  const [, [job, echo]] = await Promise.all([
    scripter.pipeline([wait, ['EVAL_RO', spin('0.05'), 0]]),
    sleep(5).then(() => worker.pipeline([wait, ['ECHO', key]])),
    sleep(20).then(() => producer.send('RPUSH', key, 'job', 'job')),
  ]);
  const gotBusy = echo instanceof RespError && echo.message.startsWith('BUSY');
  if (session.node.kind === 'kvasir' && Array.isArray(job) && gotBusy)
    throw new Finding(`${session.node.name} replies BUSY to a request behind a blocking command`);
  await producer.send('DEL', key);
}

const TRANSFER = `server.call('DECRBY', KEYS[1], 1) ${spin('ARGV[1]')} return server.call('INCRBY', KEYS[2], 1)`;
const ALLOWED_WHILE_BUSY = [['SCRIPT', 'KILL'], ['FUNCTION', 'STATS'], ['HELLO', '2'], ['UNWATCH'], ['PING']];

export const CLIENT_ACTIONS: readonly Action[] = [
  clientAction('pipeline', undefined, pipelineEchoes),
  clientAction('block and be served', 'primary', serveWorkers),
  clientAction('block and leave', 'primary', abandonWaits),
  clientAction('churn', 'primary', churnInOneIteration),
  clientAction('write and half-close', 'primary', writeAndHalfClose),
  clientAction('give up and rewrite', 'primary', giveUpAndRewrite),
  clientAction('stop reading', 'primary', stopReading),
  clientAction('long commands', 'primary', overlapLongCommands),
  clientAction('compare and set', 'primary', compareAndSet),
  clientAction('short deadlines', 'primary', useShortDeadlines),
  clientAction('resume with a busy script', 'primary', (session) =>
    session.walk.withBusyScript(resumeWithBusyScript(session)),
  ),
  {
    name: 'busy script that writes',
    target: 'primary',
    async run(walk, node, random) {
      const keys = ['account:a', 'account:b'];
      const call = (seconds: number) => ({ args: ['EVAL', TRANSFER, '2', ...keys, `${seconds}`], keys });
      walk.mayRefuseWrites = true;
      walk.inBackground(walk.writer.writeAs(call(random.pick([0.05, 0.3])), call(0)));
      await sleep(20);
      await walk.command(node, ...random.pick(ALLOWED_WHILE_BUSY));
    },
  },
  {
    name: 'busy script that is killed',
    target: 'replica',
    needs: (plan) => plan.nodes.length > 1,
    async run(walk, node, random) {
      const run = async (): Promise<void> => {
        const client = await node.process.connect();
        await client.send('EVAL_RO', spin('0.2'), 0).finally(() => client.close());
      };
      const script = run();
      walk.inBackground(script);
      await sleep(random.int(10, 100));
      await walk.command(node, 'SCRIPT', 'KILL');
      await Promise.allSettled([script]);
    },
  },
];
