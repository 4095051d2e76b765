/** Compares a failover group with Valkey and three Sentinels: what each fault costs the clients, and the rate of SET. */
import { namespaceObstacle } from '../../../../test/support/namespaces.js';
import { named } from '../../filter.js';
import type { ModeSettings } from '../../options.js';
import { markdownTable, provenance, publish, versions } from '../../report/format.js';
import { launchTrial } from './launch.js';
import { lossParagraphs } from './loss.js';
import { oneUrlParagraphs } from './one-url.js';
import { CLIENTS, throughputRows } from './throughput.js';
import { DEFAULT_NODE_TIMEOUT_MS, readParagraphs, waitParagraphs } from './waits.js';

/** The parts that need no network namespaces. */
const ON_LOOPBACK = ['set', 'one-url'];

export async function groupBench(settings: ModeSettings): Promise<void> {
  const { programs, only, keys, valueSize, rounds, seconds, folder } = settings;
  const parts = named(
    ['waits', 'false-alarms', 'loss', 'get', ...ON_LOOPBACK].map((name) => ({ name })),
    only,
  ).map(({ name }) => name);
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
