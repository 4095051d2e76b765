/** Throughput and latency just below and just above each threshold at which the core changes its method. */
import { ok } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { named } from '../../filter.js';
import { inRoundOrder } from '../../load/rounds.js';
import { Trials } from '../../load/trials.js';
import type { ModeSettings } from '../../options.js';
import { markdownTable, printRow, provenance, publish, significant, versions } from '../../report/format.js';
import type { Sample } from '../../report/results.js';
import { median } from '../../report/stats.js';
import { bestPeer, MARKS, VERDICT_LEGEND, verdictOf } from '../../report/verdict.js';
import { until } from '../../servers/nodes.js';
import { infoField, type RespClient } from '../../servers/resp.js';
import { BenchServer, type ServerProgram } from '../../servers/server.js';
import { THRESHOLDS, type Threshold, type Workload } from './thresholds.js';

type Pair = readonly [below: Sample, above: Sample];

/**
 * Valkey notices the end of a save only every 100 ms. With one save right after another, a server that notices at once would do several
 * times the work.
 */
const SAVE_INTERVAL_MS = 250;

/** Starts saves at that interval, or as soon as the last has ended, until `load` has ended. */
async function saveDuring(client: RespClient, load: Promise<unknown>): Promise<void> {
  const ended = load.then(
    () => true,
    () => true,
  );
  const isSaved = async (): Promise<boolean> =>
    infoField(await client.command('INFO', 'persistence'), 'rdb_bgsave_in_progress') === '0';
  for (let hasEnded = false; !hasEnded;) {
    const due = sleep(SAVE_INTERVAL_MS, false);
    await client.command('BGSAVE');
    await until('the save', isSaved, 60, 2);
    hasEnded = await Promise.race([ended, due]);
  }
}

async function measure(
  server: BenchServer,
  workload: Workload,
  duringSaves: boolean,
  { own, seconds, warmup }: ModeSettings,
): Promise<Sample> {
  const { fill, send, keys: keyspace = 50, valueSize = 8, clients = 50, pipeline = 8 } = workload;
  await server.client.command('FLUSHALL', 'SYNC');
  if (fill) await own.fill(server, [{ send: fill, requests: keyspace, keyspace, valueSize }]);
  const load = own.run(server, {
    work: { send, keyspace, valueSize },
    clients,
    pipeline,
    seconds: seconds * (workload.timeFactor ?? 1),
    warmup,
    seed: 1,
  });
  if (duringSaves) await saveDuring(server.client, load);
  return load;
}

async function measurePair(
  threshold: Threshold,
  program: ServerProgram,
  round: number,
  settings: ModeSettings,
): Promise<Pair> {
  const server = threshold.ioThreads
    ? await BenchServer.start(program, settings.cores.join(), ['--io-threads', '2'])
    : await BenchServer.start(program, settings.serverCore, []);
  try {
    const { client } = server;
    const samples: Sample[] = [];
    const encodings = new Set<string>();
    for (const [side, size] of inRoundOrder([...threshold.sizes.entries()], round)) {
      samples[side] = await measure(
        server,
        threshold.workload(size),
        threshold.duringSaves ?? false,
        settings,
      );
      encodings.add(await client.command('OBJECT', 'ENCODING', await client.command('RANDOMKEY')));
    }
    if (threshold.changesEncoding) ok(encodings.size === 2, `both sizes have the encoding ${[...encodings]}`);
    return [samples[0]!, samples[1]!];
  } finally {
    server.kill();
  }
}

/** `pairs` has the rounds of each server. */
export function cliffRow(
  { name, title, sizes }: Threshold,
  pairs: readonly (readonly Pair[])[],
): Record<string, string> {
  const cell = (figure: (pair: Pair) => number): string =>
    pairs
      .map((rounds) => (rounds.length === 0 ? 'failed' : significant(median(rounds.map(figure)))))
      .join(' / ');
  const rate = (side: 0 | 1): string => {
    const figure = (pair: Pair): number => pair[side].throughput! / 1000;
    const [ours = [], ...peers] = pairs.map((rounds) => rounds.map(figure));
    const theirs = bestPeer('higher', peers);
    if (theirs.length === 0) return cell(figure);
    return MARKS[ours.length === 0 ? 'loss' : verdictOf('higher', ours, theirs)] + cell(figure);
  };
  return {
    Threshold: `\`${name}\`: ${title}`,
    Sizes: sizes.join(', '),
    'k req/s below': rate(0),
    'k req/s above': rate(1),
    Step: cell(([below, above]) => above.throughput! / below.throughput!),
    'p99 below, ms': cell(([below]) => below.p99Us! / 1000),
    'p99 above, ms': cell(([, above]) => above.p99Us! / 1000),
  };
}

export async function cliffsBench(settings: ModeSettings): Promise<void> {
  const { programs, only, rounds, seconds, folder } = settings;
  const trials = new Trials(programs, rounds);
  const rows: Record<string, string>[] = [];
  for (const threshold of named(THRESHOLDS, only)) {
    const pairs = await trials.sample(threshold.name, (program, round) =>
      measurePair(threshold, program, round, settings),
    );
    rows.push(cliffRow(threshold, pairs));
    printRow(rows.at(-1)!);
  }
  publish(folder, 'cliffs.md', [
    '# Both sides of each threshold',
    `${provenance(`--cliffs --rounds ${rounds} --seconds ${seconds}`)}; ${versions(programs)}, in that order in each cell. ` +
      'Up to 50 clients of kvasir-load send as fast as they can. The step is the rate above the threshold divided by the rate below it. ' +
      "In rows with `-threads` the server has an I/O thread, and may use the load's core too. " +
      `In rows during saves, one starts every ${SAVE_INTERVAL_MS} ms. ` +
      'Medians of alternating rounds.',
    markdownTable(rows),
    `Only the rates are compared. ${VERDICT_LEGEND}`,
    ...trials.report(),
  ]);
  trials.throwIfFailed();
}
