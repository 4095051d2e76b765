/** The password with which a group's replicas log in. */

import { hashPassword } from '../acl/user.js';
import { type Config, findParameter } from '../config/config.js';
import type { PasswordsOf } from '../node/bus-keys.js';
import type { NodeDependencies } from '../node/server-host.js';

/** Null unless this node logs in with a password that it would refuse itself. */
function stalePasswordWarning(config: Config, passwordsOf: PasswordsOf): string | null {
  if (config.nodeLogin !== null) return null;
  const [user, own] = [config.str('primaryuser') || 'default', config.str('primaryauth')];
  const accepted = passwordsOf(user);
  if (own === '' || accepted === null || accepted.includes(hashPassword(own))) return null;
  const bus = config.value('cluster-bus-password').length > 0 ? '' : ', and the bus still accepts it';
  return `primaryauth is not a password of the user ${user} here. Replicas may be refused after a failover${bus}. Update primaryauth.`;
}

export class ReplicaLogin {
  #warning: string | null = null;

  constructor(
    private readonly deps: Pick<NodeDependencies, 'config' | 'log'> & { passwordsOf: PasswordsOf },
  ) {}

  /**
   * All nodes have the same line, so replicas log in with `requirepass` unless they are told otherwise. The end of a rotation
   * restores that, or the password in `primaryauth` would outlive the next change.
   */
  followPassword(hasChanged: boolean): void {
    const { config } = this.deps;
    const [own, required] = [config.str('primaryauth'), config.str('requirepass')];
    const isUnset =
      own === '' || config.isDerived(findParameter('primaryauth')!) || (hasChanged && own === required);
    if (isUnset && ['', 'default'].includes(config.str('primaryuser')))
      config.derive('primaryauth', required);
  }

  /** The nodes' own login is in use, and hides that `primaryauth` would be refused. */
  get lacksOwnPassword(): boolean {
    const { config, passwordsOf } = this.deps;
    const own = config.str('primaryauth');
    const accepted = passwordsOf(config.str('primaryuser') || 'default');
    const usesCertificate =
      own === '' && config.bool('tls-replication') && config.text('tls-auth-clients-user') !== 'off';
    return (
      config.nodeLogin !== null &&
      accepted !== null &&
      !usesCertificate &&
      !accepted.includes(hashPassword(own))
    );
  }

  /** Nothing else shows it until the next failover. */
  warnOfStalePassword(): void {
    const { config, log, passwordsOf } = this.deps;
    const warning = stalePasswordWarning(config, passwordsOf);
    if (warning !== null && warning !== this.#warning) log.warning(warning);
    this.#warning = warning;
  }
}
