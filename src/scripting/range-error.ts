import { isNativeError } from 'node:util/types';

/** Not instanceof: under Jest, the server and its compiled scripts live in different contexts. */
export function isRangeError(thrown: unknown): thrown is RangeError {
  return isNativeError(thrown) && thrown.name === 'RangeError';
}
