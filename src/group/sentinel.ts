/** The replies to the SENTINEL subcommands that only read. Every node of the group counts as a Sentinel. */

import { asciiLower } from '../base/bytes.js';
import { monotonicMs } from '../base/clock.js';
import { ErrorReply, NullArray, type Reply, Status } from '../base/reply.js';
import { KVASIR_VERSION, REDIS_VERSION, VALKEY_VERSION } from '../base/version.js';
import type { Config } from '../config/config.js';
import type { NodeRecord } from '../controller/metadata/state.js';
import { clientAddress, instanceAddress, type Transport } from './addresses.js';
import type { Member } from './member.js';
import { dataShard, majorityOf, usableVoters } from './roster.js';
import { slowDisksText } from './texts.js';
import { type Instance, isUsableReplica } from './watch.js';

/** The connection is closed instead, where possible. Some clients believe a null reply, and ask no other node. */
export const UNKNOWN_PRIMARY = new NullArray();

type Fields = Record<string, string | number>;

const mapOf = (fields: Fields): Reply =>
  new Map(Object.entries(fields).map(([name, value]) => [name, `${value}`]));

const ageOf = (time: number | null): number => (time === null ? 0 : Math.floor(monotonicMs() - time));

export class SentinelReplies {
  /** `serving`: the primary to which clients are sent, if any. */
  constructor(
    private readonly config: Config,
    private readonly member: Member,
    private readonly instances: readonly Instance[],
    private readonly serving: NodeRecord | null,
    private readonly client: Transport,
  ) {}

  get #state() {
    return this.member.node.store.state;
  }

  /** The last primary, if there is none now. */
  get #recorded(): NodeRecord {
    return this.instances[0]!.node;
  }

  /** `odown`: a majority agrees that the primary is down. */
  get #status(): 'ok' | 'sdown' | 'odown' {
    if (this.serving !== null) return 'ok';
    return this.#recorded.health === 'up' ? 'sdown' : 'odown';
  }

  get isCutOff(): boolean {
    return this.serving === null && !this.member.node.session.isConnected;
  }

  get hasUsableReplica(): boolean {
    return this.instances.some(isUsableReplica);
  }

  address(): Reply {
    if (this.serving === null) return UNKNOWN_PRIMARY;
    const { host, port } = clientAddress(this.config, this.serving, this.client);
    return [host, `${port}`];
  }

  primary(): Reply {
    const { nodes } = this.#state;
    const shard = dataShard(this.#state)!;
    const primary = this.instances[0]!;
    const downSince = this.serving === null ? (primary.downSince ?? monotonicMs()) : null;
    return mapOf({
      ...this.#describe({ ...primary, downSince }),
      'config-epoch': shard.term,
      'num-slaves': shard.nodes.length - 1,
      'num-other-sentinels': nodes.size - 1,
      quorum: majorityOf(this.#state),
      'failover-timeout': this.config.int('cluster-manual-failover-timeout'),
      'parallel-syncs': shard.nodes.length - 1,
    });
  }

  /** The group's line in INFO. */
  summary(): string {
    const { host, port } = clientAddress(this.config, this.#recorded, this.client);
    return [
      `name=${this.config.str('failover-group')}`,
      `status=${this.#status}`,
      `address=${host}:${port}`,
      `slaves=${dataShard(this.#state)!.nodes.length - 1}`,
      `sentinels=${this.#state.nodes.size}`,
    ].join();
  }

  /** Leaves out those with `replica-announced no`. */
  replicas(): Reply {
    const { host, port } = clientAddress(this.config, this.#recorded, this.client);
    return this.instances
      .filter(({ kind, node }) => kind === 'slave' && !node.description.unlisted)
      .map((replica) => {
        const { id, description } = replica.node;
        return mapOf({
          ...this.#describe(replica),
          'master-link-down-time': ageOf(replica.downSince),
          'master-link-status': replica.downSince === null ? 'ok' : 'err',
          'master-host': host,
          'master-port': port,
          'slave-priority': description.noFailover ? 0 : description.priority,
          'slave-repl-offset': this.member.node.session.offsets.get(id) ?? 0,
          'replica-announced': 1,
        });
      });
  }

  sentinels(): Reply {
    return this.instances
      .filter(({ kind }) => kind === 'sentinel')
      .map((sentinel) =>
        mapOf({
          ...this.#describe(sentinel),
          'last-hello-message': this.#silenceOf(sentinel),
          'voted-leader': '?',
          'voted-leader-epoch': 0,
        }),
      );
  }

  quorum(): Reply {
    const usable = usableVoters(this.#state).length;
    const problem =
      this.member.failoverObstacle ??
      (this.serving === null ? 'a script keeps this node from checking' : null);
    const slow = [...this.#state.nodes.values()].filter(
      ({ health, description }) => health === 'up' && description.slowDisk,
    );
    if (problem === null && slow.length > 0)
      return new ErrorReply(`NOQUORUM A failover would be slow: ${slowDisksText(slow)}.`);
    return problem === null
      ? new Status(`OK ${usable} usable Sentinels. Quorum and failover authorization can be reached`)
      : new ErrorReply(`NOQUORUM Failover is not automatic: ${problem}.`);
  }

  /** Nodes do not ping each other. What we know of one that is up is as old as the leader's last answer. */
  #silenceOf({ downSince, since }: Instance): number {
    if (downSince !== null) return ageOf(downSince);
    return Math.min(Math.floor(this.member.node.session.silence), ageOf(since));
  }

  /** The fields that all kinds have, in Sentinel's order. */
  #describe(instance: Instance): Fields {
    const { kind, node, since, downSince } = instance;
    const { name, host, port } = instanceAddress(this.config, instance, this.client);
    const isDown = downSince !== null;
    const isAgreed = kind === 'master' && this.#status === 'odown';
    const flags = [isDown && 's_down', isAgreed && 'o_down', kind, node.health !== 'up' && 'disconnected'];
    const silence = this.#silenceOf(instance);
    return {
      name,
      ip: host,
      port,
      runid: kind === 'sentinel' ? node.id : node.process,
      flags: flags.filter(Boolean).join(),
      'link-pending-commands': 0,
      'link-refcount': 1,
      'last-ping-sent': ageOf(downSince),
      'last-ok-ping-reply': silence,
      'last-ping-reply': silence,
      ...(isDown && { 's-down-time': ageOf(downSince) }),
      ...(isAgreed && { 'o-down-time': ageOf(downSince) }),
      'down-after-milliseconds': this.config.int('cluster-node-timeout'),
      ...(kind !== 'sentinel' && {
        'info-refresh': silence,
        'role-reported': kind,
        'role-reported-time': ageOf(since),
      }),
    };
  }
}

export interface PortStats {
  readonly uptimeMs: number;
  readonly clients: number;
  readonly connectionsReceived: number;
}

/** INFO on `failover-sentinel-port`. A newcomer or a copy has no `replies`. */
export function sentinelInfo(
  config: Config,
  id: string,
  replies: SentinelReplies | null,
  wanted: readonly string[],
  stats: PortStats,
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
      uptime_in_seconds: Math.floor(stats.uptimeMs / 1000),
      uptime_in_days: Math.floor(stats.uptimeMs / 86_400_000),
    },
    Clients: { connected_clients: stats.clients, maxclients: config.int('maxclients'), blocked_clients: 0 },
    Stats: { total_connections_received: stats.connectionsReceived },
    Sentinel: {
      sentinel_masters: Number(replies !== null),
      sentinel_tilt: 0,
      sentinel_tilt_since_seconds: -1,
      sentinel_total_tilt: 0,
      sentinel_running_scripts: 0,
      sentinel_scripts_queue_length: 0,
      sentinel_simulate_failure_flags: 0,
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
  return texts.join('\r\n');
}
