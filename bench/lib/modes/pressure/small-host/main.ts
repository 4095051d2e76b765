/** The part of --pressure that runs snapshots on a small host. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Trials } from '../../../load/trials.js';
import type { ModeSettings } from '../../../options.js';
import { markdownTable, printRow, provenance, publish, versions } from '../../../report/format.js';
import { MAX_OVERWRITTEN_MB_PER_S, MAX_WRITES_PER_S, type SmallHostRow } from './rows.js';
import { HOST, runOnSmallHost, type SmallHostOutcome } from './trial.js';

const WAIT_FACTOR = 1.5;
const HARMLESS_WAIT_MS = 50;

const METHOD = [
  `The host has ${HOST.ramMb} MB, \`maxmemory\` is ${HOST.maxmemoryMb} MB, and each server is filled to ${HOST.dataMb} MB. The disk takes ${HOST.diskMbPerS} MB a second. ` +
    'Preloaded libraries report the memory limit and pace the disk. Nothing enforces the limit, so the peak shows whether a server stays within it: anonymous memory, with forked children.',
  `One client sends ${MAX_WRITES_PER_S} writes a second to random keys, or overwrites up to ${MAX_OVERWRITTEN_MB_PER_S} MB a second. ` +
    "A sync goes through the disk, and a migration's target is held to about the disk's rate. Valkey has no JSON, so in those rows it has hashes with the same fields.",
  `▼ marks a row that Valkey completes within the memory, while Kvasir does not, refuses a write, or makes one wait over ${HARMLESS_WAIT_MS} ms and ${WAIT_FACTOR} times as long.`,
];

const fits = (outcome: SmallHostOutcome): boolean => outcome.isComplete && outcome.peakMb <= HOST.ramMb;

function isLoss(ours: SmallHostOutcome, peer: SmallHostOutcome): boolean {
  const waitLimit = Math.max(HARMLESS_WAIT_MS, WAIT_FACTOR * peer.longestWaitMs);
  return fits(peer) && (!fits(ours) || ours.refusedWrites > 0 || ours.longestWaitMs > waitLimit);
}

function tableRow(name: string, outcomes: readonly (SmallHostOutcome | undefined)[]): Record<string, string> {
  const cell = (text: (outcome: SmallHostOutcome) => string): string =>
    outcomes.map((outcome) => (outcome ? text(outcome) : 'failed')).join(' / ');
  const [ours, peer] = outcomes;
  return {
    Row: `\`${name}\`${ours && peer && isLoss(ours, peer) ? ' ▼' : ''}`,
    Completes: cell((o) => (o.isComplete ? 'yes' : 'no')),
    'Peak, MB': cell((o) => o.peakMb.toFixed(0)),
    'Writes in refused batches': cell((o) => `${o.refusedWrites}`),
    'Longest wait, ms': cell((o) => o.longestWaitMs.toFixed(0)),
    'Duration, s': cell((o) => o.seconds.toFixed(0)),
  };
}

/** The servers that `work` starts inherit the small host. */
async function onSmallHost(root: string, work: () => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'kvasir-bench-'));
  const library = join(folder, 'small-host.so');
  const sources = ['fake-cgroup.c', 'slow-disk.c'].map((name) => join(root, 'test/support', name));
  const variables = { LD_PRELOAD: library, FAKE_CGROUP: folder, SLOW_DISK_MB_PER_S: `${HOST.diskMbPerS}` };
  const outer = { ...process.env };
  try {
    execFileSync('cc', ['-shared', '-fPIC', ...sources, '-o', library]);
    writeFileSync(join(folder, 'cgroup'), '0::/\n');
    writeFileSync(join(folder, 'memory.max'), `${HOST.ramMb * 2 ** 20}\n`);
    // Node would not pass a replaced process.env on to its children.
    Object.assign(process.env, variables);
    await work();
  } finally {
    for (const name of Object.keys(variables)) delete process.env[name];
    Object.assign(process.env, outer);
    rmSync(folder, { recursive: true });
  }
}

export async function smallHostBench(rows: readonly SmallHostRow[], settings: ModeSettings): Promise<void> {
  const trials = new Trials(settings.programs, 1);
  const table: Record<string, string>[] = [];
  await onSmallHost(settings.root, async () => {
    for (const row of rows) {
      const samples = await trials.sample(row.name, (program) => runOnSmallHost(row, program, settings));
      table.push(
        tableRow(
          row.name,
          samples.map(([outcome]) => outcome),
        ),
      );
      printRow(table.at(-1)!);
    }
  });
  publish(settings.folder, 'small-host.md', [
    '# Snapshots on a small host',
    `${provenance("--pressure --only 'small-*'")}; ${versions(settings.programs)}, in that order in each cell. One round.`,
    markdownTable(table),
    ...trials.report(),
    '## Method',
    ...METHOD,
  ]);
  trials.throwIfFailed();
}
