/** Selects a database on a connection that has just logged in. */
import { ReplyError } from '../base/reply-reader.js';
import type { Argument } from './connection.js';
import { RefusalError } from './errors.js';

interface Server {
  readonly name: string;
  request(args: readonly Argument[]): Promise<unknown>;
}

/** Whether a refusal of SELECT is about the database, and not about the command. */
export const deniesDatabase = ({ message }: ReplyError): boolean =>
  /^NOPERM .* access database/.test(message);

/** `implied`: the server forbids or lacks SELECT, and is in database 0. `needs-login`: it would be, after a login. */
export type Selection = 'selected' | 'implied' | 'needs-login';

/**
 * Database 0 is asked for too, because under `acl-select-database` a user begins in its own. Without `db`, the login decides.
 * @throws RefusalError
 */
export async function selectDatabase(server: Server, db: number | undefined): Promise<Selection> {
  if (db === undefined) return 'implied';
  const reply = await server.request(['SELECT', db]);
  if (!(reply instanceof ReplyError)) return 'selected';
  if (db !== 0 || deniesDatabase(reply))
    throw new RefusalError(server.name, `${reply.message} (SELECT ${db})`, reply);
  return reply.code === 'NOAUTH' ? 'needs-login' : 'implied';
}
