/** Compares a failover group with Valkey and three Sentinels: what each fault costs the clients, and the rate of SET. */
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
import { lossParagraphs } from './loss.js';
import { oneUrlParagraphs } from './one-url.js';
import type { Outcome } from './outcome.js';
import { CLIENTS, throughputRows } from './throughput.js';
import { FAULTS, type Fault } from './trial.js';
import { DEFAULT_NODE_TIMEOUT_MS, readParagraphs, SHORT_TIMEOUT_MS, waitParagraphs } from './waits.js';
import { POLL_MS } from './writer.js';

/** The parts that need no network namespaces. */
const ON_LOOPBACK = ['set', 'one-url'];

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

export async function groupBench(settings: ModeSettings): Promise<void> {
  const { programs, only, keys, valueSize, rounds, seconds, folder } = settings;
  const parts = named(
    ['waits', 'false-alarms', 'loss', 'get', ...FAULTS, ...ON_LOOPBACK].map((name) => ({ name })),
    only,
  ).map(({ name }) => name);
  const faults = FAULTS.filter((fault) => parts.includes(fault));
  const obstacle = parts.some((part) => !ON_LOOPBACK.includes(part)) ? namespaceObstacle() : undefined;
  if (obstacle !== undefined)
    throw new Error(
      `the faults need root, iproute2 and network namespaces, but --only ${ON_LOOPBACK} does not: ${obstacle}`,
    );
  const page = [
    '# A group beside Valkey with Sentinel, and etcd',
    `${provenance(`--group --rounds ${rounds} --seconds ${seconds}`)}; ${versions(programs)}. ` +
      'One primary with two replicas; medians of alternating rounds.',
  ];
  if (parts.includes('waits')) page.push(...(await waitParagraphs(settings)));
  if (parts.includes('false-alarms')) {
    const program = programs.find(({ id }) => id === 'kvasir')!;
    const setup = {
      program,
      cores: settings.cores,
      timeoutMs: DEFAULT_NODE_TIMEOUT_MS,
      appendfsync: 'everysec',
    } as const;
    page.push(
      '## False alarms',
      markdownTable(await launchTrial('false-alarms', setup, undefined)),
      'One run of a group with default timeouts and an AOF, under writes. A replica that restarts is always removed.',
    );
  }
  if (parts.includes('loss')) page.push(...(await lossParagraphs(settings)));
  if (parts.includes('get')) page.push(...(await readParagraphs(settings)));
  if (faults.length > 0)
    page.push(
      '## Failovers, without persistence',
      markdownTable(await faultRows(faults, settings)),
      'Each round starts three hosts in network namespaces. Valkey has a Sentinel on each, with a quorum of 2. ' +
        `\`cluster-node-timeout\` and \`down-after-milliseconds\` are ${SHORT_TIMEOUT_MS}, Sentinel's \`failover-timeout\` is ${2 * SHORT_TIMEOUT_MS}, ` +
        'and `min-replicas-to-write` is 0. The switchover is `SENTINEL FAILOVER COORDINATED`. The crash is SIGKILL and the freeze SIGSTOP, ' +
        "of the primary's process. The partition cuts off its host.",
      `Two clients set one new key at a time, and ask every Sentinel for the primary every ${POLL_MS} ms. The time without writes is the longest gap ` +
        "between the surviving writes of the client on a fourth host. The other client is on the primary's host. " +
        'Both stop a second after the first has reached the new primary, so a longer partition would lose more. Writes are totals of all rounds.',
    );
  if (parts.includes('set'))
    page.push(
      '## Pipelined SET, without persistence',
      markdownTable(await throughputRows(settings)),
      `The replicas share a core with the ${CLIENTS} clients of kvasir-load. ${keys} keys with values of ${valueSize} B. ` +
        'The group replies once both replicas have a write; Valkey does not wait for them.',
    );
  if (parts.includes('one-url')) page.push(...(await oneUrlParagraphs(settings)));
  publish(folder, 'group.md', page);
}
