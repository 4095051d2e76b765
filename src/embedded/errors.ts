/** The errors that several parts of the embedding API throw. */
import { ServerError } from '../base/server-error.js';

export function closedError(): ServerError {
  return new ServerError('ERR_SERVER_NOT_RUNNING', 'The server is not running.');
}

export function connectionReset(cause?: unknown): ServerError {
  const message = 'The server closed the connection before it replied.';
  return new ServerError('ECONNRESET', message, cause === undefined ? undefined : { cause });
}
