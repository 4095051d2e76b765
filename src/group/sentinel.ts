/** The replies to the SENTINEL subcommands that only read. Every node of the group counts as a Sentinel. */
import { ErrorReply, NULL_ARRAY, type Reply, Status } from '../base/reply.js';
import type { Config } from '../config/config.js';
import type { NodeRecord } from '../controller/metadata/state.js';
import { clientAddress, type Transport } from './addresses.js';
import type { Member } from './member.js';
import { dataShard, isVoter, whyFailoverIsManual } from './roster.js';

type Fields = Record<string, string | number>;

const mapOf = (fields: Fields): Reply =>
  new Map(Object.entries(fields).map(([name, value]) => [name, `${value}`]));

export class SentinelReplies {
  /** `serving`: the primary to which clients are sent, if any. */
  constructor(
    private readonly config: Config,
    private readonly member: Member,
    private readonly serving: NodeRecord | null,
    private readonly client: Transport,
  ) {}

  get #state() {
    return this.member.node.store.state;
  }

  /** The last primary, if there is none now. */
  get #recorded(): NodeRecord {
    return this.#state.nodes.get(dataShard(this.#state)!.primary)!;
  }

  /** Null makes a client ask the next node. */
  address(): Reply {
    if (this.serving === null) return NULL_ARRAY;
    const { host, port } = clientAddress(this.config, this.serving, this.client);
    return [host, `${port}`];
  }

  primary(): Reply {
    const { nodes, voters } = this.#state;
    const shard = dataShard(this.#state)!;
    const flags = this.serving === null ? 'master,s_down,o_down' : 'master';
    return mapOf({
      ...this.#instance(this.#recorded, flags),
      name: this.config.str('failover-group'),
      'role-reported': 'master',
      'config-epoch': shard.term,
      'num-slaves': shard.nodes.length - 1,
      'num-other-sentinels': nodes.size - 1,
      quorum: Math.floor(voters.length / 2) + 1,
      'failover-timeout': this.config.int('cluster-manual-failover-timeout'),
    });
  }

  /** A replica that is not in sync counts as down, so that clients do not read from it. */
  replicas(): Reply {
    const { nodes, inSync, primary } = dataShard(this.#state)!;
    const { host, port } = clientAddress(this.config, this.#recorded, this.client);
    return nodes
      .filter((id) => id !== primary)
      .map((id) => {
        const node = this.#state.nodes.get(id)!;
        const isUp = node.health === 'up' && inSync.includes(id);
        return mapOf({
          ...this.#instance(node, isUp ? 'slave' : 'slave,s_down'),
          'role-reported': 'slave',
          'master-link-status': isUp ? 'ok' : 'err',
          'master-host': host,
          'master-port': port,
          'slave-priority': node.description.noFailover ? 0 : node.description.priority,
          'slave-repl-offset': this.member.node.session.offsets.get(id) ?? 0,
        });
      });
  }

  sentinels(): Reply {
    return [...this.#state.nodes.values()]
      .filter(({ id }) => id !== this.member.node.store.id)
      .map((node) =>
        mapOf({
          ...this.#instance(node, node.health === 'up' ? 'sentinel' : 'sentinel,s_down,disconnected'),
          name: node.id,
        }),
      );
  }

  quorum(): Reply {
    const state = this.#state;
    const usable = [...state.nodes.values()].filter(
      (node) => isVoter(state, node) && node.health === 'up',
    ).length;
    const problem = this.member.node.session.isConnected
      ? whyFailoverIsManual(state)
      : 'no majority of voters answers';
    return problem === null
      ? new Status(`OK ${usable} usable Sentinels. Quorum and failover authorization can be reached`)
      : new ErrorReply(`NOQUORUM Failover is not automatic: ${problem}.`);
  }

  #instance(node: NodeRecord, flags: string): Fields {
    const { host, port } = clientAddress(this.config, node, this.client);
    return {
      name: `${host.includes(':') ? `[${host}]` : host}:${port}`,
      ip: host,
      port,
      runid: node.id,
      flags,
      'down-after-milliseconds': this.config.int('cluster-node-timeout'),
    };
  }
}
