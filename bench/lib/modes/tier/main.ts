/** A tier beside Kvrocks, and beside Kvasir with all data in memory. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { named } from '../../filter.js';
import type { ModeSettings } from '../../options.js';
import { markdownTable, provenance, publish, significant, versions } from '../../report/format.js';
import { linePlot, type Panel } from '../../report/line-plot.js';
import type { Sample } from '../../report/results.js';
import { VERDICT_LEGEND } from '../../report/verdict.js';
import { findOrInstallKvrocks } from '../../servers/programs.js';
import { Check } from './check.js';
import {
  BASE_SHARE,
  dataBytes,
  inMemory,
  KVROCKS_TUNING,
  kvrocks,
  MB,
  pageCacheBytes,
  tiered,
} from './servers.js';
import { COLD_RATE, Comparison, HOT_RATE, HOT_SHARE } from './speed.js';

/** In this order, because `hot` writes and `save` ends the servers. */
const AFTER_READS = ['pipeline', 'scripts', 'latency', 'hot', 'save'] as const;
const TIMED = ['reads', 'shares', ...AFTER_READS];
const CHECKS = ['overwrite', 'restart', 'sync', 'restore', 'migration'].map((name) => `check-${name}`);
const SHARES = [BASE_SHARE, 1 / 4, 1 / 2];
const MIN_DATA_BYTES = 90 * MB;

const megabytes = (bytes: number): string => `${significant(bytes / MB)} MB`;

function describeRun(settings: ModeSettings): string {
  const { keys, valueSize, only, rounds, seconds } = settings;
  const options = `--tier --keys ${keys} --rounds ${rounds} --seconds ${seconds}${only.length > 0 ? ` --only '${only}'` : ''}`;
  return (
    `${provenance(options)}; ${versions(settings.programs.slice(0, 1))}. The data are ${megabytes(dataBytes(settings))} of random values of ${valueSize} bytes, ` +
    `and \`maxmemory\` is ${megabytes(dataBytes(settings, BASE_SHARE))}. Once a server has started, the cached pages of its files are counted every 100 ms, ` +
    `and dropped above ${megabytes(pageCacheBytes(settings))}.`
  );
}

/** `points` has the samples of all sides for each share. */
function panels(distribution: string, points: readonly Sample[][]): Panel[] {
  const panel = (unit: string, field: 'throughput' | 'p99Us'): Panel => ({
    title: `${distribution} GET by share in memory: ${unit}`,
    labels: SHARES.map((share) => `${100 * share} %`),
    curves: points[0]!.map((_, side) => points.map((samples) => samples[side]![field]! / 1000)),
  });
  return [panel('k req/s', 'throughput'), panel('p99 in ms', 'p99Us')];
}

async function compare(settings: ModeSettings, parts: ReadonlySet<string>): Promise<void> {
  const needsPeer = ['reads', 'shares', 'pipeline', 'scripts', 'latency'].some((name) => parts.has(name));
  const peers = needsPeer ? [findOrInstallKvrocks()] : [];
  const sidesAt = (share: number) => [
    tiered(settings, share),
    ...peers.map((peer) => kvrocks(settings, share, peer)),
    inMemory(settings),
  ];
  const rows: Record<string, string>[] = [];
  const [uniform, zipf]: [Sample[][], Sample[][]] = [[], []];
  for (const share of parts.has('shares') ? SHARES : [BASE_SHARE]) {
    const comparison = new Comparison(settings, sidesAt(share), share);
    await comparison.fill();
    if (parts.has('reads') || parts.has('shares')) {
      uniform.push(await comparison.reads('uniform'));
      zipf.push(await comparison.reads('Zipf'));
    }
    for (const part of AFTER_READS) if (share === BASE_SHARE && parts.has(part)) await comparison[part]();
    comparison.close();
    rows.push(...comparison.rows);
  }
  publish(settings.folder, 'tier.md', [
    '# Cold strings on SSD',
    describeRun(settings),
    ...(parts.has('shares') ? ['![Rate and p99 against the share of the data in memory](tier.svg)'] : []),
    markdownTable(rows),
    VERDICT_LEGEND,
    '## Method',
    'Each server has one core and no log of writes. Loads have 32 connections unless a row says otherwise. The figures are medians of alternating rounds, but saves and restarts run once. ' +
      'The Zipf exponent is 0.99, and popular keys are scattered. The warm-up reads as many values as fit in memory, or four times as many for Zipf. ' +
      `${100 * HOT_SHARE} % of the keys are hot. The hot client sends ${HOT_RATE} GETs a second, beside ${COLD_RATE} uniform ones on 32 connections (pooled) or one (multiplexed). ` +
      'A save starts with its run, and may end before it. A host may cache a virtual disk, so figures from one say nothing about NVMe.',
    ...peers.map(
      ({ version }) =>
        `The peer is ${version}, with \`${KVROCKS_TUNING}\`. Its block cache is as large as \`maxmemory\`, it is compacted after the fill, and its save is a checkpoint of hard links.`,
    ),
  ]);
  if (!parts.has('shares')) return;
  const legend = sidesAt(BASE_SHARE).map(({ name }) => name);
  writeFileSync(
    join(settings.folder, 'tier.svg'),
    linePlot(legend, [...panels('Uniform', uniform), ...panels('Zipf', zipf)]),
  );
}

export async function tierBench(settings: ModeSettings): Promise<void> {
  if (settings.valueSize < 1000 || settings.valueSize > MB || dataBytes(settings) < MIN_DATA_BYTES)
    throw new Error(
      `--tier needs a --value-size from 1000 to ${MB}, and --keys for ${megabytes(MIN_DATA_BYTES)} of values`,
    );
  const all = [...TIMED, ...CHECKS].map((name) => ({ name }));
  const parts = new Set(named(all, settings.only).map(({ name }) => name));
  if (TIMED.some((name) => parts.has(name))) await compare(settings, parts);
  if (!CHECKS.some((name) => parts.has(name))) return;
  const check = new Check(settings);
  await check.run(parts);
  publish(settings.folder, 'tier-check.md', [
    '# Copies of more data than memory',
    describeRun(settings),
    'Each copy was made under writes, and had the expected `DEBUG DIGEST`. No write was refused, under `noeviction`. A peak counts from the start of its process.',
    markdownTable(check.rows),
  ]);
}
