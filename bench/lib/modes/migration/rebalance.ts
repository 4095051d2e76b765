/**
 * Times `valkey-cli --cluster rebalance`. The tool moves one slot at a time and tells every primary of each, so
 * with empty slots it measures what a change of the topology costs.
 */
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { alternate } from '../../load/rounds.js';
import { provenance, publishTable, versions } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { ratioCell, VERDICT_LEGEND } from '../../report/verdict.js';
import { awaitAgreement, type BenchNode, evenMembers, startCluster } from '../../servers/nodes.js';
import type { ServerProgram } from '../../servers/server.js';

const NODES = 20;
/** The first node's weight in every other round. Each round then moves about 60 slots. */
const LOW_WEIGHT = 0.92;

/** Per moved slot. */
interface Round {
  ms: number;
  cpuMs: number;
}

async function rebalance(cli: string, nodes: readonly BenchNode[], weight: number): Promise<Round> {
  const { server, id } = nodes[0]!;
  const cpuMs = () => nodes.reduce((sum, node) => sum + node.server.usage().cpuUs, 0) / 1000;
  const [cpuBefore, began] = [cpuMs(), performance.now()];
  const { stdout } = await promisify(execFile)(cli, [
    ...['--cluster', 'rebalance', `127.0.0.1:${server.port}`],
    ...['--cluster-weight', `${id}=${weight}`],
  ]);
  const ms = performance.now() - began;
  const slots = [...stdout.matchAll(/Moving (\d+) slots/g)].reduce((sum, [, n]) => sum + Number(n), 0);
  if (slots === 0) throw new Error(`valkey-cli moved no slot:\n${stdout}`);
  await awaitAgreement(nodes);
  return { ms: ms / slots, cpuMs: (cpuMs() - cpuBefore) / slots };
}

async function* measure(
  program: ServerProgram,
  cli: string,
  cores: readonly number[],
  rounds: number,
): AsyncGenerator<Round, void> {
  const nodes = await startCluster(program, evenMembers(NODES, cores));
  try {
    await awaitAgreement(nodes);
    for (let i = 0; i < rounds; i++) {
      const round = await rebalance(cli, nodes, i % 2 === 0 ? LOW_WEIGHT : 1);
      process.stderr.write(
        `  ${program.id} ${i + 1}: ${round.ms.toFixed(1)} ms and ${round.cpuMs.toFixed(1)} ms of CPU per slot\n`,
      );
      yield round;
    }
  } finally {
    for (const { server } of nodes) server.kill();
  }
}

export async function rebalanceBench(settings: {
  programs: readonly ServerProgram[];
  cores: [number, number];
  rounds: number;
  folder: string;
}): Promise<void> {
  const { programs, cores, rounds, folder } = settings;
  const cli = join(dirname(programs[1]!.path), 'valkey-cli');
  const sides = await alternate(programs.slice(0, 2).map((program) => measure(program, cli, cores, rounds)));
  const row = (title: string, field: keyof Round): string[] => {
    const samples = sides.map((side) => side.map((round) => round[field]));
    const cell = (values: number[]) =>
      `${median(values).toFixed(1)} (${Math.min(...values).toFixed(1)}–${Math.max(...values).toFixed(1)})`;
    return [title, ...samples.map(cell), ratioCell('lower', samples[0]!, samples[1]!)];
  };
  const head = [
    `# valkey-cli rebalances ${NODES} primaries`,
    '',
    `${provenance(`--rebalance --rounds ${rounds}`)}; ${versions(settings.programs)}. Each round moves about 60 empty slots, one at a time, between one node and the others. ` +
      'The nodes share two cores and one disk. Medians (range) of rounds that alternate between the servers, without a warm-up. ' +
      VERDICT_LEGEND,
    '',
    '| Per moved slot | Kvasir | Valkey | Kvasir ÷ Valkey |',
    '|---|---:|---:|---:|',
  ];
  publishTable(folder, 'rebalance.md', head, [
    row('Time, ms', 'ms'),
    row('CPU time of all nodes, ms', 'cpuMs'),
  ]);
}
