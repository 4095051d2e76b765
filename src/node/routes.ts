/** Tells the core where `failover-port` and the ports of databases lead (native/core/net/routing/router.h). */

import { isIP } from 'node:net';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { HostNames } from '../bus/host-names.js';
import type { Config } from '../config/config.js';
import type { NodeRecord } from '../controller/metadata/state.js';
import type { NativeServer } from '../native/addon.js';
import type { PortTarget } from '../native/reactor.js';

/** How often the name of a target is looked up again, in ms. */
const LOOKUP_INTERVAL = 2000;

export interface RoutesDependencies {
  readonly config: Config;
  readonly boundary: ErrorBoundary;
  readonly native: NativeServer;
}

export type Target = Readonly<Omit<PortTarget, 'addresses'>>;

export interface Targets {
  /** Includes the former targets, whose relays wait longer for last replies if they are up. */
  readonly nodes: readonly Target[];
  /** A group's primary. These two name elements of `nodes`. */
  readonly primary?: Target | undefined;
  /** In a cluster: the owner of each database that has a port. */
  readonly owners?: ReadonlyMap<number, Target>;
}

export const NO_TARGETS: Targets = { nodes: [] };

interface FollowedName {
  addresses: readonly string[];
  timer?: NodeJS.Timeout;
}

/** The databases that have a port of either kind on this server. */
export function databasesWithPorts(config: Config): ReadonlySet<number> {
  return new Set([...config.value('database-ports').keys(), ...config.value('database-tls-ports').keys()]);
}

/** By node ID. A node that has not told its address yet is left out. */
export function targetsOf(records: Iterable<NodeRecord>, myId: string): Map<string, Target> {
  const targets = new Map<string, Target>();
  for (const { id, health, description } of records) {
    const { ip: host, tcpPort: port, tlsPort } = description;
    if (host !== '') targets.set(id, { host, port, tlsPort, isSelf: id === myId, isUp: health === 'up' });
  }
  return targets;
}

export class Routes {
  readonly #lookups = new HostNames();
  readonly #names = new Map<string, FollowedName>();
  #targets = NO_TARGETS;
  /** What the core was last told. */
  #told = '';

  constructor(private readonly deps: RoutesDependencies) {
    this.#tellCore();
    deps.config.onChange(() => this.#tellCore());
  }

  /** Ends the connections with former targets, and connects the clients that wait. */
  leadTo(targets: Targets): void {
    this.#targets = targets;
    const used = new Set([targets.primary, ...(targets.owners?.values() ?? [])].map((node) => node?.host));
    for (const [name, { timer }] of this.#names) {
      if (used.has(name)) continue;
      clearTimeout(timer);
      this.#names.delete(name);
    }
    for (const host of used)
      if (host !== undefined && isIP(host) === 0 && !this.#names.has(host)) this.#follow(host);
    this.#tellCore();
  }

  /** A failed lookup keeps the last addresses. */
  #follow(name: string): void {
    const followed: FollowedName = { addresses: [] };
    this.#names.set(name, followed);
    const found = this.deps.boundary.wrap('the routes of ports', 'continue', (answer: string[] | string) => {
      if (this.#names.get(name) !== followed) return;
      followed.timer = setTimeout(ask, LOOKUP_INTERVAL).unref();
      if (typeof answer === 'string') return;
      followed.addresses = answer;
      this.#tellCore();
    });
    const ask = () => this.#lookups.find(name, 0, found);
    ask();
  }

  #tellCore(): void {
    const { config, native } = this.deps;
    const { nodes, primary, owners = [] } = this.#targets;
    const indexes = new Map<Target | undefined, number>(nodes.map((node, index) => [node, index]));
    const source = config.str('bind-source-addr');
    const routes = {
      nodes: nodes.map((node) => ({
        ...node,
        addresses: isIP(node.host) === 0 ? (this.#names.get(node.host)?.addresses ?? []) : [node.host],
      })),
      primary: indexes.get(primary) ?? -1,
      owners: [...owners].flatMap(([db, owner]) => [db, indexes.get(owner)!]),
      source: isIP(source) === 0 ? '' : source,
      patienceMs: config.int('cluster-node-timeout') + 1000,
    };
    const text = JSON.stringify(routes);
    if (text !== this.#told) native.reactor.setRoutes(routes);
    this.#told = text;
  }
}
