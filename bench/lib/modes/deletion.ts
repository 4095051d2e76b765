/** Compares `kvasir cli --delete` with `valkey-cli --scan | xargs valkey-cli unlink`, both on a Kvasir server. */
import { dirname, join } from 'node:path';
import { findValkeyProgram } from '../../../scripts/peers.js';
import type { ModeSettings } from '../options.js';
import { markdownTable, provenance, publish, versions } from '../report/format.js';
import { compareSides } from '../report/sides.js';
import { BenchServer } from '../servers/server.js';
import { timeShell } from '../servers/shell.js';

/** Shell commands, with the program in $0 and the port in $1. */
const OURS = `"$0" cli -p $1 --delete --pattern 'old:*' --yes`;
const piped = (options: string): string =>
  `"$0" -p $1 --scan --pattern 'old:*' ${options} | xargs "$0" -p $1 unlink`;

/** The share of the keys that match, and the options of valkey-cli. */
const WORKLOADS: readonly [share: number, options: string][] = [
  [0.5, ''],
  [0.5, '--count 1000'],
  [0.01, ''],
  [0.01, '--count 1000'],
];

async function measure(settings: ModeSettings, matching: number, [script, program]: readonly string[]) {
  const { programs, cores, keys } = settings;
  const server = await BenchServer.start(programs[0]!, cores[0], ['--enable-debug-command', 'yes']);
  try {
    await server.client.command('DEBUG', 'POPULATE', `${matching}`, 'old');
    await server.client.command('DEBUG', 'POPULATE', `${keys - matching}`, 'kept');
    const { cpuUs } = server.usage();
    const { elapsedMs, cpuMs } = timeShell(script!, [program!, `${server.port}`]);
    const left = Number(await server.client.command('DBSIZE'));
    if (left !== keys - matching) throw new Error(`${program} left ${left} keys, not ${keys - matching}`);
    return {
      'Time, ms': elapsedMs,
      'Server CPU, ms': (server.usage().cpuUs - cpuUs) / 1000,
      'Client CPU, ms': cpuMs,
      'Server peak memory, MB': server.residentBytes('VmHWM') / 2 ** 20,
    };
  } finally {
    server.kill();
  }
}

export async function deletionBench(settings: ModeSettings): Promise<void> {
  const { programs, rounds, folder, keys, root } = settings;
  const valkeyCli = findValkeyProgram('valkey-cli', [dirname(programs[1]!.path)]);
  if (!valkeyCli) throw new Error('--deletion needs valkey-cli');
  const rows = [];
  for (const [share, options] of WORKLOADS) {
    const matching = Math.ceil(share * keys);
    const sides = [
      [OURS, join(root, 'bin/kvasir')],
      [piped(options), valkeyCli],
    ];
    const cells = await compareSides(sides, rounds, (side) => measure(settings, matching, side));
    rows.push({
      'Matching keys': `${matching}`,
      'valkey-cli': `\`${`--scan ${options}`.trim()}\``,
      ...cells,
    });
  }
  publish(folder, 'deletion.md', [
    '# Deletion by pattern',
    `${provenance('--deletion')}; ${versions(programs.slice(0, 2))}. A Kvasir server has ${keys} keys. \`kvasir cli --delete --yes\` / \`valkey-cli --scan\` piped to \`xargs valkey-cli unlink\`, with the start of the programs; medians of ${rounds} alternating rounds.`,
    markdownTable(rows),
  ]);
}
