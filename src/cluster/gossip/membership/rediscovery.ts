/**
 * Finds unreachable nodes again by their announced hostnames. Gossip cannot do that when all nodes have new addresses.
 *
 * A hostname is meant for clients and may lead to a proxy or to another node. So an address is only probed, on a link of its
 * own, and replaces the known one when the node answers there under its ID.
 */
import { isIP } from 'node:net';
import type { Header } from '../../../bus/wire/codec.js';
import { Flag } from '../../../bus/wire/wire.js';
import type { ClusterNode, Link } from '../../view/node.js';
import type { BusContext } from '../context.js';
import type { Links } from './links.js';

/** The first lookup follows this many ms without an answer. The interval then doubles up to the node timeout. */
const FIRST_LOOKUP = 1000;
const MAX_LOOKUPS = 2;
/** The maximum number of addresses probed per hostname. */
const MAX_PROBES = 4;

interface Search {
  due: number;
  interval: number;
  probes: Link[];
}

export class Rediscovery {
  readonly #searches = new Map<ClusterNode, Search>();
  /** The nodes that wait for a lookup, in order. */
  readonly #queue = new Set<ClusterNode>();
  #lookups = 0;

  constructor(
    private readonly context: BusContext,
    private readonly links: Links,
  ) {}

  get isIdle(): boolean {
    return this.#searches.size === 0;
  }

  /** Every tick, for each node that needs attention. */
  watch(node: ClusterNode, now: number): void {
    if (!needsRediscovery(node) || this.#searches.has(node)) return;
    this.#searches.set(node, { due: now + FIRST_LOOKUP, interval: FIRST_LOOKUP, probes: [] });
  }

  /** Called every 100 ms. */
  tick(): void {
    const { now, world, debug } = this.context;
    for (const [node, search] of this.#searches) {
      if (!needsRediscovery(node)) {
        this.#closeProbes(search);
        this.#searches.delete(node);
        this.#queue.delete(node);
      } else if (now >= search.due && !debug.noReconnection) {
        this.#queue.add(node);
      }
    }
    for (const node of this.#queue) {
      if (this.#lookups >= MAX_LOOKUPS) return;
      this.#queue.delete(node);
      this.#searches.get(node)!.due = Number.POSITIVE_INFINITY;
      this.#lookups++;
      world.resolve(node.id, node.announced.hostname);
    }
  }

  /** A lookup has ended; without addresses if it failed. */
  resolved(id: string, addresses: readonly string[]): void {
    const { table, now, settings } = this.context;
    this.#lookups--;
    const node = table.find(id);
    const search = node && this.#searches.get(node);
    if (node === undefined || search === undefined) return;
    search.interval = Math.max(FIRST_LOOKUP, Math.min(2 * search.interval, settings.nodeTimeout));
    search.due = now + search.interval;
    this.#closeProbes(search);
    const port = node.busPort || node.formerBusPort || settings.busPort;
    const others = addresses.filter((ip) => isIP(ip) !== 0 && ip !== node.ip).slice(0, MAX_PROBES);
    search.probes = others.map((ip) => this.links.probe(node, ip, port));
  }

  /**
   * Handles the first message on a probe link: closes the link, and adopts its address if the expected node
   * has answered.
   */
  answered(link: Link, header: Header): void {
    const node = link.node!;
    const isFound = header.sender === node.id && needsRediscovery(node);
    this.links.close(link);
    if (isFound) this.links.updateAddress(node, link, header);
  }

  #closeProbes({ probes }: Search): void {
    for (const link of probes.splice(0)) this.links.close(link);
  }
}

function needsRediscovery(node: ClusterNode): boolean {
  if (node.announced.hostname === '' || node.position < 0 || node.is(Flag.myself | Flag.handshake))
    return false;
  return node.link === null || node.link.pongs === 0;
}
