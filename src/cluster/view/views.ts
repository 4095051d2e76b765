/** The answers to CLUSTER NODES, INFO, SLOTS, SHARDS, LINKS and REPLICAS, as text or plain data. */

import type { SlotRange } from '../../base/slots.js';
import type { BusStats } from '../../bus/wire/stats.js';
import { Flag, MESSAGE_NAMES } from '../../bus/wire/wire.js';
import type { ClusterView } from './cluster-view.js';
import type { ClusterNode, Link } from './node.js';
import { nodeState } from './nodes-conf.js';

/** How the requesting client is connected, which selects the addresses and ports in the reply. */
export interface RequestingClient {
  readonly tls: boolean;
  readonly ipv6: boolean;
}

/** cluster-preferred-endpoint-type */
export type Endpoint = 'ip' | 'hostname' | 'unknown-endpoint';

export interface SlotsNode {
  /** null: the client should reuse the address that it connected to. */
  readonly endpoint: string | null;
  readonly port: number;
  readonly id: string;
  readonly metadata: readonly (readonly [name: string, value: string])[];
}

export interface SlotsOwner {
  readonly ranges: readonly SlotRange[];
  /** The owner first, then its available replicas. */
  readonly nodes: readonly SlotsNode[];
}

export interface Shard {
  readonly slots: readonly SlotRange[];
  /** The fields of each node, in reply order. */
  readonly nodes: readonly (readonly (readonly [name: string, value: string | number])[])[];
  readonly id: string;
}

export interface LinkView {
  readonly direction: 'to' | 'from';
  readonly node: string;
  /** ms */
  readonly createTime: number;
  readonly events: string;
  readonly sendBufferAllocated: number;
  readonly sendBufferUsed: number;
}

export class Views {
  constructor(
    private readonly view: ClusterView,
    private readonly stats: BusStats,
  ) {}

  /** CLUSTER MYID */
  get myId(): string {
    return this.view.myself.id;
  }

  /** CLUSTER MYSHARDID */
  get myShardId(): string {
    return this.view.myself.shardId;
  }

  /** The migrating and importing slots, in the format of data files (native/core/persist/rdb/load_types.h). */
  openSlots(): string {
    const { importing, migrating } = this.view.table;
    const of = (slots: ReadonlyMap<number, ClusterNode>, sign: string) =>
      [...slots].map(([slot, { id }]) => `${slot}${sign}${id},`).join('');
    return of(importing, '<') + of(migrating, '>');
  }

  // ------------------------------------------------------------------ NODES, REPLICAS

  nodes(requester: RequestingClient): string {
    return this.view.table.nodes.map((node) => `${this.line(node, requester)}\n`).join('');
  }

  /** The lines have no line terminators. */
  replicas(primary: ClusterNode, requester: RequestingClient): string[] {
    return primary.replicas.map((node) => this.line(node, requester));
  }

  line(node: ClusterNode, requester: RequestingClient): string {
    const { hostname } = node.announced;
    const address = `${ipFor(node, requester)}:${portFor(node, requester.tls)}@${node.busPort}`;
    return `${node.id} ${address}${hostname === '' ? '' : `,${hostname}`} ${nodeState(this.view, node)}`;
  }

  address(node: ClusterNode, requester: RequestingClient, endpoint: Endpoint): string {
    return redirectAddress(node, requester, endpoint);
  }

  // ------------------------------------------------------------------ INFO

  info(): string {
    const { view, stats } = this;
    const { table, myself } = view;
    const slots = { assigned: 0, ok: 0, pfail: 0, fail: 0 };
    const nodes = { pfail: 0, fail: 0, votingPfail: 0, votingFail: 0 };
    for (const node of table.nodes) {
      const { count } = node.slots;
      slots.assigned += count;
      if (node.failed) slots.fail += count;
      else if (node.is(Flag.pfail)) slots.pfail += count;
      else slots.ok += count;
      if (node.is(Flag.pfail)) {
        nodes.pfail++;
        if (node.votes) nodes.votingPfail++;
      }
      if (node.failed) {
        nodes.fail++;
        if (node.votes) nodes.votingFail++;
      }
    }
    const inDoubt = myself.isPrimary ? table.unclaimedOf(myself).length : 0;
    // Each line break precedes its field, so that a field costs only two string concatenations.
    return (
      `cluster_state:${view.up ? 'ok' : 'fail'}` +
      `\r\ncluster_slots_assigned:${slots.assigned}` +
      `\r\ncluster_slots_ok:${slots.ok - inDoubt}` +
      `\r\ncluster_slots_pfail:${slots.pfail}` +
      `\r\ncluster_slots_fail:${slots.fail}` +
      `\r\ncluster_nodes_pfail:${nodes.pfail}` +
      `\r\ncluster_nodes_fail:${nodes.fail}` +
      `\r\ncluster_voting_nodes_pfail:${nodes.votingPfail}` +
      `\r\ncluster_voting_nodes_fail:${nodes.votingFail}` +
      `\r\ncluster_known_nodes:${table.count}` +
      `\r\ncluster_size:${view.size}` +
      `\r\ncluster_current_epoch:${view.currentEpoch}` +
      `\r\ncluster_my_epoch:${myself.epoch}` +
      messageCounts(stats.sent, 'sent') +
      messageCounts(stats.received, 'received') +
      `\r\ncluster_stats_bytes_sent:${stats.bytesSent}` +
      `\r\ncluster_stats_bytes_received:${stats.bytesReceived}` +
      `\r\ncluster_stats_pubsub_bytes_sent:${stats.pubsubBytesSent}` +
      `\r\ncluster_stats_pubsub_bytes_received:${stats.pubsubBytesReceived}` +
      `\r\ncluster_stats_module_bytes_sent:${stats.moduleBytesSent}` +
      `\r\ncluster_stats_module_bytes_received:${stats.moduleBytesReceived}` +
      `\r\ntotal_cluster_links_buffer_limit_exceeded:${stats.linksOverLimit}` +
      `\r\ntotal_cluster_links_established_inbound:${stats.linksAccepted}` +
      `\r\ntotal_cluster_links_established_outbound:${stats.linksConnected}` +
      (stats.publishBytesDropped > 0
        ? `\r\ncluster_stats_pubsub_bytes_dropped:${stats.publishBytesDropped}`
        : '') +
      `\r\ncluster_slots_in_doubt:${inDoubt}\r\n`
    );
  }

  // ------------------------------------------------------------------ SLOTS

  slots(requester: RequestingClient, endpoint: Endpoint): SlotsOwner[] {
    const owners = this.view.table.nodes.filter((node) => node.slots.count > 0);
    return owners.map((owner) => ({
      ranges: owner.slots.cachedRanges(),
      nodes: [owner, ...owner.replicas.filter((replica) => this.view.isAvailable(replica))].map((node) =>
        slotsNode(node, requester, endpoint),
      ),
    }));
  }

  /**
   * Whether this node is a replica that CLUSTER SLOTS lists. It is the only input of slots() that can change
   * between calls of ClusterBus.settle().
   */
  get isAvailableReplica(): boolean {
    const { myself } = this.view;
    return myself.isReplica && this.view.isAvailable(myself);
  }

  // ------------------------------------------------------------------ SHARDS

  shards(requester: RequestingClient, endpoint: Endpoint): Shard[] {
    return [...this.view.table.shards].map(([id, nodes]) => ({
      slots: nodes.find((node) => node.slots.count > 0)?.slots.cachedRanges() ?? [],
      nodes: nodes.map((node) => this.#shardNode(node, requester, endpoint)),
      id,
    }));
  }

  #shardNode(
    node: ClusterNode,
    requester: RequestingClient,
    endpoint: Endpoint,
  ): [string, string | number][] {
    const offset = this.view.offsetOf(node);
    const { hostname, availabilityZone } = node.announced;
    const fields: [string, string | number][] = [['id', node.id]];
    if (node.tcpPort !== 0) fields.push(['port', portFor(node, false)]);
    if (node.tlsPort !== 0) fields.push(['tls-port', portFor(node, true)]);
    fields.push(['ip', ipFor(node, requester)]);
    // An unknown endpoint is an empty string here, but null in CLUSTER SLOTS.
    fields.push(['endpoint', endpointOf(node, requester, endpoint) ?? '']);
    if (hostname !== '') fields.push(['hostname', hostname]);
    fields.push(['role', node.isReplica ? 'replica' : 'master']);
    fields.push(['replication-offset', offset]);
    const isLoading = node.isReplica && !this.view.isAvailable(node);
    fields.push(['health', node.failed ? 'fail' : isLoading ? 'loading' : 'online']);
    if (availabilityZone !== '') fields.push(['availability-zone', availabilityZone]);
    return fields;
  }

  // ------------------------------------------------------------------ LINKS

  links(): LinkView[] {
    const found: LinkView[] = [];
    for (const { link, inbound } of this.view.table.nodes) {
      if (link !== null) found.push(this.#link(link));
      if (inbound !== null) found.push(this.#link(inbound));
    }
    return found;
  }

  #link(link: Link): LinkView {
    const used = this.view.buffered(link);
    return {
      direction: link.inbound ? 'from' : 'to',
      node: link.node!.id,
      createTime: link.createdAt + this.view.wallOffset(),
      events: used > 0 ? 'rw' : 'r',
      sendBufferAllocated: used,
      sendBufferUsed: used,
    };
  }
}

/** The "host:port" of a redirect to the node. An empty host tells the client to reuse the current one. */
export function redirectAddress(node: ClusterNode, requester: RequestingClient, endpoint: Endpoint): string {
  return `${endpointOf(node, requester, endpoint) ?? ''}:${portFor(node, requester.tls)}`;
}

function messageCounts(counts: readonly number[], direction: string): string {
  let lines = '';
  let total = 0;
  counts.forEach((count, type) => {
    if (count === 0) return;
    total += count;
    lines += `\r\ncluster_stats_messages_${MESSAGE_NAMES[type]}_${direction}:${count}`;
  });
  return `${lines}\r\ncluster_stats_messages_${direction}:${total}`;
}

function ipFor(node: ClusterNode, requester: RequestingClient): string {
  const { clientIpv4, clientIpv6 } = node.announced;
  return (requester.ipv6 ? clientIpv6 : clientIpv4) || node.ip;
}

function portFor(node: ClusterNode, tls: boolean): number {
  const { clientPort, clientTlsPort } = node.announced;
  return tls ? clientTlsPort || node.tlsPort : clientPort || node.tcpPort;
}

function endpointOf(node: ClusterNode, requester: RequestingClient, endpoint: Endpoint): string | null {
  if (endpoint === 'ip') return ipFor(node, requester);
  return endpoint === 'hostname' ? node.announced.hostname || '?' : null;
}

function slotsNode(node: ClusterNode, requester: RequestingClient, endpoint: Endpoint): SlotsNode {
  const { hostname, availabilityZone } = node.announced;
  const metadata: [string, string][] = [];
  if (endpoint !== 'ip') metadata.push(['ip', ipFor(node, requester)]);
  if (endpoint !== 'hostname' && hostname !== '') metadata.push(['hostname', hostname]);
  if (availabilityZone !== '') metadata.push(['availability-zone', availabilityZone]);
  return {
    endpoint: endpointOf(node, requester, endpoint),
    port: portFor(node, requester.tls),
    id: node.id,
    metadata,
  };
}
