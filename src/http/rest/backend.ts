import type { Backend } from '../backend.js';
import type { Target } from '../pool.js';

type Shared =
  | 'connect'
  | 'peerTls'
  | 'allowedHosts'
  | 'commands'
  | 'logError'
  | 'admit'
  | 'needsPassword'
  | 'notReadyReason'
  | 'isInGroup'
  | 'origins';

/** The server behind `rest-port`, which always runs in this process. */
export interface RestBackend extends Required<Pick<Backend, Shared>> {
  hasUser(name: string): boolean;
  state(): 'loading' | 'serving' | 'ended';
  /** Null while a group has no primary. */
  target(): Target | null;
}
