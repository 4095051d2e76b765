/**
 * The name and port under which a node runs. A clone of its disk has its files, but runs at another place.
 *
 * The name is the first of these that the node has: an announced hostname, its host in `failover-peers`, an announced address,
 * the only address that it listens on, and the local addresses of its outbound links.
 */

import { isIP } from 'node:net';
import { isLoopback, plainIp } from '../base/announced.js';
import type { Config } from '../config/config.js';
import type { Peer } from '../config/peers.js';
import { boundIp, busPortOf } from './settings.js';

export interface Place {
  /** Several only for local addresses. Empty if the name is not known. */
  readonly names: readonly string[];
  /** Of the bus. */
  readonly port: number;
}

export const NOWHERE: Place = { names: [], port: 0 };

const MAX_LOCAL_ADDRESSES = 8;

export const isPlaceParameter = (name: string): boolean => name.includes('-announce-') || name === 'bind';

const normalized = (names: readonly string[]): string[] =>
  names.filter((name) => /^[!-~]+$/.test(name)).map((name) => plainIp(name).toLowerCase());

const describe = ({ names, port }: Place): string => `${names.join(' or ')} with the bus port ${port}`;

export class OwnPlace {
  #listedHost: string | null = null;
  readonly #localAddresses = new Set<string>();

  /** `former` stands in for the names that this process has yet to learn. */
  constructor(
    private readonly config: Config,
    private readonly former: Place,
  ) {}

  /** Returns whether that is news. */
  setListedHost(host: string | null): boolean {
    if (host === null || host === this.#listedHost) return false;
    this.#listedHost = host;
    return true;
  }

  /** Returns whether that is news. */
  addLocalAddress(ip: string): boolean {
    const known = this.#localAddresses;
    if (ip === '' || known.has(ip) || known.size === MAX_LOCAL_ADDRESSES) return false;
    known.add(ip);
    return true;
  }

  get now(): Place {
    const listed = this.#listedHost ?? this.listedPeer(this.former)?.host ?? '';
    const [name] = normalized([this.#hostname, listed, ...this.#fixedAddresses]);
    const local = normalized([...this.#localAddresses]);
    // Every host has the loopback addresses.
    const routable = local.filter((ip) => !isLoopback(ip));
    const names = [name === undefined ? [] : [name], routable, local].find(({ length }) => length > 0);
    return { names: names ?? this.former.names, port: this.#port };
  }

  /** The entry of `failover-peers` that has a name of that place. It may lead to this node or to another. */
  listedPeer({ names, port }: Place): Peer | undefined {
    const listed = this.config
      .value('failover-peers')
      .filter(({ host }) => names.includes(host.toLowerCase()));
    return listed.find(({ busPort }) => busPort === port) ?? listed[0];
  }

  /** Whether the configuration or a link shows that this node has a name of that place. */
  hasNameOf({ names }: Place): boolean {
    const local = this.#fixedAddresses.length > 0 ? [] : this.#localAddresses;
    return normalized([this.#hostname, ...this.#fixedAddresses, ...local]).some((name) =>
      names.includes(name),
    );
  }

  /** Why this node is not at that place. Null if it is, or if that is not known yet. */
  differenceFrom(stored: Place): string | null {
    if (stored.names.length === 0)
      return 'the keys were stored without a name and port, as by release 0.10.0';
    const awaitsLink = this.#fixedAddresses.length === 0 && this.#localAddresses.size === 0;
    const mayHaveName =
      this.hasNameOf(stored) ||
      this.listedPeer(stored) !== undefined ||
      (awaitsLink && stored.names.some((name) => isIP(name) !== 0));
    return mayHaveName && stored.port === this.#port ? null : `the keys were stored at ${describe(stored)}`;
  }

  get #hostname(): string {
    const { config } = this;
    const forSentinels = config.str('failover-group') === '' ? '' : config.str('replica-announce-ip');
    return config.str('cluster-announce-hostname') || (isIP(forSentinels) === 0 ? forSentinels : '');
  }

  get #fixedAddresses(): string[] {
    return [this.config.str('cluster-announce-ip'), boundIp(this.config)].filter((ip) => ip !== '');
  }

  get #port(): number {
    const { config } = this;
    return config.int('cluster-announce-bus-port') || busPortOf(config, config.int('port'));
  }
}
