/** An application of retrying clients, through one disturbance after another. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { named } from '../../filter.js';
import { Trials } from '../../load/trials.js';
import type { ModeSettings } from '../../options.js';
import { markdownTable, printRow, provenance, publish, versions } from '../../report/format.js';
import { CLIENT_DISTURBANCES } from './client-disturbances.js';
import type { Disturbance } from './context.js';
import { MEMORY_DISTURBANCES } from './memory-disturbances.js';
import { LEGEND, plot, type Result, tableRow } from './report.js';
import { CONNECT_TIMEOUT_MS, TIMEOUT_MS } from './retrying-client.js';
import { smallHostBench } from './small-host/main.js';
import { SMALL_HOST_ROWS } from './small-host/rows.js';
import { SNAPSHOT_DISTURBANCES } from './snapshot-disturbances.js';
import { CLIENTS, PERIOD_MS, RECOVERY, TLS_EVERY } from './timeline.js';
import { MEMORY_SAMPLE_MS, Trial } from './trial.js';

const BASIC = [...CLIENT_DISTURBANCES, ...MEMORY_DISTURBANCES, ...SNAPSHOT_DISTURBANCES];

export const DISTURBANCES: readonly Disturbance[] = BASIC.flatMap((basic) => [
  basic,
  ...(basic.variants ?? []).map((deployment) => ({
    ...basic,
    name: `${basic.name}-${deployment}`,
    deployment,
  })),
]);

function method(seconds: number): string[] {
  return [
    '## Method',
    `Each trial has fresh servers. ${CLIENTS} clients send a request every ${PERIOD_MS} ms: half are INCRs of one key, and the rest GETs and SETs of their own keys. ` +
      `After an error, ${TIMEOUT_MS} ms without a reply or ${CONNECT_TIMEOUT_MS} ms without a connection, a client reconnects and retries. A disturbance without a natural end lasts ${seconds} s. ` +
      'The server and its forked children have one core. All clients and other nodes share another, which adds some milliseconds to the waits.',
    [
      `- **Goodput:** the share of the planned requests that succeed, from the start of the disturbance until the recovery is confirmed, and for at least ${seconds} s.`,
      '- **Longest wait:** of a bystander that reads an unused key in a loop, including its retries.',
      `- **Recovery:** from the end of the disturbance to the start of the first ${RECOVERY.windowMs} ms with a goodput of ${RECOVERY.percent} %.`,
      `- **Peak memory:** resident memory above that of the empty server, with the private pages of forked children, sampled every ${MEMORY_SAMPLE_MS} ms.`,
      "- **Own requests:** the disturbing clients' requests that succeed.",
    ].join('\n'),
    'In rows with `-threads` the server has an I/O thread that is always active, and may use both cores. ' +
      `With \`-tls\` the bystander, the storm and ${CLIENTS / TLS_EVERY} of the application's clients use TLS. ` +
      'With `-group` Kvasir is a group of three, whose replies wait for replicas, and Valkey has two asynchronous replicas.',
    BASIC.map(({ name, title }) => `- \`${name}\`: ${title}.`).join('\n'),
  ];
}

export async function pressureBench(settings: ModeSettings): Promise<void> {
  const { only, seconds } = settings;
  if (seconds < 1 || seconds > 10) throw new Error('--pressure needs --seconds from 1 to 10');
  execFileSync('taskset', ['-a', '-cp', `${settings.loadCore}`, `${process.pid}`]);
  const chosen = named([...DISTURBANCES, ...SMALL_HOST_ROWS], only);
  const disturbances = DISTURBANCES.filter((row) => chosen.includes(row));
  const smallHostRows = SMALL_HOST_ROWS.filter((row) => chosen.includes(row));
  if (disturbances.length > 0) await disturbancesBench(disturbances, settings);
  if (smallHostRows.length > 0) await smallHostBench(smallHostRows, settings);
}

async function disturbancesBench(
  disturbances: readonly Disturbance[],
  settings: ModeSettings,
): Promise<void> {
  const { programs, rounds, seconds, folder } = settings;
  const trials = new Trials(programs, rounds);
  const results: Result[] = [];
  for (const disturbance of disturbances) {
    const { name } = disturbance;
    const outcomes = await trials.sample(name, (program) => new Trial(disturbance, settings).run(program));
    results.push({ name, outcomes });
    printRow(tableRow({ name, outcomes }));
  }
  publish(folder, 'pressure.md', [
    '# Under pressure',
    `${provenance(`--pressure --rounds ${rounds} --seconds ${seconds}${settings.policy ? ` --policy ${settings.policy}` : ''}`)}; ${versions(programs)}, in that order in each cell. Medians of alternating rounds.`,
    '![The figures of the table](pressure.svg)',
    markdownTable(results.map(tableRow)),
    LEGEND,
    ...trials.report(),
    ...method(seconds),
  ]);
  writeFileSync(
    join(folder, 'pressure.svg'),
    plot(
      programs.map(({ id }) => id),
      results,
    ),
  );
  trials.throwIfFailed();
}
