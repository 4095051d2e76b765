/** Features that a command turns on and off, so that one process with one data set serves both states. */

import type { Work } from '../../load/dataset.js';
import { type Dataset, strings } from '../../load/dataset.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { HLLS, simdDataset } from '../../scenarios/command-times.js';
import { BenchServer } from '../../servers/server.js';
import type { Feature, FeatureRow } from './feature.js';

interface Switch {
  command: readonly string[];
  on: string;
  off: string;
}

interface Workload {
  title: string;
  work: Work;
  pipeline: number;
  kvasirOnly?: boolean;
}

const PREFETCH: Switch = { command: ['CONFIG', 'SET', 'prefetch-batch-max-size'], on: '16', off: '0' };
const ZERO_COPY: Switch = {
  command: ['CONFIG', 'SET', 'min-string-size-avoid-copy-reply'],
  on: '16384',
  off: '0',
};
/** The switch turns off all of Kvasir's SIMD kernels, but only the HyperLogLog ones in Valkey. */
const SIMD: Switch = { command: ['PFDEBUG', 'SIMD'], on: 'ON', off: 'OFF' };

/** The size of the data set for large values. It exceeds the CPU's caches. */
const LARGE_DATASET_KB = 160 << 10;

async function measureSwitch(
  { programs, cores, own, rounds, seconds, warmup }: ModeSettings,
  toggle: Switch,
  dataset: Dataset,
  workloads: readonly Workload[],
): Promise<FeatureRow[]> {
  const rows: FeatureRow[] = [];
  const servers: BenchServer[] = [];
  for (const program of programs) {
    const server = await BenchServer.start(program, cores[0], []);
    await own.fill(server, dataset.steps);
    server.pause();
    servers.push(server);
  }
  for (const { title, work, pipeline, kvasirOnly } of workloads) {
    for (const server of kvasirOnly ? servers.slice(0, 1) : servers) {
      server.resume();
      const [on, off] = await sampleRounds([toggle.on, toggle.off], rounds, async (value, round) => {
        await server.client.command(...toggle.command, value);
        return own.run(server, { work, clients: 50, pipeline, seconds, warmup, seed: round + 1 });
      });
      server.pause();
      rows.push({ workload: title, server: server.program.id, on: on!, off: off! });
    }
  }
  return rows;
}

export const prefetch: Feature = {
  name: 'prefetch',
  title: 'Prefetch',
  async measure(settings) {
    const { savedKeys: keyspace, valueSize } = settings;
    const dataset = strings(keyspace, valueSize);
    const workloads = ['get', 'set'].map((send) => ({
      title: `${send.toUpperCase()}, depth 32`,
      work: { send, keyspace, valueSize },
      pipeline: 32,
    }));
    return {
      rows: await measureSwitch(settings, PREFETCH, dataset, workloads),
      note: `off is \`prefetch-batch-max-size 0\`; ${dataset.name}.`,
    };
  },
};

export const zeroCopy: Feature = {
  name: 'zero-copy',
  title: 'Zero-copy replies',
  async measure(settings) {
    const rows: FeatureRow[] = [];
    for (const kb of [64, 1024]) {
      const work = { send: 'get', keyspace: LARGE_DATASET_KB / kb, valueSize: kb << 10 };
      const workload = { title: `GET of ${kb} KB`, work, pipeline: 1 };
      rows.push(
        ...(await measureSwitch(settings, ZERO_COPY, strings(work.keyspace, work.valueSize), [workload])),
      );
    }
    return { rows, note: 'off is `min-string-size-avoid-copy-reply 0`.' };
  },
};

export const simd: Feature = {
  name: 'simd',
  title: 'SIMD',
  async measure(settings) {
    const workload = (title: string, send: string[]): Workload => ({
      title,
      work: { send, keyspace: 1, valueSize: 0 },
      pipeline: 1,
    });
    return {
      rows: await measureSwitch(settings, SIMD, simdDataset(), [
        workload('PFCOUNT of 10 dense keys', ['PFCOUNT', ...HLLS]),
        { ...workload('BITCOUNT of 1 MB', ['BITCOUNT', 'bits:1m']), kvasirOnly: true },
      ]),
      note: 'off is `PFDEBUG SIMD OFF`, which selects portable code. Valkey has no switch for BITCOUNT.',
    };
  },
};
