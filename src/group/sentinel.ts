/** The replies to the SENTINEL subcommands that only read. Every node of the group counts as a Sentinel. */

import { asciiLower } from '../base/bytes.js';
import { ErrorReply, NullArray, type Reply, Status, Verbatim } from '../base/reply.js';
import { KVASIR_VERSION, REDIS_VERSION, VALKEY_VERSION } from '../base/version.js';
import type { Config } from '../config/config.js';
import type { NodeRecord } from '../controller/metadata/state.js';
import { clientAddress, sentinelAddress, type Transport } from './addresses.js';
import type { Member } from './member.js';
import { dataShard, usableVoters } from './roster.js';

/** The connection is closed instead, where possible. Some clients believe a null reply, and ask no other node. */
export const UNKNOWN_PRIMARY = new NullArray();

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

  address(): Reply {
    if (this.serving === null) return UNKNOWN_PRIMARY;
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

  /** The group's line in INFO. */
  summary(): string {
    const { host, port } = clientAddress(this.config, this.#recorded, this.client);
    return [
      `name=${this.config.str('failover-group')}`,
      `status=${this.serving === null ? 'odown' : 'ok'}`,
      `address=${host}:${port}`,
      `slaves=${dataShard(this.#state)!.nodes.length - 1}`,
      `sentinels=${this.#state.nodes.size}`,
    ].join();
  }

  /** A replica from which clients should not read counts as down. */
  replicas(): Reply {
    const { nodes, primary } = dataShard(this.#state)!;
    const { host, port } = clientAddress(this.config, this.#recorded, this.client);
    return nodes
      .filter((id) => id !== primary)
      .map((id) => {
        const node = this.#state.nodes.get(id)!;
        const isUp = this.member.readers.has(id);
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
          port: sentinelAddress(this.config, node, this.client).port,
        }),
      );
  }

  quorum(): Reply {
    const usable = usableVoters(this.#state).length;
    const problem = this.member.failoverObstacle;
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

/** INFO on `failover-sentinel-port`. A newcomer has no `replies`. */
export function sentinelInfo(
  config: Config,
  id: string,
  replies: SentinelReplies | null,
  wanted: readonly string[],
): Reply {
  const sections: Record<string, Fields> = {
    Server: {
      redis_version: REDIS_VERSION,
      server_name: 'valkey',
      valkey_version: VALKEY_VERSION,
      kvasir_version: KVASIR_VERSION,
      redis_mode: 'sentinel',
      server_mode: 'sentinel',
      run_id: id,
      tcp_port: config.int('failover-sentinel-port'),
    },
    Sentinel: {
      sentinel_masters: Number(replies !== null),
      sentinel_tilt: 0,
      ...(replies && { master0: replies.summary() }),
    },
  };
  const names = wanted.length === 0 ? ['default'] : wanted.map(asciiLower);
  const texts = Object.entries(sections)
    .filter(([title]) =>
      [asciiLower(title), 'default', 'all', 'everything'].some((name) => names.includes(name)),
    )
    .map(([title, fields]) =>
      [`# ${title}`, ...Object.entries(fields).map((field) => field.join(':')), ''].join('\r\n'),
    );
  return new Verbatim('txt', texts.join('\r\n'));
}
