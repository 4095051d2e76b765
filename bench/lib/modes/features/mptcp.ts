/** Multipath TCP over two paths against plain TCP over the first, with and without loss on that path. */

import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { BenchServer } from '../../servers/server.js';
import type { Feature, FeatureResult, FeatureRow } from './feature.js';
import { inNamespace, type PathCounters, SERVER_ADDRESS, TwoPaths } from './two-paths.js';

const LOSS_PERCENT = 2;
/** A lost segment stalls its connection for 200 ms, so a run with loss must span many such stalls. */
const LOSSY_RUN = { seconds: 2, warmup: 0.5 };

const WORKLOADS: readonly { workload: string; lossy: boolean; rate?: number }[] = [
  { workload: `SET at 2,000 req/s, ${LOSS_PERCENT}% loss`, lossy: true, rate: 2000 },
  { workload: `SET at full speed, ${LOSS_PERCENT}% loss`, lossy: true },
  { workload: 'SET at full speed, no loss', lossy: false },
];

/** Throws unless the traffic took the expected paths: MPTCP falls back to TCP silently. */
export function checkPaths(
  { joins, segments, dropped }: PathCounters,
  multipath: boolean,
  lossy: boolean,
): void {
  // Without loss the kernel may leave the second subflow idle.
  if (multipath && (joins === 0 || (lossy && segments.includes(0))))
    throw new Error(
      `Multipath TCP did not use both paths: ${joins} joins, ${segments.join(' and ')} data segments`,
    );
  if (!multipath && joins > 0) throw new Error(`plain TCP opened ${joins} subflows`);
  if (lossy && dropped === 0) throw new Error('the lossy path dropped no packet');
}

async function measureOver(paths: TwoPaths, settings: ModeSettings): Promise<FeatureResult> {
  const { programs, cores, own, rounds, seconds, warmup, valueSize } = settings;
  const request = { work: { send: 'set', keyspace: 1000, valueSize }, clients: 50, pipeline: 1, seed: 1 };
  const rows: FeatureRow[] = [];
  const secondPathShares: number[] = [];
  for (const { workload, lossy, ...limit } of WORKLOADS) {
    const pace = lossy
      ? { ...LOSSY_RUN, seconds: Math.max(seconds, LOSSY_RUN.seconds) }
      : { seconds, warmup };
    for (const program of programs) {
      const sides: { multipath: boolean; server: BenchServer }[] = [];
      for (const multipath of [true, false]) {
        const args = ['--mptcp', multipath ? 'yes' : 'no', '--bind', '0.0.0.0', '--protected-mode', 'no'];
        const server = await BenchServer.start(program, cores[0], args, undefined, inNamespace(paths.server));
        sides.push({ multipath, server });
      }
      const [on, off] = await sampleRounds(sides, rounds, async ({ multipath, server }) => {
        paths.reset(lossy ? LOSS_PERCENT : 0);
        const load = own.wrapped(inNamespace(paths.client), [
          '--host',
          SERVER_ADDRESS,
          ...(multipath ? ['--mptcp'] : []),
        ]);
        const sample = await load.run(server, { ...request, ...pace, ...limit });
        const counters = paths.counters();
        checkPaths(counters, multipath, lossy);
        const [first, second] = counters.segments;
        if (multipath && lossy) secondPathShares.push(Math.round((100 * second) / (first + second)));
        return sample;
      });
      for (const { server } of sides) server.kill();
      rows.push({ workload, server: program.id, on: on!, off: off! });
    }
  }
  const note =
    'two veth paths between network namespaces, without added delay. Off is plain TCP on the first path, which is the one that loses ' +
    `packets, in both directions. Runs with loss last at least ${LOSSY_RUN.seconds} s. The kernel's counters showed joined subflows ` +
    `in every MPTCP run, and under loss data on both paths: the second carried ${Math.min(...secondPathShares)} to ${Math.max(...secondPathShares)}% of the data segments. ` +
    'At full speed, connections that stay on the good path make more of the requests, so that row favours MPTCP and scatters widely.';
  return { rows, note };
}

export const mptcp: Feature = {
  name: 'mptcp',
  title: 'Multipath TCP',
  async measure(settings) {
    let paths: TwoPaths;
    try {
      paths = new TwoPaths();
    } catch (error) {
      process.stderr.write(`${(error as Error).message}\n`);
      return {
        rows: [],
        note: 'not measured. It needs root, iproute2, nftables, and a kernel with MPTCP and veth.',
      };
    }
    return measureOver(paths, settings).finally(paths.close);
  },
};
