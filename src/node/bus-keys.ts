/** The keys of the bus come from `cluster-bus-password`, or else from the replication user's passwords. */
import { type BusKeys, configuredKeys, hashOf, keysOf } from '../bus/bus-password.js';
import type { Config } from '../config/config.js';

/** The hashes of an ACL user's passwords; null if it needs none. */
export type PasswordsOf = (user: string) => readonly string[] | null;

/** `known`: further passwords in plain text, which count while they are accepted. */
export function busKeys(config: Config, passwordsOf: PasswordsOf, known: readonly string[] = []): BusKeys {
  if (config.value('cluster-bus-password').length > 0) return configuredKeys(config);
  const accepted = passwordsOf(config.str('primaryuser') || 'default');
  const own = config.str('primaryauth');
  const valid = [config.str('requirepass'), ...known].filter((one) => accepted?.includes(hashOf(one)));
  const passwords = [own, ...valid].filter((one) => one !== '');
  // Replicas may log in by their certificates alone, which the bus checks too.
  const usesCertificates = accepted?.length === 0 && own === '' && config.bool('tls-cluster');
  return { ...keysOf(passwords, accepted ?? []), allowsNone: accepted === null || usesCertificates };
}

/** The bus accepts links without a password only from this host. */
export function isInProtectedMode(config: Config, passwordsOf: PasswordsOf): boolean {
  return config.bool('protected-mode') && passwordsOf('default') === null;
}

/** Null unless this node logs in with a password that it would refuse itself. */
export function stalePasswordWarning(config: Config, passwordsOf: PasswordsOf): string | null {
  if (config.nodeLogin !== null) return null;
  const [user, own] = [config.str('primaryuser') || 'default', config.str('primaryauth')];
  const accepted = passwordsOf(user);
  if (own === '' || accepted === null || accepted.includes(hashOf(own))) return null;
  const bus = config.value('cluster-bus-password').length > 0 ? '' : ', and the bus still accepts it';
  return `primaryauth is not a password of the user ${user} here. Replicas may be refused after a failover${bus}. Update primaryauth.`;
}

/** `warning` blames the other node. */
export function explainRefusal({ keys, allowsNone }: BusKeys, warning: string): string {
  return keys.length > 0 || allowsNone
    ? warning
    : 'This node has no password with which to use the bus. Set primaryauth or cluster-bus-password.';
}
