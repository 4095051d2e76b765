/**
 * `npm run bench:instructions -- [OPTION...] [SERVER...]`: the instructions per pipelined request of one or more
 * builds, counted by callgrind. Unlike a rate, the count hardly depends on other load on the machine. It covers all
 * threads, without the kernel and without Node's own binary, whose timers would make it depend on the duration.
 * docs/reference/benchmarks.md has the options.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { freePort, killAllServers } from '../servers/server.js';
import { type Counts, regressions } from './baseline.js';
import { countInstructions, ProfiledServer } from './callgrind.js';
import { SERIES, type Series, send, waitForField } from './rows.js';

const RECORD = 'bench/results/instructions.json';
const REQUESTS = 96_000;

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    check: { type: 'boolean' },
    record: { type: 'boolean' },
    only: { type: 'string' },
    profiles: { type: 'string' },
  },
});
const selected = new RegExp(options.only ?? '');

async function measure(program: string, series: Series): Promise<Counts> {
  const counts: Counts = {};
  const rows = series.rows.slice(0, series.rows.findLastIndex(({ name }) => selected.test(name)) + 1);
  if (rows.length === 0) return counts;
  const [path, ...parameters] = program.split(/ +(?=--)/);
  const server = new ProfiledServer(resolve(path!), await freePort(), await freePort(), [
    ...series.parameters,
    ...parameters,
  ]);
  try {
    const client = await server.connect();
    await waitForField(client, ['INFO'], 'loading', '0');
    for (const { name, request, requests = REQUESTS, prepare } of rows) {
      await prepare?.(client, server);
      if (!selected.test(name)) continue;
      const warmUp = Math.ceil(requests / 30);
      const profile = await server.profile(
        () => send(client, request, 0, warmUp),
        () => send(client, request, warmUp, requests),
      );
      counts[name] = Math.round(countInstructions(profile) / requests);
      if (options.profiles)
        writeFileSync(join(options.profiles, name.replace(/\W+/g, '-')), profile, 'latin1');
    }
    client.close();
    return counts;
  } finally {
    server.kill();
    killAllServers();
  }
}

/** Counts are comparable only between builds by the same compiler. */
function toolchain(): string {
  const ask = (flag: string): string =>
    execFileSync(process.env.CXX ?? 'c++', [flag], { encoding: 'utf8' }).trim();
  return `${ask('--version').includes('clang') ? 'clang' : 'g++'} ${ask('-dumpversion')}, ${process.arch}`;
}

function check(counts: Counts): void {
  const recorded: { toolchain: string; counts: Counts } = JSON.parse(readFileSync(RECORD, 'utf8'));
  if (recorded.toolchain !== toolchain()) {
    console.log(`skipped: the counts in ${RECORD} are for ${recorded.toolchain}, and this is ${toolchain()}`);
    return;
  }
  const failures = regressions(recorded.counts, counts);
  for (const failure of failures) console.log(`FAIL ${failure}`);
  console.log(`${Object.keys(counts).length - failures.length} passed, ${failures.length} failed`);
  if (failures.length > 0) process.exitCode = 1;
}

if (!SERIES.some(({ rows }) => rows.some(({ name }) => selected.test(name))))
  throw new Error(`--only ${options.only} matches no row`);
if (positionals.length > 1 && (options.check || options.record || options.profiles))
  throw new Error('--check, --record and --profiles take one server');
if (options.record && options.only) throw new Error('--record needs all rows: leave out --only');
if (options.profiles) mkdirSync(options.profiles, { recursive: true });

const table: Record<string, Counts> = {};
const counts: Counts = {};
for (const program of positionals.length > 0 ? positionals : ['bin/kvasir-server']) {
  for (const series of SERIES) Object.assign(counts, await measure(program, series));
  for (const [row, count] of Object.entries(counts)) table[row] = { ...table[row], [program]: count };
}
console.table(table);
if (options.check) check(counts);
if (options.record) writeFileSync(RECORD, `${JSON.stringify({ toolchain: toolchain(), counts }, null, 2)}\n`);
