/**
 * Random uses of the Redis 8 commands on Kvasir and on Redis: replies, keyspace events and data must agree. Meanwhile a
 * Valkey replica follows Kvasir, and a Kvasir replica follows Redis. KVASIR_REDIS_COMMANDS sets the length of the run.
 */
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../support/kvasir.js';
import { findRedisServer } from '../support/redis.js';
import { linked } from '../support/replication.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';
import { clockTolerance } from '../torture/determinism.js';
import { parseInfo, TIMEOUT_MS } from '../torture/server.js';
import { assertSameState, readState, type Tolerance } from '../torture/state.js';
import { Grammar } from './differential/grammar/index.js';
import { redisAdditions } from './differential/grammar/redis.js';
import { type Command, Pair } from './differential/pair.js';
import { Random } from './differential/random.js';
import { formatCommand } from './differential/resp.js';

const [redisProgram, valkeyProgram] = [findRedisServer(), findValkeyServer()];
const COMMANDS = Number(process.env.KVASIR_REDIS_COMMANDS ?? 10_000);
const ROUND = 1000;

async function start(program: string, primary?: { port: number }) {
  const options = ['--repl-diskless-sync-delay', '0', '--stream-node-max-entries', '5'];
  if (primary !== undefined) options.push('--replicaof', '127.0.0.1', `${primary.port}`);
  const server = await (program === 'kvasir'
    ? startKvasir([...options, '--rdb-version-check', 'relaxed'])
    : startValkey(program, options));
  onTestFinished(() => server.stop());
  const control = await server.connect();
  if (primary !== undefined) await linked(control);
  return {
    port: server.port,
    control,
    subscriber: await server.connect(),
    call: control.send.bind(control),
    info: async (section: string) => parseInfo(await control.send('INFO', section)),
  };
}

/** Waits for the replicas, and returns the keyspace events since the last call. */
async function finishRound(server: Awaited<ReturnType<typeof start>>, replicas: number) {
  await server.call('SET', 'end of round', 1);
  expect(await server.call('WAIT', replicas, 0)).toBe(replicas);
  const events: string[] = [];
  while (!events.at(-1)?.endsWith('end of round')) {
    const [, , channel, key] = (await server.subscriber.readReply()) as string[];
    // For SET with an expiry in the past, Kvasir sends Valkey's event instead of Redis's, so treat `expired`
    // as `del`.
    events.push(`${channel!.replace(':expired', ':del')} ${key}`);
  }
  return events;
}

/**
 * Ignores max-deleted-entry-id, which ACKED trimming raises, and entries-read, which is estimated from it.
 * See docs/reference/redis-commands.md.
 */
const redisTolerance: Tolerance = (aspect, expected, actual) =>
  clockTolerance(true)(aspect, expected, actual) ||
  (aspect === 'counters' && expected.startsWith('max-deleted')) ||
  (aspect === 'groups' && expected.split(', read')[0] === actual.split(', read')[0]);

/** A documented difference: like Valkey, Kvasir rejects these. */
const hasHexWeight = ({ args }: Command) => args.includes('WEIGHTS') && args.includes('0x10');

test.skipIf(!redisProgram || !valkeyProgram)(
  'random Redis 8 commands act alike and replicate',
  async () => {
    const [kvasir, redis] = await Promise.all([start('kvasir'), start(redisProgram!)]);
    const [valkeyReplica, kvasirReplica, redisReplica] = await Promise.all([
      start(valkeyProgram!, kvasir),
      start('kvasir', redis),
      start(redisProgram!, redis),
    ]);
    for (const server of [kvasir, redis]) {
      await server.call('CONFIG', 'SET', 'notify-keyspace-events', 'EA');
      await server.subscriber.send('PSUBSCRIBE', '*');
    }
    const pair = await Pair.open(
      {
        subject: { host: '127.0.0.1', port: kvasir.port },
        reference: { host: '127.0.0.1', port: redis.port },
      },
      TIMEOUT_MS,
    );
    onTestFinished(() => pair.close());
    const grammar = new Grammar([redisAdditions]);

    for (let round = 0; round * ROUND < COMMANDS; round++) {
      const context = { random: new Random(1, round), commands: [], anyCommand: () => ({ args: ['PING'] }) };
      const commands: Command[] = [{ args: ['FLUSHALL'] }];
      while (commands.length <= ROUND)
        commands.push(...(grammar.next(context) as Command[]).filter((command) => !hasHexWeight(command)));
      await pair.call('HELLO', round % 2 === 0 ? '2' : '3');
      const mismatch = await pair.exchange(commands);
      expect(mismatch, `round ${round}: ${formatCommand(commands[mismatch?.index ?? 0]!.args)}`).toBeNull();
      expect(await finishRound(kvasir, 1), `round ${round}`).toEqual(await finishRound(redis, 2));

      const state = await readState(kvasir);
      assertSameState(`round ${round}`, await readState(redis), state, redisTolerance);
      assertSameState(`round ${round}, replica of Kvasir`, state, await readState(valkeyReplica));
      // Redis does not propagate every change exactly, so its own replica is the reference.
      assertSameState(
        `round ${round}, replica of Redis`,
        await readState(redisReplica),
        await readState(kvasirReplica),
      );
    }
    expect(await valkeyReplica.info('errorstats')).toEqual({});
    expect(await kvasirReplica.info('errorstats')).toEqual({});
  },
  TIMEOUT_MS + 2 * COMMANDS,
);
