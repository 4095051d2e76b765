/** Compares an embedded server in a test suite with ioredis-mock and a spawned Valkey. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ModeSettings } from '../../options.js';
import {
  markdownTable,
  provenance,
  publish,
  replaceMarked,
  significant,
  versions,
} from '../../report/format.js';
import { median } from '../../report/stats.js';
import { installPackages } from '../../servers/packages.js';
import { freePort } from '../../servers/server.js';
import type { SuiteSpec, SuiteTimes } from './suite.js';

const TESTS = 1000;
const FIXTURE_KEYS = 100;
const MOCK_VERSION = '8.13.1';

const SUBJECTS: readonly (readonly [SuiteSpec['server'], string])[] = [
  ['kvasir', 'Kvasir, `reset()`'],
  ['kvasir-snapshot', `Kvasir, \`reset(snapshot)\` with ${FIXTURE_KEYS} hashes`],
  ['mock', 'ioredis-mock, `flushall()`'],
  ['valkey', 'A spawned Valkey, `FLUSHALL`'],
];

export async function testKitBench({
  programs,
  root,
  rounds,
  cores,
  folder,
  writesManual,
}: ModeSettings): Promise<void> {
  const common = {
    tests: TESTS,
    fixtureKeys: FIXTURE_KEYS,
    root,
    // ioredis-mock needs ioredis 5, so it cannot be a development dependency beside ours.
    mockFolder: installPackages(root, 'mock', [`ioredis-mock@${MOCK_VERSION}`]),
    valkey: programs[1]!.path,
  };
  const suite = fileURLToPath(new URL('suite.js', import.meta.url));
  const samples = SUBJECTS.map((): SuiteTimes[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [i, [server]] of SUBJECTS.entries()) {
      const spec: SuiteSpec = { ...common, server, port: await freePort() };
      const args = ['-c', cores.join(), process.execPath, suite, JSON.stringify(spec)];
      samples[i]!.push(JSON.parse(execFileSync('taskset', args, { encoding: 'utf8' })));
    }
  }
  const figure = (i: number, field: keyof SuiteTimes) =>
    significant(median(samples[i]!.map((one) => one[field])));
  const text = [
    `${provenance(`--test-kit --rounds ${rounds}`)}; ${versions(programs.slice(0, 2))}, ioredis-mock ${MOCK_VERSION}. ` +
      'Medians of alternating rounds, each in a new process. The first reply includes loading the server and ioredis. A test awaits five commands.',
    markdownTable(
      SUBJECTS.map(([, title], i) => ({
        'Server and reset': title,
        'First reply, ms': figure(i, 'firstReply'),
        '1,000 tests with resets, ms': figure(i, 'tests'),
        'One reset, ms': figure(i, 'reset'),
      })),
    ),
  ].join('\n\n');
  if (!writesManual) return publish(folder, 'test-kit.md', ['# The test kit', text]);
  process.stdout.write(`\n${text}\n`);
  const page = join(root, 'docs/guides/testing.md');
  writeFileSync(page, replaceMarked(readFileSync(page, 'utf8'), 'test-kit', text));
}
