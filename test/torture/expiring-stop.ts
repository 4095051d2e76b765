/** Gives a server keys that expire all through its stop, as a cache has them. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ServerProcess } from './walk/process.js';

const KEYS = 400;
const LAST_EXPIRY_MS = 800;
/** The server may be paused or busy, and is stopped all the same. */
const PATIENCE_MS = 100;

/** A replica refuses the keys, and a cluster's node takes those of its slots. */
export async function addExpiringKeys(process: ServerProcess, prefix: string): Promise<void> {
  const sets = Array.from({ length: KEYS }, (_, i) => [
    ...['SET', `${prefix}stop:${i}`, i],
    ...['PX', 1 + Math.floor((i * LAST_EXPIRY_MS) / KEYS)],
  ]);
  const connected = process.connect();
  const sent = connected.then((client) => client.pipeline(sets)).catch(() => {});
  await Promise.race([sent, sleep(PATIENCE_MS)]);
  void connected.then((client) => client.close()).catch(() => {});
}
