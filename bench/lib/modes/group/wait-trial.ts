/** One slow or lost node of three, while one client writes and another reads a key that nobody writes. */
import type { ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { PORT } from '../../../../test/support/namespaces.js';
import { until } from '../../servers/nodes.js';
import { ask, cutOff, type Setup } from './hosts.js';
import { startStore } from './stores.js';

export const WAIT_FAULTS = {
  stalls: 'A replica stalls for 300 ms, five times',
  freeze: 'A replica freezes for 4 s',
  script: 'A read-only script runs on a replica for 2 s',
  lost: "The primary's host vanishes",
} as const;
export type WaitFault = keyof typeof WAIT_FAULTS;

/** The longest wait that began in each BUCKET_MS, from LEAD_MS before the fault on. In ms; 0 if none began. */
export type Waits = Readonly<Record<'writes' | 'reads', readonly number[]>>;
export const BUCKET_MS = 100;
export const LEAD_MS = 500;
const DEFAULT_BUSY_THRESHOLD_MS = 5000;

/** A script has no clock but CPU time, so it is killed, which a server allows only after busy-reply-threshold. */
export async function runBusyScript(host: number, ms: number): Promise<void> {
  if (ms < DEFAULT_BUSY_THRESHOLD_MS) await ask(host, PORT, 'CONFIG', 'SET', 'busy-reply-threshold', `${ms}`);
  const ended = ask(host, PORT, 'EVAL_RO', 'while true do end', '0').catch(({ message }) => message);
  await sleep(ms);
  // Sentinel may kill it first.
  await ask(host, PORT, 'SCRIPT', 'KILL').catch(() => {});
  if (!(await ended).includes('killed')) throw new Error(await ended);
}

/** `times`: those of a client's replies. */
export function longestWaits(times: readonly number[], from: number, end: number): number[] {
  const waits = new Array<number>(Math.floor((end - from) / BUCKET_MS) + 1).fill(0);
  for (const [i, time] of times.entries()) {
    const next = times[i + 1] ?? end;
    const bucket = Math.max(0, Math.floor((time - from) / BUCKET_MS));
    if (next >= from) waits[bucket] = Math.max(waits[bucket]!, next - time);
  }
  return waits;
}

async function stall(server: ChildProcess, ms: number): Promise<void> {
  server.kill('SIGSTOP');
  await sleep(ms);
  server.kill('SIGCONT');
}

export async function waitTrial(setup: Setup, fault: WaitFault): Promise<Waits> {
  const store = await startStore(setup);
  const replica = store.replicas[0]!;
  const reader = await store.connect();
  await reader.set('quiet');
  const writes = store.write();
  const reads: number[] = [];
  const read = async () => {
    for (; ; await sleep(1)) await reader.get('quiet').then(() => reads.push(performance.now()));
  };
  if (fault !== 'lost') void read();
  // The fault must not keep step with the servers' heartbeats.
  await sleep(1000 + LEAD_MS * (1 + Math.random()));
  if (writes.length === 0) throw new Error('the client cannot write');
  const began = performance.now();
  if (fault === 'stalls')
    for (let i = 0; i < 5; i++) await stall(store.servers[replica]!, 300).then(() => sleep(400));
  else if (fault === 'freeze') await stall(store.servers[replica]!, 4000);
  else if (fault === 'script') await runBusyScript(replica, 2000);
  else cutOff(store.primary);
  const ended = performance.now();
  await until('a write after the fault', async () => writes.at(-1)!.time > ended + BUCKET_MS);
  await sleep(LEAD_MS);
  const waitsOf = (times: readonly number[]) => longestWaits(times, began - LEAD_MS, performance.now());
  return { writes: waitsOf(writes.map(({ time }) => time)), reads: waitsOf(reads) };
}
