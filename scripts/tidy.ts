/**
 * The `tidy` section of .ci/run: clang-tidy on the units of a build tree. Runs in the package root.
 * A unit that has passed is not checked again until a file that it reads, its flags, the checks or clang-tidy change.
 *
 *   tidy.ts TREE PATTERN     PATTERN selects units by their path
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism, homedir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { promisify } from 'node:util';

/** An entry of compile_commands.json. */
interface Unit {
  readonly directory: string;
  readonly command: string;
  readonly file: string;
}

/** Holds an empty file for each key that has passed. */
const CACHE = join(homedir(), '.cache/kvasir-tidy');

const [tree, pattern] = process.argv.slice(2) as [string, string];
const exempt = readFileSync('.ci/tidy-exempt', 'utf8').split('\n');

async function outputOf(program: string, args: readonly string[], cwd = '.'): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd, maxBuffer: 2 ** 28 })).stdout;
}

function headerFilter(): string {
  const headers = ['native/test', 'native/bench'].flatMap((folder) =>
    readdirSync(folder, { recursive: true }).map((name) => `${folder}/${name}`),
  );
  const checked = headers.filter((path) => path.endsWith('.h') && !exempt.includes(path));
  return `--header-filter=${['native/(core|addon)/', ...checked].join('|')}`;
}

const tidyArguments = ['-p', tree, '--quiet', headerFilter()];
const settings = [
  await outputOf('clang-tidy', ['--version']),
  readFileSync('.clang-tidy', 'utf8'),
  ...tidyArguments,
];

/** The clone's path is left out, so that clones share results. */
async function keyOf({ directory, command }: Unit): Promise<string> {
  const rule = await outputOf('sh', ['-c', `${command.replace(/ -o \S+/, '')} -M`], directory);
  const inputs = rule
    .replaceAll('\\\n', ' ')
    .trim()
    .split(/(?<!\\)\s+/)
    .slice(1);
  const texts = inputs.map((path) => readFileSync(resolve(directory, path.replaceAll('\\ ', ' ')), 'utf8'));
  const all = [...settings, command, ...inputs, ...texts].join('\0');
  return createHash('sha256').update(all.replaceAll(process.cwd(), '')).digest('hex');
}

/** @throws if there is a finding */
async function check(unit: Unit): Promise<'checked' | 'cached'> {
  const record = join(CACHE, await keyOf(unit));
  if (existsSync(record)) return 'cached';
  await outputOf('clang-tidy', [...tidyArguments, unit.file]);
  writeFileSync(record, '');
  return 'checked';
}

const units = (JSON.parse(readFileSync(join(tree, 'compile_commands.json'), 'utf8')) as Unit[]).filter(
  ({ file }) => !exempt.includes(relative('.', file)) && new RegExp(pattern).test(file),
);
const counts = { checked: 0, cached: 0, failed: 0 };
const queue = units.values();

async function work(): Promise<void> {
  for (const unit of queue) {
    try {
      counts[await check(unit)]++;
    } catch (error) {
      const { stdout, stderr, message } = error as Error & { stdout?: string; stderr?: string };
      console.log(`FAIL ${relative('.', unit.file)}\n${stdout ?? ''}${stderr || message}`);
      counts.failed++;
    }
  }
}

mkdirSync(CACHE, { recursive: true });
await Promise.all(Array.from({ length: availableParallelism() }, work));
console.log(`note: ${counts.cached} of ${units.length} units are unchanged since they passed`);
console.log(`${counts.checked + counts.cached} passed, ${counts.failed} failed`);
process.exitCode = counts.failed === 0 ? 0 : 1;
