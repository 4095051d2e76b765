/**
 * Keeps the login of replicas in the configuration file valid for the ACL file. The nodes of a group or cluster have the same users,
 * so a node whose own files disagree would be refused by its primary after a restart. The ACL file has only the password's hash.
 */

import type { Acl } from '../acl/acl.js';
import { DEFAULT_USER } from '../acl/user.js';
import type { Log } from '../base/log.js';
import { type Config, findParameter } from '../config/config.js';
import { rewriteConfig } from '../config/rewrite.js';

export const LOGIN_PARAMETERS = ['primaryuser', 'primaryauth', 'requirepass'] as const;

type Login = readonly [user: string, password: string];

export class StoredLogin {
  /** That of the next start. Null until this start has decided its own. */
  #stored: Login | null = null;

  constructor(private readonly deps: { readonly acl: Acl; readonly config: Config; readonly log: Log }) {}

  get #live(): Login {
    const { config } = this.deps;
    return [config.str('primaryuser') || DEFAULT_USER, config.str('primaryauth')];
  }

  /** The next start would have the present login. */
  record(): void {
    this.#stored = this.#live;
  }

  /** Call it when the ACL file has the users. */
  followAclFile(): void {
    const { acl, config, log } = this.deps;
    const isNode = config.str('failover-group') !== '' || config.bool('cluster-enabled');
    if (!isNode || this.#stored === null || acl.willAccept(...this.#stored) || !acl.willAccept(...this.#live))
      return;
    // A group derives `primaryauth` from `requirepass`.
    const name = config.isDerived(findParameter('primaryauth')!) ? 'requirepass' : 'primaryauth';
    const only = LOGIN_PARAMETERS.filter((one) => one !== 'requirepass' || one === name);
    const failure =
      config.file === null ? 'there is no such file' : rewriteConfig(config, { ...acl.configLines, only });
    this.record();
    const reason = 'The ACL file no longer accepts the login that replicas would have after a restart';
    if (failure !== null) {
      log.warning(
        `WARNING: ${reason}, and ${name} could not be stored in the configuration file: ${failure}. Change ${name} before a restart.`,
      );
      return;
    }
    log.notice(
      `${reason}, so ${name} was stored in the configuration file. If an argument sets it, change that too.`,
    );
    if (name !== 'requirepass') return;
    acl.configRewritten();
    acl.autosave();
  }
}
