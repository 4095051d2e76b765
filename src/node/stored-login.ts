/**
 * Keeps the login of replicas in the configuration file valid for the ACL file. The nodes of a group or cluster have the same users,
 * so a node whose own files disagree would be refused by its primary after a restart. The ACL file has only the password's hash.
 */

import type { Acl } from '../acl/acl.js';
import { DEFAULT_USER } from '../acl/user.js';
import type { Log } from '../base/log.js';
import { type Config, findParameter } from '../config/config.js';
import { replaceValues } from '../config/replace-values.js';

export const LOGIN_PARAMETERS = ['primaryuser', 'primaryauth', 'requirepass'] as const;

interface Login {
  readonly user: string;
  readonly password: string;
  /** As a configuration would have them. */
  readonly values: Readonly<Record<(typeof LOGIN_PARAMETERS)[number], string>>;
}

export class StoredLogin {
  /** That of the next start. Null until this start has decided its own. */
  #stored: Login | null = null;

  constructor(private readonly deps: { readonly acl: Acl; readonly config: Config; readonly log: Log }) {}

  /** A group derives `primaryauth` from `requirepass`. */
  get #passwordParameter(): 'requirepass' | 'primaryauth' {
    return this.deps.config.isDerived(findParameter('primaryauth')!) ? 'requirepass' : 'primaryauth';
  }

  get #live(): Login {
    const { config } = this.deps;
    const [primaryuser, password] = [config.str('primaryuser'), config.str('primaryauth')];
    const primaryauth = this.#passwordParameter === 'primaryauth' ? password : '';
    const values = { primaryuser, primaryauth, requirepass: config.str('requirepass') };
    return { user: primaryuser || DEFAULT_USER, password, values };
  }

  /** The next start would have the present login. */
  record(): void {
    this.#stored = this.#live;
  }

  /** Call it after each attempt to write the ACL file. */
  followAclFile(): void {
    const { acl, config, log } = this.deps;
    const [stored, live] = [this.#stored, this.#live];
    const isNode = config.str('failover-group') !== '' || config.bool('cluster-enabled');
    if (!isNode || stored === null || !acl.isStored(stored.user) || !acl.isStored(live.user)) return;
    if (acl.willAccept(stored.user, stored.password) || !acl.willAccept(live.user, live.password)) return;
    const name = this.#passwordParameter;
    const values = {
      ...live.values,
      requirepass: (name === 'requirepass' ? live : stored).values.requirepass,
    };
    const replacements = LOGIN_PARAMETERS.filter((one) => values[one] !== stored.values[one]).map((one) => ({
      name: one,
      // The file's `requirepass` wins over an outdated argument (default-password.ts).
      from: one === 'requirepass' && config.passwordArgument !== null ? null : stored.values[one],
      to: values[one],
    }));
    const failure = replaceValues(config, replacements);
    this.#stored = { ...live, values: failure === null ? values : stored.values };
    const reason = 'The ACL file no longer accepts the login that replicas had at the start';
    if (failure !== null) {
      log.warning(
        `WARNING: ${reason}, and ${name} could not be stored in the configuration file: ${failure}. Change ${name} before a restart.`,
      );
      return;
    }
    log.notice(
      `${reason}, so the configuration file has the present ${name}. If an argument or an included file sets it, change that too.`,
    );
    if (name !== 'requirepass') return;
    acl.configRewritten();
    acl.autosave();
  }
}
