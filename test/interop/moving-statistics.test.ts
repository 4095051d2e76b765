/**
 * Runs one workload on both servers. A numeric statistic that changes on Valkey must change on Kvasir too, or
 * be listed as not applicable.
 */
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { NOT_APPLICABLE_FIELDS } from '../../src/observability/not-applicable.js';
import { startKvasir } from '../support/kvasir.js';
import { linked, until } from '../support/replication.js';
import { encodeCommand, type RespArgument, type RespClient, RespError } from '../support/resp-client.js';
import { infoNumbers, memoryStatsNumbers, type Numbers, numbersOf } from '../support/statistics.js';
import { findValkeyServer, type RunningValkey, startValkey } from '../support/valkey.js';

type Server = Pick<RunningValkey, 'port' | 'connect' | 'stop'>;

const MB = 1 << 20;
const OPTIONS = [
  ...['--enable-debug-command', 'yes', '--hz', '100', '--repl-diskless-sync-delay', '0'],
  ...['--repl-backlog-size', '1mb', '--appendfsync', 'no', '--auto-aof-rewrite-percentage', '0'],
];

/** Fields that may or may not change, on either server, depending on the machine's speed. */
const TIMING_DEPENDENT = [
  /^INFO (expire_cycle_cpu_milliseconds|expired_time_cap_reached_count|expired_\w*stale_perc)$/,
  /^INFO (lazyfree_pending_objects|aof_pending_bio_fsync|aof_delayed_fsync)$/,
  /^INFO (cmdstat_(?![gs]et\.\w*calls)|latency_percentiles_usec_)/,
];

/** Collects the values that each field takes on one server. */
class Recorder {
  readonly #values = new Map<string, Set<number>>();

  constructor(readonly client: RespClient) {}

  get moved(): string[] {
    return [...this.#values].filter(([, values]) => values.size > 1).map(([field]) => field);
  }

  add(reply: string, numbers: Numbers): void {
    for (const [name, value] of Object.entries(numbers)) {
      const field = `${reply} ${name}`;
      this.#values.set(field, (this.#values.get(field) ?? new Set<number>()).add(value));
    }
  }

  /**
   * Samples the statistics in the same pipeline as the commands, to see values that last for only one event
   * loop iteration. Returns the INFO fields.
   */
  async sample(...commands: RespArgument[][]): Promise<Numbers> {
    const reports = [
      ['INFO', 'everything', 'debug'],
      ['MEMORY', 'STATS'],
      ['CLIENT', 'LIST'],
    ];
    const replies = await this.client.pipeline([...commands, ...reports]);
    expect(replies.filter((reply) => reply instanceof RespError)).toEqual([]);
    const [info, memory, clients] = replies.slice(-3);
    this.add('INFO', infoNumbers(info));
    this.add('MEMORY STATS', memoryStatsNumbers(memory));
    for (const line of String(clients).split('\n')) {
      const numbers = numbersOf(line);
      this.add('CLIENT LIST', numbers);
      if (line.includes(' flags=S ')) this.add('replica', { omem: numbers.omem!, oll: numbers.oll! });
    }
    return infoNumbers(info);
  }
}

class Workload {
  constructor(
    readonly server: Server,
    readonly client: RespClient,
    readonly recorder: Recorder,
  ) {}

  run(...commands: RespArgument[][]): Promise<Numbers> {
    return this.recorder.sample(...commands);
  }

  async reach(field: string, holds = (value: number) => value > 0, recorder = this.recorder): Promise<void> {
    await until(field, async () => (await recorder.sample())[field]!, holds);
  }

  /** Opens a connection that sends the requests and never reads. */
  slowClient(...requests: (RespArgument[] | string)[]): void {
    const socket = connect(this.server.port, '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    for (const request of requests)
      socket.write(typeof request === 'string' ? request : encodeCommand(request));
  }

  async keys(): Promise<void> {
    // The eighth key starts a resize.
    for (let i = 0; i < 9; i++) await this.run(['SET', `small:${i}`, i]);
    await this.run(
      ['GET', 'small:0'],
      ['GET', 'missing'],
      ['SET', 'long', 1, 'EX', 1000],
      ['SET', 'short', 1, 'PX', 50],
    );
    await this.run(['HSETEX', 'hash', 'PX', 50, 'FIELDS', 1, 'field', 1]);
    for (const field of ['expired_keys', 'expired_fields', 'db0.avg_ttl']) await this.reach(field);
    for (const length of [200, 1000]) {
      await this.run(['RPUSH', 'list', ...Array<string>(length).fill('x'.repeat(1000))]);
      await this.describeList();
    }
    await this.run(
      ['EVAL', "redis.call('RESTORE', 'copy', 0, redis.call('DUMP', 'list'))", 0],
      ['UNLINK', 'copy'],
    );
    await this.reach('lazyfreed_objects');
    await this.client.pipeline([
      ['SETRANGE', 'spike', 30 * MB, 'x'],
      ['DEL', 'spike'],
      ['GET'],
      ['GET', 'list'],
      ['AUTH', 'a', 'b'],
    ]);
  }

  async describeList(): Promise<void> {
    this.recorder.add('DEBUG OBJECT', numbersOf(await this.client.send('DEBUG', 'OBJECT', 'list')));
  }

  async scripts(): Promise<void> {
    await this.run(...Array.from({ length: 510 }, (_, i) => ['EVAL', `return ${i}`, 0]));
    await this.run([
      'FUNCTION',
      'LOAD',
      "#!lua name=l\nserver.register_function('f', function() return 1 end)",
    ]);
  }

  async clients(): Promise<void> {
    await this.run(['XGROUP', 'CREATE', 'stream', 'g', '$', 'MKSTREAM']);
    this.slowClient(['XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', 1e6, 'STREAMS', 'stream', '>']);
    this.slowClient(['HELLO', 3], ['CLIENT', 'TRACKING', 'on'], ['GET', 'small:0']);
    this.slowClient(['CLIENT', 'TRACKING', 'on', 'BCAST', 'PREFIX', 'p']);
    this.slowClient(['SUBSCRIBE', 'a'], ['PSUBSCRIBE', 'b*'], ['SSUBSCRIBE', 'c']);
    this.slowClient(['SELECT', 1], ['WATCH', 'a'], ['MULTI'], ['PING']);
    this.slowClient(`*2\r\n$4\r\nECHO\r\n$${MB}\r\n${'x'.repeat(MB / 2)}`);
    this.slowClient(...Array.from({ length: 16 }, () => ['LRANGE', 'list', 0, -1]));
    for (const field of [
      'blocked_clients',
      'tracking_total_keys',
      'tracking_total_prefixes',
      'pubsubshard_channels',
      'watching_clients',
    ])
      await this.reach(field);
    await this.reach('client_recent_max_output_buffer', (bytes) => bytes > MB);
  }

  async snapshots(): Promise<void> {
    // A dozen keys, so that each snapshot lasts for more than a second.
    await this.run(['CONFIG', 'SET', 'rdb-key-save-delay', 100_000]);
    await this.run(['BGSAVE'], ['LSET', 'list', 0, 'changed'], ['CONFIG', 'SET', 'appendonly', 'yes']);
    await this.reach('aof_last_rewrite_time_sec', (seconds) => seconds >= 0);
    await this.run(['CONFIG', 'SET', 'rdb-key-save-delay', 0], ['SET', 'logged', 1]);
    await this.reach('aof_buffer_length', (bytes) => bytes === 0);
    await this.run(['CONFIG', 'SET', 'appendonly', 'no']);
    await this.describeList();
    await this.run(['LLEN', 'list']);
    await this.describeList();
  }

  async replication(replica: Recorder): Promise<void> {
    await replica.sample();
    await replica.client.send('REPLICAOF', '127.0.0.1', this.server.port);
    await linked(replica.client);
    await this.reach('master_last_io_seconds_ago', undefined, replica);
    await this.client.pipeline([
      ['SET', 'synced', 1],
      ['WAIT', 1, 0],
    ]);
    const pid = (await replica.sample()).process_id!;
    process.kill(pid, 'SIGSTOP');
    try {
      await this.run(...Array.from({ length: 16 }, () => ['SET', 'large', Buffer.alloc(MB)]));
      await this.reach('slave0.lag');
    } finally {
      process.kill(pid, 'SIGCONT');
    }
    await this.client.send('WAIT', 1, 0);
    await until(
      'replication rates',
      async () => {
        const sent = await this.run(['SET', 'large', Buffer.alloc(10_000)]);
        const received = await replica.sample();
        return (
          sent.instantaneous_output_repl_kbps! > 0 &&
          received.instantaneous_input_repl_kbps! > 0 &&
          received.master_last_io_seconds_ago === 0 &&
          sent['slave0.lag'] === 0
        );
      },
      Boolean,
    );
  }
}

async function movedFields(start: () => Promise<Server>): Promise<string[]> {
  const [primary, replica] = await Promise.all([start(), start()]);
  onTestFinished(async () => void (await Promise.all([primary.stop(), replica.stop()])));
  const client = await primary.connect();
  const workload = new Workload(primary, client, new Recorder(client));
  const onReplica = new Recorder(await replica.connect());
  await workload.run();
  await workload.keys();
  await workload.scripts();
  await workload.clients();
  await workload.snapshots();
  await workload.replication(onReplica);
  return [...new Set([...workload.recorder.moved, ...onReplica.moved])];
}

const binary = findValkeyServer();

test.skipIf(binary === undefined)(
  'a field that moves on Valkey moves here, unless it is listed',
  async () => {
    const [ours, theirs] = await Promise.all([
      movedFields(() => startKvasir(OPTIONS)),
      movedFields(() => startValkey(binary!, OPTIONS)),
    ]);
    const listed = NOT_APPLICABLE_FIELDS.flatMap(({ reply, names }) =>
      names.map((name) => `${reply} ${name}`),
    );
    const expected = theirs.filter(
      (field) => !listed.includes(field) && !TIMING_DEPENDENT.some((pattern) => pattern.test(field)),
    );
    expect(expected.length).toBeGreaterThan(150);
    expect(expected.filter((field) => !ours.includes(field))).toEqual([]);
  },
);
