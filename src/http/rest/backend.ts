import type { Address } from '../../client/address.js';
import type { Backend } from '../backend.js';

/** Where commands run: on the server itself, or on another node of its group. */
export type Target = 'local' | Address;

type Shared =
  | 'connect'
  | 'peerTls'
  | 'allowedHosts'
  | 'commands'
  | 'logError'
  | 'admit'
  | 'needsPassword'
  | 'origins';

/** The server behind `rest-port`, which always runs in this process. */
export interface RestBackend extends Required<Pick<Backend, Shared>> {
  hasUser(name: string): boolean;
  state(): 'loading' | 'serving' | 'ended';
  /** Null while a group has no primary. */
  target(): Target | null;
}

export function isSameTarget(a: Target, b: Target | null): boolean {
  return a === 'local' || b === 'local' ? a === b : a.host === b?.host && a.port === b.port;
}
