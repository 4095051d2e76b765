import { type Announced, NOTHING_ANNOUNCED } from '../../base/announced.js';
import type { BusLink } from '../../bus/link.js';
import { Flag } from '../../bus/wire/wire.js';
import type { FailureReports } from './failure-reports.js';
import { SlotSet } from './slot-set.js';

/** One connection of the bus, seen from this end. */
export interface Link extends BusLink {
  node: ClusterNode | null;
  /** ms */
  readonly createdAt: number;
  /** An outbound link to an address that the node may have moved to (rediscovery.ts). */
  readonly probe?: true;
  /** On an inbound link without a node: the sender ID in its last message. */
  senderId?: string;
  /** The peer supports ping extensions. */
  extensions: boolean;
  /** Counts of PINGs and MEETs sent, and of PONGs received: see PingBarrier. */
  pings: number;
  pongs: number;
  /** On an inbound link on which we have repeated a ping: when the node was last known to receive from us. */
  reachedAt?: number | undefined;
}

/** Converts a time of the bus's clock to Unix time. 0 means never on both clocks. */
export function unixTime(time: number, wallOffset: number): number {
  return time === 0 ? 0 : time + wallOffset;
}

export function newLink(fields: Pick<Link, 'node' | 'inbound' | 'createdAt' | 'peerIp'>): Link {
  return {
    ...fields,
    up: fields.inbound,
    extensions: false,
    pings: 0,
    pongs: 0,
    localIp: '',
    closed: false,
    handle: null,
  };
}

const NO_REPLICAS: ClusterNode[] = [];

/**
 * A node of the cluster as this node knows it. All times are in ms; 0 means that the event has not happened
 * or is not pending.
 */
export class ClusterNode {
  shardId: string;
  flags: number;
  configEpoch = 0;
  readonly slots = new SlotSet();
  primary: ClusterNode | null = null;
  replicas: readonly ClusterNode[] = NO_REPLICAS;
  ip = '';
  tcpPort = 0;
  tlsPort = 0;
  busPort = 0;
  /** Its bus port before another node answered at its address. */
  formerBusPort = 0;
  announced: Announced = NOTHING_ANNOUNCED;
  /** Our outbound link to it, possibly still connecting. */
  link: Link | null = null;
  /** The connection that it opened to us. */
  inbound: Link | null = null;
  /** When the oldest unanswered ping was sent. */
  pingSent = 0;
  pongReceived = 0;
  /** The fraction of the ping interval after which it is pinged: see Failures.drawPingFactor(). */
  pingFactor = 1;
  dataReceived = 0;
  /** The current epoch in its last message. */
  currentEpoch = 0;
  /** The epoch for which it last asked for votes. */
  candidacy = 0;
  meetSent = 0;
  /**
   * When the node was marked FAIL. 0 if the flag came from nodes.conf or from the gossip that introduced the
   * node, so that its first PONG clears the flag.
   */
  failTime = 0;
  orphanedSince = 0;
  connectAttempt = 0;
  inboundFreed: number;
  offset = 0;
  /** Its last message had MessageFlag.offsetFromFile. */
  isOffsetFromFile = false;
  /**
   * Its cluster-replica-priority, as last reported. Not in nodes.conf: older releases refuse unknown fields.
   */
  replicaPriority = 0;
  /** Its last message had MessageFlag.wantsController; null: we have had none since our start. */
  wantsController: boolean | null = null;
  /** Its last claim had MessageFlag.withholds. */
  withholds = false;
  /** The primaries that report it as unreachable. */
  reports: FailureReports | null = null;
  /** Its stable index and its list position in the table (node-table.ts). */
  index = -1;
  position = -1;

  constructor(
    public id: string,
    shardId: string,
    flags: number,
    readonly createdAt: number,
  ) {
    this.shardId = shardId;
    this.flags = flags;
    this.inboundFreed = createdAt;
  }

  is(flag: number): boolean {
    return (this.flags & flag) !== 0;
  }

  get isPrimary(): boolean {
    return (this.flags & Flag.primary) !== 0;
  }

  get isReplica(): boolean {
    return (this.flags & Flag.replica) !== 0;
  }

  get failed(): boolean {
    return (this.flags & Flag.fail) !== 0;
  }

  /** Only primaries that own slots vote. */
  get votes(): boolean {
    return (this.flags & Flag.primary) !== 0 && this.slots.count > 0;
  }

  /** Its config epoch, or its primary's if it is a replica. */
  get epoch(): number {
    return (this.primary ?? this).configEpoch;
  }

  /** Keeps the list sorted by ID. */
  addReplica(replica: ClusterNode): void {
    if (this.replicas.includes(replica)) return;
    this.replicas = [...this.replicas, replica].sort((a, b) => (a.id < b.id ? -1 : 1));
    this.flags |= Flag.migrateTo;
  }

  removeReplica(replica: ClusterNode): void {
    if (!this.replicas.includes(replica)) return;
    this.replicas = this.replicas.filter((other) => other !== replica);
    if (this.replicas.length === 0) this.flags &= ~Flag.migrateTo;
  }

  get workingReplicas(): number {
    let working = 0;
    for (const replica of this.replicas) if (!replica.failed) working++;
    return working;
  }
}

const FLAG_NAMES: readonly [number, string][] = [
  [Flag.myself, 'myself'],
  [Flag.primary, 'master'],
  [Flag.replica, 'slave'],
  [Flag.pfail, 'fail?'],
  [Flag.fail, 'fail'],
  [Flag.handshake, 'handshake'],
  [Flag.noaddr, 'noaddr'],
  [Flag.nofailover, 'nofailover'],
];

/** As in CLUSTER NODES and nodes.conf. */
export function flagNames(flags: number): string {
  const names = FLAG_NAMES.filter(([flag]) => (flags & flag) !== 0).map(([, name]) => name);
  return names.length === 0 ? 'noflags' : names.join(',');
}
