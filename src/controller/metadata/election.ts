/** Chooses a shard's primary from what its nodes report about their data. */
import type { Rank } from '../../shard/copy.js';
import type { Draft } from './draft.js';
import { beginTerm } from './shard-rules.js';
import { holdersOf, type Metadata, type NodeRecord, type ShardRecord } from './state.js';

export interface Report extends Rank {
  /** The term without a primary for which the node has stopped replicating; 0: none. */
  readonly stoppedIn: number;
}

/** The report of the process that the node's record names, if the node is up. */
export type ReportOf = (node: NodeRecord) => Report | undefined;

/** How long the shard has been without a primary: `brief` is long enough for a node that is up to report. */
export type Waited = 'no' | 'brief' | 'timeout';

interface Contender extends Report {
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
function newestOf(copies: readonly Contender[]): Contender[] {
  const lastTerm = Math.max(0, ...copies.filter(({ offset }) => offset > 0).map(({ term }) => term));
  const latest = copies.filter(({ term }) => term === 0 || term >= lastTerm);
  // At the same offset, a copy without a term may be from another history.
  return latest.filter(({ offset }) => offset === latest[0]!.offset).sort((a, b) => b.term - a.term);
}

/** Begins a term if the reports allow it. That loses no write unless no complete copy has survived. */
export function elect(draft: Draft, shard: ShardRecord, reportOf: ReportOf, waited: Waited): void {
  const nodes = shard.nodes.map((id) => draft.nodes.get(id)!);
  const copies = nodes
    .flatMap((node): Contender[] => {
      const report = reportOf(node);
      return report?.stoppedIn === shard.term ? [{ ...report, node }] : [];
    })
    .sort(
      (a, b) =>
        b.offset - a.offset ||
        Number(b.node.id === shard.primary) - Number(a.node.id === shard.primary) ||
        Number(a.node.description.slowDisk ?? false) - Number(b.node.description.slowDisk ?? false) ||
        a.node.description.priority - b.node.description.priority,
    );
  const silent = nodes.filter((node) => !copies.some((copy) => copy.node === node));
  if (waited === 'no' && silent.some(({ health }) => health === 'up')) return;

  // A leaving node serves reads at least.
  const mayLead = ({ node }: Contender) =>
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
  let choices: Contender[];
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
  if (winner === undefined) return;
  beginTerm(draft, shard, winner.node.id, []);
  if (best !== undefined && !complete.includes(winner))
    draft.updateShard(shard.id, { aheadInTerm: shard.term + 1 });
}

/** Why a shard gets no primary in its term. */
export interface Deadlock {
  readonly shard: string;
  readonly term: number;
  /** The nodes whose data are awaited. */
  readonly absent: readonly string[];
  /** The running node with the best copy. */
  readonly best: string | null;
  /** That copy has every committed write. */
  readonly isComplete: boolean;
  /** It would be elected, but may not be promoted automatically. */
  readonly needsConsent: boolean;
}

export function lacksPrimary({ nodes }: Metadata, shard: ShardRecord): boolean {
  return !shard.led || nodes.get(shard.primary)!.health !== 'up';
}

/** Explains why elect() waits. Null if the shard has a primary, or is about to get one. */
export function findDeadlock(state: Metadata, shard: ShardRecord, reportOf: ReportOf): Deadlock | null {
  if (!lacksPrimary(state, shard)) return null;
  const copies = shard.nodes
    .flatMap((id): Contender[] => {
      const node = state.nodes.get(id)!;
      const report = reportOf(node);
      return report === undefined ? [] : [{ ...report, node }];
    })
    .sort((a, b) => b.offset - a.offset);
  const holders = holdersOf(shard);
  const complete = copies.filter((copy) => copy.complete && holders.includes(copy.node.id));
  const isComplete = complete.length > 0;
  const awaited = isComplete || shard.led ? holders : shard.nodes;
  const absent = awaited.filter((id) => !copies.some(({ node }) => node.id === id));
  const choices = (isComplete ? complete : newestOf(copies)).map(({ node }) => node);
  const willing = choices.find(({ id, description }) => !description.noFailover || id === shard.primary);
  if (willing !== undefined && (absent.length === 0 || shard.inSync.includes(willing.id))) return null;
  const needsConsent = willing === undefined && (isComplete || absent.length === 0);
  return {
    shard: shard.id,
    term: shard.term,
    absent,
    best: (willing ?? choices[0])?.id ?? null,
    isComplete,
    needsConsent,
  };
}
