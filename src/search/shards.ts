/**
 * Puts a question to the shards, so that each slot is answered for exactly once. A shard answers for the requested slots that
 * it serves at that instant and names them; the others are asked for again. See docs/internals/search.md.
 */

import { ReplyError } from '../base/reply-reader.js';
import { SLOTS, type SlotRange } from '../base/slots.js';
import type { Argument, Value } from '../client/connection.js';
import { NodeError } from '../client/errors.js';
import type { ClusterView } from '../cluster/view/cluster-view.js';
import type { ClusterNode } from '../cluster/view/node.js';
import { ranges } from '../cluster/view/slot-set.js';
import { redirectAddress } from '../cluster/view/views.js';
import { MAX_GATHERED_BYTES } from '../native/constants.js';
import { Attempts } from './attempts.js';
import type { IsWanted, Links } from './links.js';
import { encodeNumber } from './records.js';

export const ALL_SLOTS: readonly SlotRange[] = [[0, SLOTS - 1]];

/** A slot that is moving key by key. */
interface OpenSlot {
  readonly slot: number;
  /** As in an ASK redirection. */
  readonly target: string;
  /** The documents that the source still has. */
  readonly keys: string;
}

export interface Share {
  readonly node: ClusterNode;
  readonly slots: readonly SlotRange[];
  readonly open: readonly OpenSlot[];
  readonly content: string;
}

/** A node has another definition of the index than this node has. */
export class DefinitionsDiffer extends Error {
  constructor(readonly node: ClusterNode) {
    super('the definitions differ');
  }
}

/** The requests of one command. Its methods throw ReplyError, NodeError and DefinitionsDiffer. */
export class Shards {
  #bytes = 0;

  constructor(
    private readonly links: Links,
    private readonly view: () => ClusterView,
    private readonly db: number,
    private readonly query?: IsWanted,
  ) {}

  /** The content of each share is the version of its node's definitions. */
  versions(slots = ALL_SLOTS): Promise<Share[]> {
    return this.#fromOwners(slots, 'VERSION', []);
  }

  /** The parts of a query, in the order of their slots. */
  async parts(digest: string, command: readonly string[]): Promise<Share[]> {
    for (const attempts = new Attempts(this.links.patienceMs); ;) {
      this.#bytes = 0;
      const shares = await this.#fromOwners(ALL_SLOTS, 'PART', [digest, ...command]);
      const open = shares.flatMap((share) => share.open);
      // Keys move only from a source to its target. Asking in that order misses none.
      const rest = await Promise.all(
        [...new Set(open.map(({ target }) => target))].map((target) =>
          this.#fromTarget(
            open.filter((slot) => slot.target === target),
            digest,
            command,
          ),
        ),
      );
      if (rest.every((share) => share !== null)) return [...shares, ...rest];
      await attempts.failed('A slot is migrating to a node that does not import it');
    }
  }

  async #fromOwners(
    wanted: readonly SlotRange[],
    operation: string,
    rest: readonly Argument[],
  ): Promise<Share[]> {
    const shares: Share[] = [];
    const attempts = new Attempts(this.links.patienceMs);
    for (let missing = wanted; ;) {
      const refused = await Promise.all(
        [...this.#byOwner(missing)].map(async ([node, slots]) => {
          const share = await this.#ask(node, operation, slots, rest).catch((error: unknown) => {
            const isReplaced = this.view().table.owner(slots[0]![0]) !== node;
            const code = error instanceof ReplyError ? error.code : null;
            // A primary that has just become a replica gives these.
            if (code === 'MASTERDOWN' || (isReplaced && (code === 'LOADING' || error instanceof NodeError)))
              return null;
            throw error;
          });
          if (share !== null && share.slots.length > 0) shares.push(share);
          return without(slots, share?.slots ?? []);
        }),
      );
      missing = refused.flat().sort(([a], [b]) => a - b);
      if (missing.length === 0) return shares.sort((a, b) => a.slots[0]![0] - b.slots[0]![0]);
      await attempts.failed(`No node answers for slot ${missing[0]![0]}`);
    }
  }

  /** Null unless a node answers for all the slots, which have one target. */
  async #fromTarget(
    open: readonly OpenSlot[],
    digest: string,
    command: readonly string[],
  ): Promise<Share | null> {
    const slots = ranges(open.map(({ slot }) => slot).sort((a, b) => a - b));
    const keys = open.map(({ keys }) => keys).join('');
    for (const node of this.view().table.nodes.filter((node) => hasEndpoint(node, open[0]!.target))) {
      const share = await this.#ask(node, 'REST', slots, [digest, keys, ...command]);
      if (without(slots, share.slots).length === 0) return share;
    }
    return null;
  }

  #byOwner(slots: readonly SlotRange[]): Map<ClusterNode, SlotRange[]> {
    const { table } = this.view();
    const byOwner = new Map<ClusterNode, SlotRange[]>();
    for (const [start, end] of slots) {
      for (let first = start; first <= end;) {
        const owner = table.owner(first);
        if (owner === null || owner.failed)
          throw new ReplyError(`CLUSTERDOWN Hash slot ${first} is not served`);
        const last = table.endOfRun(first, end);
        if (!byOwner.has(owner)) byOwner.set(owner, []);
        byOwner.get(owner)!.push([first, last]);
        first = last + 1;
      }
    }
    return byOwner;
  }

  async #ask(
    node: ClusterNode,
    operation: string,
    slots: readonly SlotRange[],
    rest: readonly Argument[],
  ): Promise<Share> {
    const encoded = slots.flat().map(encodeNumber).join('');
    const reply = await this.links.ask(
      node,
      this.db,
      ['FT._SHARDREAD', operation, encoded, ...rest],
      this.query,
    );
    if (reply === null) throw new DefinitionsDiffer(node);
    const share = parseShare(node, reply);
    this.#bytes += share.content.length;
    if (this.#bytes > MAX_GATHERED_BYTES)
      throw new ReplyError(`The shards' results are limited to ${MAX_GATHERED_BYTES >> 20} MB`);
    return share;
  }
}

function parseShare(node: ClusterNode, reply: Value): Share {
  const [bounds, open, content] = Array.isArray(reply) ? reply : [];
  if (
    !Array.isArray(bounds) ||
    !Array.isArray(open) ||
    !open.every(Array.isArray) ||
    typeof content !== 'string'
  )
    throw new ReplyError(`ERR Node ${node.id} sent a damaged search result`);
  return {
    node,
    slots: bounds.flatMap((first, i): SlotRange[] =>
      i % 2 === 0 ? [[Number(first), Number(bounds[i + 1])]] : [],
    ),
    open: open.map(([slot, target, keys]) => ({ slot: Number(slot), target: `${target}`, keys: `${keys}` })),
    content,
  };
}

function hasEndpoint(node: ClusterNode, endpoint: string): boolean {
  const types = ['ip', 'hostname', 'unknown-endpoint'] as const;
  const client = { tls: false, ipv6: false };
  return node.isPrimary && types.some((type) => redirectAddress(node, client, type) === endpoint);
}

/** Both lists are ascending. */
function without(slots: readonly SlotRange[], taken: readonly SlotRange[]): SlotRange[] {
  const left: SlotRange[] = [];
  let at = 0;
  for (const [start, end] of slots) {
    for (let first = start; first <= end;) {
      while (at < taken.length && !(taken[at]![1] >= first)) at++;
      const [from, to] = taken[at] ?? [SLOTS, SLOTS];
      if (from > first) left.push([first, Math.min(end, from - 1)]);
      first = to + 1;
    }
  }
  return left;
}
