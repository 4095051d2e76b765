/** The process of one side of a row. It answers each number of seconds from its parent with a Cost. */
import { readFileSync } from 'node:fs';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { contentOf, keysOf, type SubjectSpec, setUp } from './subjects.js';

export interface Cost {
  /** CPU time for one operation. */
  readonly threadUs: number;
  readonly processUs: number;
  readonly residentBytes: number;
}

/** The operations between two looks at the clock. The event loop gets an iteration then, as in a real program. */
const STRETCH = 500;

const spec: SubjectSpec = JSON.parse(process.argv[2]!);
const { row } = spec;
const keys = keysOf(row);
const operation = await setUp(spec);
const first = operation(keys[0]!);
const isSynchronous = !(first instanceof Promise);
const reply = (await first) as { length?: number };
if (row.command !== 'SET' && (reply.length ?? 2 * Object.keys(reply).length) !== contentOf(row).length)
  throw new Error(`${spec.subject} has read the wrong value in ${row.name}`);
let next = 0;

function nextKey(): string {
  next = next + 1 === keys.length ? 0 : next + 1;
  return keys[next]!;
}

async function runStretch(): Promise<void> {
  if (isSynchronous) for (let i = 0; i < STRETCH; i++) operation(nextKey());
  else if (row.batch === 1) for (let i = 0; i < STRETCH; i++) await operation(nextKey());
  else
    for (let i = 0; i < STRETCH; i += row.batch)
      await Promise.all(Array.from({ length: row.batch }, () => operation(nextKey())));
  await nextIteration();
}

function cpuUs(): [thread: number, process: number] {
  // This comes first, because it makes the kernel bring the thread's account up to date.
  const { user, system } = process.cpuUsage();
  return [Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1000, user + system];
}

process.on('message', async (seconds: number) => {
  const [until, before] = [performance.now() + seconds * 1000, cpuUs()];
  let count = 0;
  for (; performance.now() < until; count += STRETCH) await runStretch();
  const after = cpuUs();
  process.send!({
    threadUs: (after[0] - before[0]) / count,
    processUs: (after[1] - before[1]) / count,
    residentBytes: process.memoryUsage.rss(),
  } satisfies Cost);
});
process.on('disconnect', () => process.exit());
process.send!('ready');
