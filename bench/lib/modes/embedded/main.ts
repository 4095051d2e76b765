/** Compares the CPU time of a call into an embedded server with other stores, as the application pays it. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { named } from '../../filter.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { findOrInstallImageNode } from '../../published/image-node.js';
import { markdownTable, printRow, provenance, publish, significant, versions } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { installPackages } from '../../servers/packages.js';
import { BenchServer } from '../../servers/server.js';
import type { Cost } from './application.js';
import { ROWS, type Row, titleOf, type Way } from './rows.js';
import type { SubjectSpec } from './subjects.js';

const PEER_PACKAGES = ['lmdb@3.5.9', 'better-sqlite3@12.11.1'];
const APPLICATION = fileURLToPath(new URL('application.js', import.meta.url));
const METHODS: Record<Way, string> = { sync: '`callSync()`', awaited: '`call()`', worker: '`worker: true`' };

function nextMessage<T>(child: ChildProcess): Promise<T> {
  return new Promise((resolve, reject) => {
    const onExit = () => reject(new Error('an application of --embedded has failed'));
    child.once('exit', onExit).once('message', (message) => {
      child.off('exit', onExit);
      resolve(message as T);
    });
  });
}

function timeFor(child: ChildProcess, seconds: number): Promise<Cost> {
  child.send(seconds);
  return nextMessage(child);
}

/** Returns the samples of Kvasir and of the row's peer. */
async function measure(
  { cores, rounds, seconds, warmup }: ModeSettings,
  node: string,
  common: Omit<SubjectSpec, 'subject' | 'dir'>,
): Promise<Cost[][]> {
  const folder = mkdtempSync(join(tmpdir(), 'kvasir-bench-'));
  const children: ChildProcess[] = [];
  try {
    for (const subject of ['kvasir', common.row.peer] as const) {
      const spec: SubjectSpec = { ...common, subject, dir: mkdtempSync(join(folder, 'side-')) };
      const args = ['-c', cores.join(), node, APPLICATION, JSON.stringify(spec)];
      const child = spawn('taskset', args, { stdio: ['ignore', 2, 2, 'ipc'] });
      children.push(child);
      await nextMessage(child);
      if (warmup > 0) await timeFor(child, warmup);
    }
    return await sampleRounds(children, rounds, (child) => timeFor(child, seconds));
  } finally {
    for (const child of children) child.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  }
}

function toCells(row: Row, samples: readonly Cost[][]): Record<string, string> {
  const medians = (field: keyof Cost) => samples.map((side) => median(side.map((cost) => cost[field])));
  const both = (field: keyof Cost, scale = 1) =>
    medians(field)
      .map((value) => significant(value * scale))
      .join(' / ');
  const [ours, theirs] = medians('threadUs');
  return {
    Command: titleOf(row),
    Kvasir: METHODS[row.way],
    Peer: row.peer,
    'Kvasir ÷ peer': (ours! / theirs!).toFixed(2),
    'Thread, µs': both('threadUs'),
    'Process, µs': both('processUs'),
    'Resident MiB': both('residentBytes', 2 ** -20),
  };
}

export async function embeddedBench(settings: ModeSettings): Promise<void> {
  const { programs, cores, root, rounds, seconds, folder, only } = settings;
  const rows = named(ROWS, only);
  const sections: string[] = [];
  const valkey = await BenchServer.start(programs[1]!, cores[0], []);
  try {
    for (const node of new Set([process.execPath, findOrInstallImageNode()])) {
      const version = execFileSync(node, ['-p', 'process.versions.node'], { encoding: 'utf8' }).trim();
      const packages = installPackages(root, `node-${version.split('.')[0]}`, PEER_PACKAGES, node);
      const table = [];
      for (const row of rows) {
        table.push(toCells(row, await measure(settings, node, { row, root, packages, port: valkey.port })));
        printRow(table.at(-1)!);
      }
      sections.push(`## Node ${version}`, markdownTable(table));
    }
  } finally {
    valkey.kill();
  }
  const ioredis = JSON.parse(readFileSync(join(root, 'node_modules/ioredis/package.json'), 'utf8')).version;
  publish(folder, 'embedded.md', [
    '# Calls inside the process',
    `${provenance(`--embedded --rounds ${rounds}`)}; ${versions(programs.slice(0, 2))}, ${PEER_PACKAGES.join(', ')}, ioredis@${ioredis}. ` +
      `Medians of ${rounds} alternating runs of ${seconds} s, each side in a process of its own. Pairs are Kvasir / peer.`,
    "Times are the CPU time of one operation, on the application's thread and in its whole process. The ratio is that of the " +
      'thread. ioredis asks Valkey over loopback, and the time and memory of Valkey are not counted. SQLite is in memory; beside ' +
      'the AOF it has a WAL with `synchronous = NORMAL`. There are 10,000 keys, or 500 with 50 KB or 1,000 elements of 20 B.',
    ...sections,
  ]);
}
