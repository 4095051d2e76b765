/** `npm run test:model`: checks the models in test/model with spin, with all safety rules and without each one. */
import { execFile } from 'node:child_process';
import { cp, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const MODELS = 'test/model';
const MEMORY_LIMIT_MB = 512;
/** A model defines each rule as a number, followed by a comment. */
const RULE = /^#define (\w+) (\d+) +\/\*/gm;

/** What a model reads from its environment. */
type Bounds = Readonly<Record<string, number>>;

/** The smallest bounds come first, because the search for a violation tries them in order. */
const BOUNDS: Readonly<Record<string, readonly Bounds[]>> = {
  shard: [
    { ENTRIES: 3, MEMBERS: 0, MINIMUM: 1 },
    { ENTRIES: 3, MEMBERS: 0, MINIMUM: 0 },
    { ENTRIES: 4, MEMBERS: 1, MINIMUM: 0 },
    { ENTRIES: 4, MEMBERS: 2, MINIMUM: 1 },
  ],
  handover: [{ MOVES: 2, FAILOVERS: 2 }],
  save: [{ CHANGES: 5 }],
};

interface Result {
  readonly states: string;
  /** The steps that violate a property, with the violation last; null if there are none. */
  readonly trace: readonly string[] | null;
}

async function run(
  cwd: string,
  [program, ...args]: readonly string[],
  variables: Bounds = {},
): Promise<string> {
  const env = { ...process.env };
  for (const [name, value] of Object.entries(variables)) env[name] = `${value}`;
  try {
    return (await promisify(execFile)(program!, args, { cwd, env })).stdout;
  } catch (error) {
    const { code, message, stdout } = error as NodeJS.ErrnoException & { stdout?: string };
    throw new Error(
      code === 'ENOENT' ? `${program} is missing. Install it with apt-get.` : `${message}${stdout ?? ''}`,
    );
  }
}

async function compile(model: string, directory: string): Promise<void> {
  await cp(MODELS, directory, { recursive: true });
  await run(directory, ['spin', '-a', `${model}.pml`]);
  const options = ['-O2', '-w', '-DSAFETY', '-DNOREDUCE', '-DNOFAIR', `-DMEMLIM=${MEMORY_LIMIT_MB}`];
  await run(directory, ['gcc', ...options, '-o', 'pan', 'pan.c']);
}

/** `without`: the number of the rule to leave out, or 0. @throws Error if the search ends early for another reason */
async function search(directory: string, bounds: Bounds, without: number): Promise<Result> {
  const variables = { ...bounds, WITHOUT: without };
  // -E: a run may end anywhere. -n: no list of unreached lines. -w: the size of the hash table.
  const report = await run(directory, ['./pan', '-E', '-n', '-w22'], variables);
  const states = /(\S+) states, stored/.exec(report)?.[1] ?? '';
  if (/errors: 0\b/.test(report) && !/not completed|too small/.test(report)) return { states, trace: null };
  // -S replays the trail, and prints only the model's own output.
  const lines = /assertion violated/.test(report)
    ? (await run(directory, ['./pan', '-S'], variables)).split('\n')
    : [];
  const end = lines.findIndex((line) => line.startsWith('violation: '));
  if (end < 0) throw new Error(`the search is incomplete:\n${report}`);
  return { states, trace: lines.slice(0, end + 1).filter((line) => line !== '') };
}

let passed = 0;
let failed = 0;

async function check(name: string, verify: () => Promise<string>): Promise<void> {
  try {
    console.log(`ok ${name}: ${await verify()}`);
    passed++;
  } catch (error) {
    console.log(`FAIL ${name}: ${(error as Error).message}`);
    failed++;
  }
}

async function checkModel(model: string, allBounds: readonly Bounds[], directory: string): Promise<void> {
  await compile(model, directory);
  for (const bounds of allBounds) {
    const settings = Object.entries(bounds).map(([name, value]) => `${name}=${value}`);
    await check(`${model} ${settings.join(' ')}`, async () => {
      const { states, trace } = await search(directory, bounds, 0);
      if (trace !== null) throw new Error(`\n${trace.join('\n')}`);
      return `the properties hold in ${states} states`;
    });
  }
  const rules = [...(await readFile(join(MODELS, `${model}.pml`), 'utf8')).matchAll(RULE)];
  if (rules.length === 0) throw new Error(`${model}.pml defines no rules`);
  for (const [, rule, number] of rules) {
    await check(`${model} without ${rule}`, async () => {
      for (const bounds of allBounds) {
        const { trace } = await search(directory, bounds, Number(number));
        if (trace !== null)
          return process.argv.includes('--traces') ? `\n${trace.join('\n')}` : trace.at(-1)!;
      }
      throw new Error('no property is violated');
    });
  }
}

for (const [model, allBounds] of Object.entries(BOUNDS)) {
  const directory = await mkdtemp(join(tmpdir(), 'kvasir-model-'));
  try {
    await checkModel(model, allBounds, directory);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
