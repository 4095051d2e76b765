import type { Connection } from '../client/connection.js';
import { type Migration, migrations } from '../client/moves/atomic.js';
import { toHttpError } from './errors.js';

export const END_STATES: readonly string[] = ['success', 'failed', 'cancelled'];

/** The running and recent migrations of a node; null if it lacks the command or refuses it. */
export async function readMigrations(connection: Connection): Promise<Migration[] | null> {
  try {
    return await migrations({ connection });
  } catch (error) {
    if (toHttpError(error).status === 502) throw error;
    return null;
  }
}
