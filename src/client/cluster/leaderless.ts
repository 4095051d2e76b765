/** Finds the shards of a durable cluster that have no working primary, and the newest copy of their data. */

import { counted } from '../../base/counted.js';
import { NodeError } from '../errors.js';
import { readInfo } from '../info.js';
import { totalKeys } from './keys.js';
import type { AbsentNode, ClusterView, Member } from './view.js';

export interface Copy {
  readonly node: Member;
  readonly keys: number;
  /** The last term in which the node has led or acknowledged; 0 if its files do not say. */
  readonly term: number;
  readonly offset: number;
  /** The node leads the shard, or is connected to the node that does. */
  readonly isLed: boolean;
}

export interface ShardCopies {
  /** The last primary. */
  readonly primary: Member | AbsentNode;
  /** Of the reachable nodes, the newest first. */
  readonly copies: readonly Copy[];
  readonly absent: readonly AbsentNode[];
}

/** The shards that have slots. @throws NodeError, also while a node of a shard with unreachable nodes is loading */
export function readShards(view: ClusterView): Promise<ShardCopies[]> {
  // Without a majority the nodes' states can differ. The highest epoch is the latest.
  const lines = view.members.reduce((a, b) => (lastEpoch(b) > lastEpoch(a) ? b : a)).lines;
  const owners = [...view.members, ...view.absent].filter((node) =>
    lines.some(({ id, slots }) => id === node.id && slots.count > 0),
  );
  return Promise.all(
    owners.map(async (primary) => {
      const ids = [primary, ...lines.filter(({ primaryId }) => primaryId === primary.id)].map(({ id }) => id);
      const absent = view.absent.filter(({ id }) => ids.includes(id));
      const members = ids.flatMap((id) => view.members.filter((member) => member.id === id));
      const copies = await Promise.all(members.map((node) => readCopy(node, absent.length > 0)));
      return { primary, absent, copies: newestFirst(copies) };
    }),
  );
}

const lastEpoch = ({ lines }: Member): number => Math.max(...lines.map(({ epoch }) => epoch));

async function readCopy(node: Member, mustBeLoaded: boolean): Promise<Copy> {
  const info = await readInfo(node.connection, 'persistence', 'replication');
  if (mustBeLoaded && info.loading === '1')
    throw new NodeError(node.name, 'the node is loading its data. Try again afterwards.');
  return {
    node,
    keys: await totalKeys(node.connection),
    term: Number(info.durable_copy_term ?? 0),
    offset: Number(info.durable_copy_offset ?? info.slave_repl_offset ?? info.master_repl_offset),
    isLed: node.replica ? info.master_link_status === 'up' : info.durable_replication !== 'pending',
  };
}

/** A former primary can be ahead with writes that were never committed, so a later term counts for more than an offset. */
export function newestFirst<C extends Pick<Copy, 'term' | 'offset' | 'keys'>>(copies: readonly C[]): C[] {
  const knowsTerms = copies.every(({ term, offset }) => term > 0 || offset === 0);
  return copies.toSorted(
    (a, b) => (knowsTerms ? b.term - a.term : 0) || b.offset - a.offset || b.keys - a.keys,
  );
}

/** The shard has no primary, and may be waiting for a node that does not answer. */
export function isLeaderless({ copies, absent }: ShardCopies): boolean {
  return absent.length > 0 && !copies.some(({ isLed }) => isLed);
}

/** Names the safest remedy first. */
export function leaderlessAdvice({ primary, copies: [newest], absent }: ShardCopies): string {
  const names = absent.map(({ name }) => name).join(' ');
  const otherwise =
    newest === undefined
      ? 'gives the slots to other shards, and loses all their keys'
      : `promotes ${newest.node.name}, which has ${counted(newest.keys, 'key')} and may lack acknowledged writes`;
  return (
    `The shard of ${primary.name} has no primary. Start ${names}, which may have its newest data. ` +
    `If that is impossible, "kvasir cluster fix --with-unreachable-primaries" ${otherwise}.`
  );
}
