/** How a server's users and its node of the controller (user-sync.ts) see each other. */
import type { Refusal } from '../../metadata/changes.js';
import type { UserLines } from '../../metadata/state.js';

export interface UserEdit {
  /** Returns the present users with the change, or an error. It is called again if another change comes first. */
  plan(): UserLines | string;
  done(refusal: Refusal): void;
}

export interface UsersController {
  /** Changes must go through edit(), because users are shared or are about to be. */
  readonly takesEdits: boolean;
  /** Why users are not shared yet. */
  readonly obstacle: string;
  /** The addresses of the nodes that have not saved the newest users. */
  readonly lagging: readonly string[];
  /** The host settles the node afterwards. */
  edit(edit: UserEdit): void;
}

export interface UsersHost {
  /** The users by which the server admits clients. */
  lines(): UserLines;
  /** Null: the server has left the controller. */
  attach(controller: UsersController | null): void;
  /** Reports the users of the state, before that is saved. Null: it has none, and the server keeps those that it has. */
  follow(lines: UserLines | null): void;
  /** Concerns the users reported since the last call. `isLate`: clients may have used a revoked login. */
  caughtUp(isLate: boolean): void;
  /** Replaces users that are not shared. */
  keep(lines: UserLines): void;
}
