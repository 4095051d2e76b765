/** Retrying clients under the reasons for which a server delays requests. */
import { Random } from '../interop/differential/random.js';
import { findViolation, type Pipeline, RetryingWriter } from './retrying-writer.js';
import type { Round } from './round.js';
import { MB, type Server, TIMEOUT_MS, waitFor } from './server.js';
import { Finding } from './walk/process.js';

const WRITERS = 12;
const ATTEMPTS = 12;
const PATIENCE_MS = 20;
/** Well above the open connections, and well below those that a step closes. */
const MAXCLIENTS = 5 * WRITERS;
/** Above every `command-slice-threshold` of a round. */
const MEMBERS = 12_000;
const LONG_COMMANDS: readonly Pipeline[] = [
  [['ZRANGE', 'big', 0, -1]],
  [['COPY', 'big', 'copy', 'REPLACE']],
  [['ZINCRBY', 'big', 1, 1]],
  [
    ['KEYS', 'none*'],
    ['KEYS', 'none*'],
  ],
];

interface Step {
  readonly round: Round;
  readonly subject: Server;
  readonly writers: readonly RetryingWriter[];
}

async function retry({ writers }: Step, ahead: readonly Pipeline[] = [], attempts = ATTEMPTS): Promise<void> {
  await Promise.all(
    writers.map(async (writer) => {
      for (let i = 0; i < attempts; i++) await writer.attempt(PATIENCE_MS, ahead);
    }),
  );
}

function waitForRelease({ subject, writers }: Step): Promise<void> {
  const ids = writers.flatMap(({ attempts }) => attempts.map(({ connection }) => connection));
  return waitFor(
    'the release of closed connections',
    async () => (await subject.call('CLIENT', 'LIST', 'ID', ...ids)) === '',
  );
}

const DELAYS: Record<string, (step: Step) => Promise<unknown>> = {
  async 'a pause of writes'(step) {
    await step.subject.call('CLIENT', 'PAUSE', 2 * TIMEOUT_MS, 'WRITE');
    await retry(step);
    await waitForRelease(step);
    await step.subject.call('CLIENT', 'UNPAUSE');
    await retry(step, [], 1);
    for (const writer of step.writers) {
      if ((await writer.readLog()).some((serial) => serial < ATTEMPTS))
        throw new Finding(`${writer.key}: a write ran although its client left during the pause`);
    }
  },
  async 'short pauses and long commands'(step) {
    const { random } = step.round;
    for (let i = 0; i < ATTEMPTS; i += 3) {
      const pause = step.subject.call('CLIENT', 'PAUSE', random.int(5, 50), random.pick(['WRITE', 'ALL']));
      await Promise.all([pause, retry(step, LONG_COMMANDS, 3)]);
    }
  },
  'long commands': (step) => retry(step, LONG_COMMANDS),
  async 'MIGRATE to a stalled target'(step) {
    const target = await step.round.createServer('target').start();
    target.stall(step.round.random.int(100, 400));
    await Promise.all([
      step.subject.call('MIGRATE', '127.0.0.1', target.port, 'hot', 0, TIMEOUT_MS, 'COPY'),
      retry(step),
    ]);
    await target.kill();
  },
  async eviction(step) {
    const { subject } = step;
    // Hashes, which stay in memory even with a tier.
    const fill =
      "for i = 1, 20000 do server.call('HSET', 'ballast:' .. i, 'f', ARGV[1]) server.call('EXPIRE', 'ballast:' .. i, 10000) end";
    await subject.call('EVAL', fill, 0, 'x'.repeat(1000));
    const maxmemory = Number((await subject.info('memory')).used_memory);
    await subject.configure({ 'maxmemory-policy': 'volatile-lru', maxmemory });
    await Promise.all([subject.call('SETRANGE', 'large', 6 * MB, 'x'), retry(step)]);
    await waitFor('an eviction', async () => Number((await subject.info('stats')).evicted_keys) > 0);
    await subject.configure({ maxmemory: 0 });
  },
  async 'a stalled server with I/O threads, and pooled connections'(step) {
    const { subject, writers } = step;
    const before = (await subject.call(
      'CONFIG',
      'GET',
      'io-threads',
      'io-threads-always-active',
    )) as string[];
    await subject.configure({ 'io-threads': 3, 'io-threads-always-active': 'yes' });
    await Promise.all(writers.map((writer) => writer.attempt(TIMEOUT_MS).then(() => writer.openSpare())));
    subject.stall(4 * PATIENCE_MS);
    await Promise.all(
      writers.map((writer) => writer.attempt(PATIENCE_MS).then(() => writer.attempt(TIMEOUT_MS))),
    );
    await subject.call('CONFIG', 'SET', ...before);
  },
  async 'a stalled server'(step) {
    await retry(step, [], 2);
    step.subject.stall(4 * PATIENCE_MS);
    await retry(step);
  },
};

/** The patience grows, so that this does not depend on the machine's speed. */
async function writeAgain(writer: RetryingWriter): Promise<void> {
  for (let patienceMs = PATIENCE_MS; patienceMs < TIMEOUT_MS; patienceMs *= 2) {
    if ((await writer.attempt(patienceMs)).acknowledged) return writer.close();
  }
  throw new Finding(`${writer.key}: no write succeeds after the delay has ended`);
}

/** Returns statistics for the report. */
export async function retryThroughDelays(round: Round): Promise<string[]> {
  const subject = await round.startSubject(['--maxclients', `${MAXCLIENTS}`]);
  const outcomes: boolean[] = [];
  for (const [name, delay] of round.random.shuffle(Object.entries(DELAYS))) {
    round.stepName = name;
    await subject.call('FLUSHALL', 'SYNC');
    await subject.call('SET', 'hot', 0);
    await subject.call('ZADD', 'big', ...Array.from({ length: MEMBERS }, (_, i) => [i, i]).flat());
    const writers = Array.from(
      { length: WRITERS },
      (_, i) => new RetryingWriter(subject, `log:${i}`, new Random(round.random.word())),
    );
    const step = { round, subject, writers };
    await delay(step);
    await Promise.all(writers.map(writeAgain));
    await waitForRelease(step);
    for (const writer of writers) {
      const log = await writer.readLog();
      const violation = findViolation(writer.attempts, log);
      if (violation) throw new Finding(`${writer.key}: ${violation}; the order was ${log.join(' ')}`);
      outcomes.push(...writer.attempts.map(({ acknowledged }) => acknowledged));
    }
  }
  return [
    `${outcomes.length} attempts`,
    `${outcomes.filter((acknowledged) => !acknowledged).length} timeouts`,
  ];
}
