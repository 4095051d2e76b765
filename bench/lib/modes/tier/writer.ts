/** Writes that can be repeated on another server. */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Settings } from '../../options.js';

export const BATCH = 20;
/** Writes a second. A small data set gets fewer, or they would outgrow it. */
const rateFor = (keys: number): number => Math.min(2000, keys / 100);

/** Half of the writes need the old value. Sending a batch twice changes nothing. */
export function writeBatch({ keys, valueSize }: Settings, seed: string, batch: number): string[][] {
  return Array.from({ length: BATCH }, (_, i) => {
    const bytes = createHash('shake256', { outputLength: valueSize })
      .update(`${seed} ${batch} ${i}`)
      .digest();
    const key = `key:${`${bytes.readUInt32LE() % keys}`.padStart(12, '0')}`;
    const value = bytes.toString('base64').slice(0, valueSize);
    return i % 2 === 0 ? ['SET', key, value] : ['SETRANGE', key, `${i}`, value.slice(0, 8)];
  });
}

/** Calls `send` with 0, 1 and so on until `work` has ended, and returns the number of calls. */
export async function writeDuring(
  { keys }: Settings,
  work: Promise<unknown>,
  send: (batch: number) => Promise<unknown>,
): Promise<number> {
  let [batches, hasEnded] = [0, false];
  const write = async (): Promise<void> => {
    for (; !hasEnded; await sleep((1000 * BATCH) / rateFor(keys))) await send(batches++);
  };
  const end = (): void => {
    hasEnded = true;
  };
  await Promise.all([work.finally(end), write()]);
  return batches;
}
