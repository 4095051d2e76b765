/** Chooses a shard's primary from what its nodes report about their data. */
import type { Draft } from './draft.js';
import { beginTerm } from './shard-rules.js';
import { holdersOf, type NodeRecord, type ShardRecord } from './state.js';

export interface Report {
  /** The term without a primary for which the node has stopped replicating; 0: none. */
  readonly stoppedIn: number;
  /** The last term in which the node has led or acknowledged; 0 if its data may be from an earlier one. */
  readonly term: number;
  /** The replication offset of its data; 0 if they belong to no history of this shard. */
  readonly offset: number;
  /** The data have every write that the node has acknowledged. */
  readonly complete: boolean;
}

/** The report of the process that the node's record names, if the node is up. */
export type ReportOf = (node: NodeRecord) => Report | undefined;

/** How long the shard has been without a primary: `brief` is long enough for a node that is up to report. */
export type Waited = 'no' | 'brief' | 'timeout';

interface Copy extends Report {
  readonly node: NodeRecord;
}

function isWilling({ id, description }: NodeRecord, shard: ShardRecord): boolean {
  return !description.leaving && (!description.noFailover || id === shard.primary);
}

/** Whether to end the term: the primary is down, and another node could take over without losing a write. */
export function needsFailover(draft: Draft, shard: ShardRecord, reportOf: ReportOf): boolean {
  if (!shard.led || draft.nodes.get(shard.primary)!.health === 'up') return false;
  return holdersOf(shard).some((id) => {
    const node = draft.nodes.get(id)!;
    return reportOf(node)?.complete === true && isWilling(node, shard);
  });
}

/** `copies` are in order of their offsets. A deposed primary's may be the highest, so a later term comes first. */
function newestOf(copies: readonly Copy[]): Copy[] {
  const lastTerm = Math.max(0, ...copies.filter(({ offset }) => offset > 0).map(({ term }) => term));
  const latest = copies.filter(({ term }) => term === 0 || term >= lastTerm);
  // At the same offset, a copy without a term may be from another history.
  return latest.filter(({ offset }) => offset === latest[0]!.offset).sort((a, b) => b.term - a.term);
}

/** Begins a term if the reports allow it. That loses no write unless no complete copy has survived. */
export function elect(draft: Draft, shard: ShardRecord, reportOf: ReportOf, waited: Waited): void {
  const nodes = shard.nodes.map((id) => draft.nodes.get(id)!);
  const copies = nodes
    .flatMap((node): Copy[] => {
      const report = reportOf(node);
      return report?.stoppedIn === shard.term ? [{ ...report, node }] : [];
    })
    .sort(
      (a, b) =>
        b.offset - a.offset ||
        Number(b.node.id === shard.primary) - Number(a.node.id === shard.primary) ||
        a.node.description.priority - b.node.description.priority,
    );
  const silent = nodes.filter((node) => !copies.some((copy) => copy.node === node));
  if (waited === 'no' && silent.some(({ health }) => health === 'up')) return;

  // A leaving node serves reads at least.
  const mayLead = ({ node }: Copy) =>
    isWilling(node, shard) || (waited === 'timeout' && node.id === shard.primary);
  const members = copies.filter(({ node, complete }) => complete && shard.inSync.includes(node.id));
  const member = members.find(mayLead);
  if (member !== undefined) {
    const inSync = members.filter(({ offset }) => offset <= member.offset).map(({ node }) => node.id);
    beginTerm(draft, shard, member.node.id, inSync);
    return;
  }

  const holders = holdersOf(shard);
  if (waited !== 'timeout' && silent.some(({ id }) => holders.includes(id))) return;
  const complete = copies
    .filter((copy) => copy.complete && holders.includes(copy.node.id))
    .sort((a, b) => b.term - a.term);
  const [best] = complete;
  let choices: Copy[];
  if (best !== undefined) {
    // Files that were rolled back look complete. A copy that is further along in the same history has all their writes.
    choices = copies.filter(({ term, offset }) => term >= best.term && offset >= best.offset);
    // A complete copy whose files record no offset reports 0.
    choices = choices.filter(
      (copy) => (best.offset > 0 && copy.offset > best.offset) || complete.includes(copy),
    );
    if (waited === 'timeout') choices.push(...complete);
    else choices = choices.filter(({ offset }) => offset === choices[0]!.offset);
  } else {
    choices = silent.length > 0 ? [] : newestOf(copies);
  }
  const winner = choices.find(mayLead);
  if (winner !== undefined) beginTerm(draft, shard, winner.node.id, []);
}
