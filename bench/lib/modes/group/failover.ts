/** What a failover costs the clients of a group, and of Valkey with three Sentinels. */
import { namespaceObstacle } from '../../../../test/support/namespaces.js';
import { named } from '../../filter.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import {
  markdownTable,
  provenance,
  publish,
  serverName,
  significant,
  versions,
} from '../../report/format.js';
import { median } from '../../report/stats.js';
import { launchTrial } from './launch.js';
import type { Outcome } from './outcome.js';
import { FAULTS, type Fault } from './trial.js';
import { DEFAULT_NODE_TIMEOUT_MS, SHORT_TIMEOUT_MS } from './waits.js';
import { POLL_MS } from './writer.js';

export function faultRow(title: string, outcomes: readonly Outcome[]): Record<string, string> {
  const pauses = outcomes.map(({ pauseMs }) => pauseMs);
  const total = (field: keyof Outcome) => outcomes.reduce((sum, outcome) => sum + outcome[field], 0);
  return {
    Fault: title,
    'ms without writes': significant(median(pauses)),
    'lowest – highest': `${significant(Math.min(...pauses))} – ${significant(Math.max(...pauses))}`,
    'acknowledged writes': `${total('acknowledged')}`,
    lost: `${total('lost')}`,
  };
}

async function faultRows(faults: readonly Fault[], { programs, cores, rounds }: ModeSettings) {
  const rows: Record<string, string>[] = [];
  for (const fault of faults) {
    process.stderr.write(`${fault}\n`);
    const outcomes = await sampleRounds(programs, rounds, (program) =>
      launchTrial('failover', { program, cores, timeoutMs: SHORT_TIMEOUT_MS, appendfsync: null }, fault),
    );
    rows.push(...programs.map(({ id }, i) => faultRow(`${fault}: ${serverName(id)}`, outcomes[i]!)));
    if (fault !== 'freeze') continue;
    const kvasir = programs.filter(({ id }) => id === 'kvasir');
    const [withDefault] = await sampleRounds(kvasir, rounds, (program) =>
      launchTrial(
        'failover',
        { program, cores, timeoutMs: DEFAULT_NODE_TIMEOUT_MS, appendfsync: null },
        fault,
      ),
    );
    rows.push(
      faultRow(`${fault}: Kvasir with its default timeout, ${DEFAULT_NODE_TIMEOUT_MS}`, withDefault!),
    );
  }
  return rows;
}

export async function failoverBench(settings: ModeSettings): Promise<void> {
  const { programs, only, rounds, folder } = settings;
  const faults = named(
    FAULTS.map((name) => ({ name })),
    only,
  ).map(({ name }) => name);
  const obstacle = namespaceObstacle();
  if (obstacle !== undefined)
    throw new Error(`--failover needs root, iproute2 and network namespaces: ${obstacle}`);
  publish(folder, 'failover.md', [
    '# Failovers of a group, beside Valkey with Sentinel',
    `${provenance(`--failover --rounds ${rounds}`)}; ${versions(programs)}. ` +
      'One primary with two replicas, without persistence; medians of alternating rounds.',
    markdownTable(await faultRows(faults, settings)),
    'Each round starts three hosts in network namespaces. Valkey has a Sentinel on each, with a quorum of 2. ' +
      `\`cluster-node-timeout\` and \`down-after-milliseconds\` are ${SHORT_TIMEOUT_MS}, Sentinel's \`failover-timeout\` is ${2 * SHORT_TIMEOUT_MS}, ` +
      'and `min-replicas-to-write` is 0. The switchover is `SENTINEL FAILOVER COORDINATED`. The crash is SIGKILL and the freeze SIGSTOP, ' +
      "of the primary's process. The partition cuts off its host.",
    `Two clients set one new key at a time, and ask every Sentinel for the primary every ${POLL_MS} ms. The time without writes is the longest gap ` +
      "between the surviving writes of the client on a fourth host. The other client is on the primary's host. " +
      'Both stop a second after the first has reached the new primary, so a longer partition would lose more. Writes are totals of all rounds.',
  ]);
}
