/** Publishes the events of Sentinel that clients subscribe to. Each node tells only its own subscribers. */

import type { Config } from '../config/config.js';
import type { NodeRecord } from '../controller/metadata/state.js';
import { clientAddress, PLAIN } from './addresses.js';
import type { Member } from './member.js';
import { dataShard } from './roster.js';

export class Announcer {
  /** "host port" of the last primary; '' before the first. */
  #primary = '';
  /** Whether each replica, by "host port", counted as up. */
  #replicas = new Map<string, boolean>();

  constructor(
    private readonly config: Config,
    private readonly publish: (channel: string, message: string) => void,
  ) {}

  update({ node, readers, announcedPrimary: primary }: Member): void {
    if (primary === null) return;
    const name = this.config.str('failover-group');
    const { state } = node.store;
    const { nodes } = dataShard(state)!;
    // A message has one port for all subscribers. As with Sentinel, it is the one on which the nodes replicate.
    const transport = { ...PLAIN, tls: this.config.bool('tls-replication') };
    const addressOf = (one: NodeRecord) => {
      const { host, port } = clientAddress(this.config, one, transport);
      return `${host} ${port}`;
    };
    const [before, now] = [this.#primary, addressOf(primary)];
    const known = this.#replicas;
    const others = nodes.filter((id) => id !== primary.id);
    this.#primary = now;
    this.#replicas = new Map(others.map((id) => [addressOf(state.nodes.get(id)!), readers.has(id)]));
    if (before === '') return;
    if (before !== now) this.publish('+switch-master', `${name} ${before} ${now}`);
    for (const [address, isUp] of this.#replicas) {
      const instance = `slave ${address.replace(' ', ':')} ${address} @ ${name} ${now}`;
      if (!known.has(address)) this.publish('+slave', instance);
      else if (known.get(address) !== isUp) this.publish(isUp ? '-sdown' : '+sdown', instance);
    }
  }
}
