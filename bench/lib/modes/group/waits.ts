/** The tables that compare a group with etcd too: the waits through faults, and the latency of reads. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { findOnPath } from '../../../../scripts/peers.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { markdownTable, serverName, significant } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { launchTrial } from './launch.js';
import { READ_CLIENTS, READ_KEYS } from './reads.js';
import { ETCD_PATIENCE_MS } from './stores.js';
import { type Panel, plotWaits } from './wait-plot.js';
import { WAIT_FAULTS, type WaitFault } from './wait-trial.js';

export const DEFAULT_NODE_TIMEOUT_MS = 15_000;
export const SHORT_TIMEOUT_MS = 5000;
/** A longer wait counts as a delay, in ms. */
const NOTICED_MS = 40;

function sidesOf({ programs, cores }: ModeSettings) {
  const path = findOnPath('etcd', [join(homedir(), '.cache/kvasir-kubernetes/bin')]);
  if (path === undefined)
    throw new Error("etcd is not on PATH. '.ci/run workflows' installs it from conda-forge.");
  const version = /[\d.]+/.exec(execFileSync(path, ['--version'], { encoding: 'utf8' }))?.[0];
  const stores = [
    ...programs.map((one) => ({ ...one, name: serverName(one.id) })),
    { id: 'etcd', path, name: `etcd ${version}` },
  ];
  return stores.map((program) => ({
    program,
    cores,
    timeoutMs: program.id === 'kvasir' ? DEFAULT_NODE_TIMEOUT_MS : SHORT_TIMEOUT_MS,
  }));
}

export async function waitParagraphs(settings: ModeSettings): Promise<string[]> {
  const sides = sidesOf(settings);
  const names = sides.map(({ program }) => program.name);
  const rows: Record<string, string>[] = [];
  const addRow = (
    title: string,
    values: readonly number[][],
    format: (value: number) => string = significant,
  ) => {
    const cell = (all: number[]) =>
      all.length === 0 ? '' : `${format(median(all))} (${format(Math.max(...all))})`;
    rows.push({
      'Longest wait in ms': title,
      ...Object.fromEntries(names.map((name, i) => [name, cell(values[i] ?? [])])),
    });
  };
  const panels: Panel[] = [];
  const reads = sides.map((): number[] => []);
  for (const [fault, title] of Object.entries(WAIT_FAULTS) as [WaitFault, string][]) {
    process.stderr.write(`${title}\n`);
    const samples = await sampleRounds(
      sides.filter(({ program }) => fault !== 'script' || program.id !== 'etcd'),
      settings.rounds,
      (side) => launchTrial('waits', { ...side, appendfsync: 'everysec' }, fault),
    );
    const ofWrites = (measure: (waits: readonly number[]) => number) =>
      samples.map((all) => all.map(({ writes }) => measure(writes)));
    addRow(
      title,
      ofWrites((waits) => Math.max(...waits)),
    );
    if (fault === 'stalls')
      addRow(
        `… the number of waits over ${NOTICED_MS} ms`,
        ofWrites((waits) => waits.filter((ms) => ms > NOTICED_MS).length),
        String,
      );
    if (fault !== 'lost')
      for (const [i, all] of samples.entries()) reads[i]!.push(...all.map((one) => Math.max(...one.reads)));
    panels.push({ title, waits: samples.map((all) => all[0]!.writes) });
  }
  addRow('A reader of a key that nobody writes, in the faults of a replica', reads);
  mkdirSync(settings.folder, { recursive: true });
  writeFileSync(join(settings.folder, 'group.svg'), plotWaits(names, panels));
  return [
    '## One slow or lost node',
    markdownTable(rows),
    "![A writer's waits through each fault, in the first round](group.svg)",
    'A wait is the time between two replies to a client that pauses for 1 ms. The worst round is in brackets. The group and Valkey have an AOF. ' +
      `The group and etcd have their default timeouts, and Sentinel has ${SHORT_TIMEOUT_MS} ms in place of 30,000. Valkey replicates asynchronously. ` +
      `The group's primary also leads its controller. etcd is used through its JSON gateway, and its writer tries the next node after ${ETCD_PATIENCE_MS} ms.`,
  ];
}

export async function readParagraphs(settings: ModeSettings): Promise<string[]> {
  const sides = sidesOf(settings);
  const samples = await sampleRounds(sides, settings.rounds, (side) =>
    launchTrial('reads', { ...side, appendfsync: 'always' }, settings.seconds),
  );
  const rows = sides.map(({ program }, i) => {
    const of = (field: 'rate' | 'p50' | 'p99') =>
      significant(median(samples[i]!.map((sample) => sample[field])));
    return { Store: program.name, 'GET/s': of('rate'), 'median ms': of('p50'), 'p99 ms': of('p99') };
  });
  return [
    '## GET under 10 % writes, with `appendfsync always`',
    markdownTable(rows),
    `${READ_CLIENTS} connections of one Node process send one request at a time, for ${READ_KEYS} keys. Valkey does not wait for its replicas.`,
  ];
}
