/** Compares `kvasir check-aof` and a large reply in `kvasir cli` with Valkey's programs. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { findValkeyProgram } from '../../../scripts/peers.js';
import type { ModeSettings } from '../options.js';
import { markdownTable, provenance, publish, versions } from '../report/format.js';
import { compareSides } from '../report/sides.js';
import { encode } from '../servers/resp.js';
import { BenchServer } from '../servers/server.js';
import { timeShell } from '../servers/shell.js';

/** The tool and its arguments, with the port in $1 and the AOF in $2. */
const WORKLOADS: readonly [name: string, tool: 'check-aof' | 'cli', args: string][] = [
  ['`check-aof`', 'check-aof', '"$2"'],
  ["`cli keys '*'`", 'cli', "-p $1 keys '*'"],
  ["`cli --no-raw keys '*'`", 'cli', "-p $1 --no-raw keys '*'"],
  ["`cli --json keys '*'`", 'cli', "-p $1 --json keys '*'"],
  ['`cli ping`', 'cli', '-p $1 ping'],
];

export async function toolsBench({
  programs,
  rounds,
  folder,
  keys,
  root,
  cores,
}: ModeSettings): Promise<void> {
  const peer = (tool: string): string => {
    const path = findValkeyProgram(`valkey-${tool}`, [dirname(programs[1]!.path)]);
    if (!path) throw new Error(`--tools needs valkey-${tool}`);
    return path;
  };
  const server = await BenchServer.start(programs[0]!, cores[0], []);
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-bench-'));
  const [aof, peak] = [join(directory, 'appendonly.aof'), join(directory, 'peak')];
  try {
    const writes = Array.from({ length: keys }, (_, i) =>
      encode(['SET', `user:${i}:session`, 'v'.repeat(10 + (i % 90))]),
    );
    writeFileSync(aof, writes.join(''));
    timeShell('"$0" -p $1 --pipe <"$2"', [peer('cli'), `${server.port}`, aof]);
    const rows = [];
    for (const [name, tool, args] of WORKLOADS) {
      const sides = [
        { program: join(root, 'bin/kvasir'), words: `${tool} ${args}` },
        { program: peer(tool), words: args },
      ];
      const cells = await compareSides(sides, rounds, async ({ program, words }) => {
        const script = `/usr/bin/time -f %M -o "$3" "$0" ${words}`;
        const { elapsedMs, cpuMs } = timeShell(script, [program, `${server.port}`, aof, peak]);
        return {
          'Time, ms': elapsedMs,
          'CPU, ms': cpuMs,
          'Peak memory, MB': Number(readFileSync(peak, 'utf8')) / 1024,
        };
      });
      rows.push({ Command: name, ...cells });
    }
    publish(folder, 'tools.md', [
      '# Command-line tools',
      `${provenance('--tools')}; ${versions(programs.slice(0, 2))}. An AOF of ${keys} SETs, and a Kvasir server with those keys. Kvasir's program / Valkey's, with the start of each; medians of ${rounds} alternating rounds.`,
      markdownTable(rows),
    ]);
  } finally {
    server.kill();
    rmSync(directory, { recursive: true });
  }
}
