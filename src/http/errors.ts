import { toUtf8 } from '../base/bytes.js';
import { NodeError, RefusalError } from '../client/errors.js';

export class HttpError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

/** By error code. Any other error reply is a 400. */
const REPLY_STATUS: Readonly<Record<string, number>> = {
  NOAUTH: 401,
  WRONGPASS: 401,
  NOPERM: 403,
  DENIED: 403,
  ASK: 409,
  MOVED: 409,
  BUSY: 503,
  CLUSTERDOWN: 503,
  LOADING: 503,
  MASTERDOWN: 503,
  TRYAGAIN: 503,
};

/** Translates an error reply or a connection failure. @throws any other error, which is a bug. */
export function toHttpError(error: unknown): HttpError {
  if (error instanceof HttpError) return error;
  if (!(error instanceof NodeError)) throw error;
  const code = /^[A-Z]+(?= )/.exec(error.detail)?.[0];
  // The error replies of search and of the modules' types often have no code.
  if (code === undefined && error instanceof RefusalError) return new HttpError(400, toUtf8(error.detail));
  if (code === undefined) return new HttpError(502, error.message);
  if (error.detail.startsWith('ERR max number of clients')) return new HttpError(503, error.detail);
  const advice = code === 'ASK' || code === 'MOVED' ? ". The key's slot is moving; try again." : '';
  return new HttpError(REPLY_STATUS[code] ?? 400, toUtf8(error.detail) + advice);
}
