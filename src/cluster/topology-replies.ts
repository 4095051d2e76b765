/**
 * Encodes CLUSTER SLOTS and CLUSTER SHARDS. Each encoded reply is cached with its source data. After
 * invalidate(), the next request compares that data with the current data, so the cluster bus need not track
 * which changes affect a reply.
 */
import { encodeReply, MapReply, Raw, type Reply, type RespVersion } from '../base/reply.js';
import type { SlotRange } from '../base/slots.js';
import { detach } from '../native/joined.js';
import type { Endpoint, RequestingClient, SlotsNode, SlotsOwner, Views } from './view/views.js';

interface CachedSlots {
  readonly generation: number;
  readonly endpoint: Endpoint;
  readonly isAvailableReplica: boolean;
  readonly owners: readonly SlotsOwner[];
  readonly reply: Raw;
}

export class TopologyReplies {
  /**
   * The cached CLUSTER SLOTS replies, one for each kind of client, so that different kinds do not displace
   * each other.
   */
  readonly #slots: CachedSlots[] = [];
  #generation = 0;
  readonly #ranges = new WeakMap<readonly SlotRange[], Raw>();

  constructor(private readonly views: Views) {}

  /** The state of the bus may have changed. `version`: see Topology.slotsVersion. */
  invalidate(version?: number): void {
    this.#generation = version ?? this.#generation + 1;
  }

  slots(requester: RequestingClient, endpoint: Endpoint, resp: RespVersion): Reply {
    const kind = (resp === 3 ? 4 : 0) + (requester.tls ? 2 : 0) + (requester.ipv6 ? 1 : 0);
    const cached = this.#slots[kind];
    const generation = this.#generation;
    const { isAvailableReplica } = this.views;
    if (
      cached?.generation === generation &&
      cached.endpoint === endpoint &&
      cached.isAvailableReplica === isAvailableReplica
    )
      return cached.reply;
    const owners = this.views.slots(requester, endpoint);
    const reply =
      cached !== undefined && isEqual(cached.owners, owners) ? cached.reply : encodeSlots(owners, resp);
    // Store the new `owners` even if it equals the cached one, so that the next isEqual() finds the same
    // range arrays by identity.
    this.#slots[kind] = { generation, endpoint, isAvailableReplica, owners, reply };
    return reply;
  }

  shards(requester: RequestingClient, endpoint: Endpoint): Reply {
    return this.views.shards(requester, endpoint).map(
      ({ slots, nodes, id }) =>
        new MapReply([
          ['slots', this.#encodeRanges(slots)],
          ['nodes', nodes.map((fields) => new MapReply(fields))],
          ['id', id],
        ]),
    );
  }

  #encodeRanges(ranges: readonly SlotRange[]): Raw {
    let encoded = this.#ranges.get(ranges);
    if (encoded === undefined) {
      // The encoding is the same in RESP2 and RESP3.
      encoded = new Raw(detach(encodeReply(ranges.flat(), 2)));
      this.#ranges.set(ranges, encoded);
    }
    return encoded;
  }
}

function encodeSlots(owners: readonly SlotsOwner[], resp: RespVersion): Raw {
  const encodeNode = ({ endpoint, port, id, metadata }: SlotsNode): Raw =>
    new Raw(detach(encodeReply([endpoint, port, id, new MapReply(metadata)], resp)));
  const entries = owners.flatMap(({ ranges, nodes }) => {
    const encoded = nodes.map(encodeNode);
    return ranges.map(([first, last]): [number, ...Reply[]] => [first, last, ...encoded]);
  });
  entries.sort((a, b) => a[0] - b[0]);
  return new Raw(encodeReply(entries, resp));
}

/** Compares plain data whose objects have the same fields. Several times as fast as isDeepStrictEqual(). */
function isEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a))
    return Array.isArray(b) && a.length === b.length && a.every((item, i) => isEqual(item, b[i]));
  for (const key in a) if (!isEqual(a[key as keyof object], b[key as keyof object])) return false;
  return true;
}
