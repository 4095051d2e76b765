/**
 * hash-seed: servers with the same seed keep keys in the same order, so a SCAN can continue on another server. The first
 * server of a process fixes the seed for all.
 */
import { createHash } from 'node:crypto';
import { ServerError } from '../base/server-error.js';
import { openAddon } from '../native/addon.js';

/** @param seed Latin1 bytes; '' accepts any seed. */
export function seedHashes(seed: string): void {
  const bytes =
    seed === '' ? '' : createHash('sha256').update(seed, 'latin1').digest().toString('latin1', 0, 16);
  if (openAddon().claimHashSeed(bytes)) return;
  throw new ServerError(
    'ERR_KVASIR_CONFIG',
    'hash-seed: an earlier server in this process uses a different seed.',
  );
}
