/** Selects a database on a connection that has just logged in. */
import { ReplyError } from '../base/reply-reader.js';
import type { Argument } from './connection.js';
import { RefusalError } from './errors.js';

interface Server {
  readonly name: string;
  request(args: readonly Argument[]): Promise<unknown>;
}

/**
 * Database 0 is asked for too, because under `acl-select-database` a user begins in its own. A server that only forbids or
 * lacks SELECT is in database 0 already.
 * @throws RefusalError
 */
export async function selectDatabase(server: Server, db: number): Promise<void> {
  const reply = await server.request(['SELECT', db]);
  if (!(reply instanceof ReplyError)) return;
  if (db !== 0 || /^NOPERM .* access database/.test(reply.message))
    throw new RefusalError(server.name, `${reply.message} (SELECT ${db})`, reply);
}
