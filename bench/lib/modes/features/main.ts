/** The performance features of Valkey 9.0, each on and off. */
import { named } from '../../filter.js';
import type { ModeSettings } from '../../options.js';
import {
  joinFigures,
  markdownTable,
  provenance,
  publish,
  serverName,
  versions,
} from '../../report/format.js';
import { medianSample } from '../../report/stats.js';
import { killAllServers } from '../../servers/server.js';
import type { FeatureRow } from './feature.js';
import { mptcp } from './mptcp.js';
import { prefetch, simd, zeroCopy } from './switches.js';

export function featureCells(feature: string, row: FeatureRow): Record<string, string> {
  const [on, off] = [medianSample(row.on), medianSample(row.off)];
  const ratio = (field: 'throughput' | 'p99Us' | 'meanUs'): string => (on[field]! / off[field]!).toFixed(2);
  return {
    Feature: `${feature}: ${row.workload}`,
    Server: serverName(row.server),
    'req/s on ÷ off': ratio('throughput'),
    'p99 on ÷ off': ratio('p99Us'),
    'mean latency on ÷ off': ratio('meanUs'),
    'k req/s on / off': joinFigures([on, off], 'throughput', 1e-3),
    'p99 ms': joinFigures([on, off], 'p99Us', 1e-3),
    'mean ms': joinFigures([on, off], 'meanUs', 1e-3),
    'CPU µs/req': joinFigures([on, off], 'cpuUs'),
    'resident MB': joinFigures([on, off], 'residentMb'),
  };
}

export async function featuresBench(settings: ModeSettings): Promise<void> {
  const { programs, only, rounds, seconds, folder } = settings;
  const cells: Record<string, string>[] = [];
  const notes: string[] = [];
  for (const feature of named([prefetch, zeroCopy, simd, mptcp], only)) {
    process.stderr.write(`${feature.title}\n`);
    const { rows, note } = await feature.measure(settings).finally(killAllServers);
    cells.push(...rows.map((row) => featureCells(feature.title, row)));
    notes.push(`- ${feature.title}: ${note}`);
  }
  if (cells.length === 0) throw new Error(notes.join('\n'));
  publish(folder, 'features.md', [
    '# Features on and off',
    `${provenance(`--features --rounds ${rounds} --seconds ${seconds}`)}; ${versions(programs)}. ` +
      '50 clients of kvasir-load, unless a row has its own; medians of rounds that alternate between on and off.',
    markdownTable(cells),
    notes.join('\n'),
  ]);
}
