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
  /** Protected mode is on, and the default user has no password. */
  isProtected(): boolean;
  /** What an embedded server has made up, to stand in for that password. */
  readonly ownToken: string | undefined;
  state(): 'loading' | 'serving' | 'ended';
  /** Null while a group has no primary. */
  target(): Target | null;
}
