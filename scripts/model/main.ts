/** `npm run test:model`: checks test/model/durable.pml with spin, with all rules and with one rule taken out at a time. */
import { execFile } from 'node:child_process';
import { copyFile, mkdtemp, rm } from 'node:fs/promises';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const MODEL = 'test/model/durable.pml';
const MEMORY_LIMIT_MB = 512;

/** The macros at the top of the model. */
interface Bounds {
  readonly BALLOTS: 1 | 2 | 3;
  readonly CHANGES: 0 | 1 | 2 | 3;
  readonly LOSSES: 0 | 1;
  readonly REPLACE_KEEPER: 0 | 1;
}

interface Check {
  readonly name: string;
  readonly bounds: Bounds;
  /** With this macro set, the search must find a lost write. */
  readonly fault?: 'NO_VOTE_RULE' | 'NO_CONFIRMATION' | 'NO_OWN_KEEPER_RULE' | 'NO_OTHER_KEEPER_RULE';
}

const ELECTIONS: Bounds = { BALLOTS: 2, CHANGES: 2, LOSSES: 0, REPLACE_KEEPER: 0 };
const DATA_LOSS: Bounds = { BALLOTS: 2, CHANGES: 1, LOSSES: 1, REPLACE_KEEPER: 0 };
const MEMBERSHIP: Bounds = { BALLOTS: 1, CHANGES: 3, LOSSES: 1, REPLACE_KEEPER: 0 };
const NEW_KEEPER: Bounds = { BALLOTS: 1, CHANGES: 2, LOSSES: 0, REPLACE_KEEPER: 1 };

const CHECKS: readonly Check[] = [
  { name: 'elections', bounds: ELECTIONS },
  { name: 'data loss', bounds: DATA_LOSS },
  { name: 'new keeper', bounds: NEW_KEEPER },
  { name: 'membership', bounds: MEMBERSHIP },
  { name: 'without the rule on votes', bounds: MEMBERSHIP, fault: 'NO_VOTE_RULE' },
  { name: 'without confirmed removals', bounds: MEMBERSHIP, fault: 'NO_CONFIRMATION' },
  { name: 'without the keeper rule in the shard', bounds: ELECTIONS, fault: 'NO_OWN_KEEPER_RULE' },
  { name: 'without the keeper rule for other shards', bounds: NEW_KEEPER, fault: 'NO_OTHER_KEEPER_RULE' },
];

async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  try {
    return (await promisify(execFile)(program, args, { cwd })).stdout;
  } catch (error) {
    const { code, message, stdout } = error as NodeJS.ErrnoException & { stdout?: string };
    throw new Error(
      code === 'ENOENT' ? `${program} is missing. Install it with apt-get.` : `${message}${stdout ?? ''}`,
    );
  }
}

/** Returns a summary. @throws Error, with the trace if a write was lost */
async function verify({ bounds, fault }: Check, directory: string): Promise<string> {
  const macros = Object.entries({ ...bounds, ...(fault && { [fault]: 1 }) }).map(
    ([name, value]) => `-D${name}=${value}`,
  );
  await copyFile(MODEL, join(directory, 'model.pml'));
  await run(directory, 'spin', ...macros, '-a', 'model.pml');
  // A search that stops at a fault is too short to be worth an optimizing compilation.
  const options = [fault ? '-O0' : '-O1', '-w', '-DSAFETY', '-DNOREDUCE', `-DMEMLIM=${MEMORY_LIMIT_MB}`];
  await run(directory, 'gcc', ...options, '-o', 'pan', 'pan.c');
  // -E: a run may end anywhere. -n: no list of unreached lines. -w: the size of the hash table.
  const report = await run(directory, './pan', '-E', '-n', '-w22');
  const states = `${/(\S+) states, stored/.exec(report)?.[1]} states`;
  if (/assertion violated.*commitBallot/.test(report)) {
    if (fault) return `loses a write, as it must (${states})`;
    throw new Error(`a write is lost:\n${await run(directory, 'spin', ...macros, '-t', '-g', 'model.pml')}`);
  }
  if (!/errors: 0\b/.test(report) || /not completed|too small/.test(report))
    throw new Error(`the search is incomplete:\n${report}`);
  if (fault) throw new Error(`no write is lost in ${states}`);
  return `no write is lost in ${states}`;
}

const queue = [...CHECKS];
let failed = 0;

async function work(): Promise<void> {
  for (let check = queue.shift(); check !== undefined; check = queue.shift()) {
    const directory = await mkdtemp(join(tmpdir(), 'kvasir-model-'));
    try {
      console.log(`ok ${check.name}: ${await verify(check, directory)}`);
    } catch (error) {
      failed++;
      console.log(`FAIL ${check.name}: ${(error as Error).message}`);
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  }
}

await Promise.all(Array.from({ length: Math.min(availableParallelism(), 4) }, work));
console.log(`${CHECKS.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
