/** The latency of reads among writes that wait for a disk. */
import type { Setup } from './hosts.js';
import { startStore } from './stores.js';

export const READ_CLIENTS = 8;
export const READ_KEYS = 1000;
const WARM_UP_MS = 500;

export async function readTrial(
  setup: Setup,
  seconds: number,
): Promise<{ rate: number; p50: number; p99: number }> {
  const store = await startStore(setup);
  const clients = await Promise.all(Array.from({ length: READ_CLIENTS }, store.connect));
  await Promise.all(
    clients.map(async (client, first) => {
      for (let key = first; key < READ_KEYS; key += READ_CLIENTS) await client.set(`${key}`);
    }),
  );
  const waits: number[] = [];
  const from = performance.now() + WARM_UP_MS;
  await Promise.all(
    clients.map(async (client) => {
      for (let began = 0; began < from + seconds * 1000; began = performance.now()) {
        const isRead = Math.random() >= 0.1;
        await client[isRead ? 'get' : 'set'](`${Math.floor(Math.random() * READ_KEYS)}`);
        if (isRead && began >= from) waits.push(performance.now() - began);
      }
    }),
  );
  waits.sort((a, b) => a - b);
  const at = (share: number) => waits[Math.floor(share * waits.length)]!;
  return { rate: waits.length / seconds, p50: at(0.5), p99: at(0.99) };
}
