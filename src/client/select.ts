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

/**
 * Database 0 is asked for too, because under `acl-select-database` a user begins in its own. A server that only forbids or
 * lacks SELECT is in database 0 already.
 * @returns false if database 0 cannot be selected before a login
 * @throws RefusalError
 */
export async function selectDatabase(server: Server, db: number): Promise<boolean> {
  const reply = await server.request(['SELECT', db]);
  if (!(reply instanceof ReplyError)) return true;
  if (db !== 0 || deniesDatabase(reply))
    throw new RefusalError(server.name, `${reply.message} (SELECT ${db})`, reply);
  return !reply.message.startsWith('NOAUTH');
}
