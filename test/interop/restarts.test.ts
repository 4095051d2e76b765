/**
 * Which copy a shard keeps when its primary restarts, on Kvasir and on Valkey. `KVASIR_RESTARTS=all` runs every row of
 * restarts/table.ts, and on the previous release too.
 */
import { describe, test } from 'vitest';
import { KVASIR_SERVER } from '../support/kvasir-process.js';
import { findValkeyServer } from '../support/valkey.js';
import { releasedServer } from '../upgrade/releases.js';
import { keptWrites, promised, ROWS } from './restarts/table.js';

const SELECTION = [
  'complete AOF, reboot, replica cut off late',
  'complete AOF, reboot, replica cut off early, after a failover',
  'old AOF, reboot, replica cut off early',
  'old AOF, reboot, replica in sync, after a failover',
  'old AOF, reboot, replica in sync and restarted with old RDB',
  'AOF turned off, crash, replica cut off early',
  'old RDB, crash, replica cut off early and restarted with complete RDB, after a failover',
  'old RDB, clean stop, replica cut off late',
  'no file, crash, replica cut off early, after a failover',
  'old AOF, reboot, replica in sync, a rewrite before a second crash',
  'AOF turned off, crash, replica cut off early, a rewrite before a second crash',
  'complete RDB, crash, replica cut off early, a start with appendonly before a second crash',
];

const isFull = process.env.KVASIR_RESTARTS === 'all';
const rows = isFull ? ROWS : SELECTION.map((name) => ROWS.find((row) => row.name === name)!);
const valkey = findValkeyServer();

describe.skipIf(valkey === undefined)('a restarted primary with', () => {
  test.concurrent.for(rows.map((row) => [row.name, row] as const))('%s', async ([, row], { expect }) => {
    const others = [[valkey!], ...(isFull ? [[process.execPath, releasedServer()]] : [])];
    const [kept, ...keptByOthers] = await Promise.all(
      [[process.execPath, KVASIR_SERVER], ...others].map((command) => keptWrites(command, row)),
    );
    expect(kept).toEqual(Array.from({ length: promised(row) }, (_, i) => i + 1));
    for (const writes of keptByOthers) expect(kept).toEqual(expect.arrayContaining(writes));
  });
});
