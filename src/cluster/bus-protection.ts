/** What admits a node to a cluster's bus, and whether a starting node could still reach its cluster. */

import { isLoopback } from '../base/announced.js';
import type { BusAccessRules } from '../bus/bus-access.js';
import { type BusKeys, configuredKeys, hashOf } from '../bus/bus-password.js';
import { busKeys, explainRefusal, isInProtectedMode } from '../node/bus-keys.js';
import type { NodeDependencies } from '../node/server-host.js';
import type { SavedCluster } from './view/nodes-conf.js';

export const BUS_PROTECTION_PARAMETERS: readonly string[] = [
  'cluster-bus-password',
  'primaryauth',
  'primaryuser',
  'requirepass',
  'tls-cluster',
];

const FOR_VALKEY =
  'Nodes of Valkey prove no password: for them, set cluster-bus-password nopass on every Kvasir node.';

export interface BusProtectionDependencies extends Pick<NodeDependencies, 'config' | 'log' | 'passwordsOf'> {
  /** Whether the user may run PSYNC. */
  readonly mayReplicate: (user: string) => boolean;
}

export class BusProtection implements BusAccessRules {
  /** The passwords that ACL SETUSER has added for the users of the bus, newest first. */
  #given: readonly string[] = [];
  #lastUsable: { readonly keys: BusKeys; hasWarned: boolean } | null = null;

  constructor(private readonly deps: BusProtectionDependencies) {}

  /** A change of users that leaves the node nothing to prove must not cut it off, so the last keys then stay. */
  keys(): BusKeys {
    const keys = this.#currentKeys();
    if (keys.keys.length > 0 || keys.allowsNone) this.#lastUsable = { keys, hasWarned: false };
    else if (this.#lastUsable?.hasWarned === false) {
      this.#lastUsable.hasWarned = true;
      this.deps.log.warning(
        'The users now give this node no password for the cluster bus. It keeps its previous rules until it stops, ' +
          'and cannot start again without primaryauth or cluster-bus-password.',
      );
    }
    return this.#lastUsable?.keys ?? keys;
  }

  /** With TLS, the certificates admit the nodes. */
  #currentKeys(): BusKeys {
    const { config } = this.deps;
    return config.bool('tls-cluster')
      ? configuredKeys(config)
      : busKeys(config, (user) => this.#acceptedHashes(user), this.#given);
  }

  /**
   * Often only a cluster's replicas have `primaryuser`, so the default user counts too, if it could replicate. A user
   * who needs no password but cannot replicate does not open the bus to other hosts.
   */
  #acceptedHashes(user: string): readonly string[] | null {
    const { config, mayReplicate, passwordsOf } = this.deps;
    const isOpen = (name: string) =>
      passwordsOf(name) === null && (mayReplicate(name) || config.bool('protected-mode'));
    const users = user !== 'default' && mayReplicate('default') ? [user, 'default'] : [user];
    return users.some(isOpen) ? null : users.flatMap((name) => passwordsOf(name) ?? []);
  }

  /** Called before ACL SETUSER. A node can prove only a password that it has seen in plain text. */
  noteRules(user: string, rules: readonly string[]): void {
    const { config, log } = this.deps;
    const login = config.str('primaryuser') || 'default';
    const password = rules.findLast((rule) => rule.startsWith('>'))?.slice(1);
    const isUsed = config.value('cluster-bus-password').length === 0 && !config.bool('tls-cluster');
    if (password === undefined || !isUsed || ![login, 'default'].includes(user)) return;
    const accepted = this.#acceptedHashes(login) ?? [];
    this.#given = [
      password,
      ...this.#given.filter((one) => one !== password && accepted.includes(hashOf(one))),
    ];
    if (![config.str('primaryauth'), config.str('requirepass')].includes(password))
      log.warning(
        `The cluster bus can use the new password of the user ${user} only until a restart. Put it into primaryauth or requirepass.`,
      );
  }

  isProtected(): boolean {
    const { config, passwordsOf } = this.deps;
    return !config.bool('tls-cluster') && isInProtectedMode(config, passwordsOf);
  }

  warn(text: string): void {
    const keys = this.keys();
    this.deps.log.warning(`${explainRefusal(keys, text)}${keys.allowsNone ? '' : ` ${FOR_VALKEY}`}`);
  }

  /** For nodes.conf: the other nodes accept a password that this node proves. */
  get hasPassword(): boolean {
    return this.keys().keys.length > 0;
  }

  /** Why the node would run cut off, or null. */
  startRefusal(saved: SavedCluster | null): string | null {
    const { config } = this.deps;
    const { keys, allowsNone } = this.keys();
    if (keys.length === 0 && !allowsNone)
      return (
        'This node has no password to prove on the cluster bus, because its users have only ACL rules. ' +
        'Set cluster-bus-password on every node, or give primaryauth or requirepass the password with which replicas log in.'
      );
    const members = saved?.nodes.filter(({ id }) => id !== saved.myself) ?? [];
    if (members.length === 0) return null;
    const isChosen =
      config.wasLoaded('cluster-bus-password') || config.value('cluster-bus-password').length > 0;
    const file = config.str('cluster-config-file');
    if (!allowsNone && !saved!.hasBusPassword && !isChosen)
      return (
        `The cluster bus now requires the server's password, but the nodes in ${file} ran without one, and may refuse it. ` +
        'Start each node with cluster-bus-password "PASSWORD nopass", where PASSWORD is that of the server, and remove the ' +
        `parameter once all run that way. If all nodes restart together, give each cluster-bus-password "" instead. ${FOR_VALKEY}`
      );
    if (keys.length === 0 && this.isProtected() && members.some(({ ip }) => ip !== '' && !isLoopback(ip)))
      return (
        `Protected mode would refuse the nodes on other hosts that ${file} lists. ` +
        'Give every node a password, or set protected-mode no.'
      );
    return null;
  }
}
