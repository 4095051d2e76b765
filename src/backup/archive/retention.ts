/** Deletes the chains of a deployment that no kept time needs. */
import { check } from '../../base/check.js';
import { nextIteration } from '../../base/timers.js';
import { BackupError, inParallel, type Store } from '../store/store.js';
import { readCatalog } from './catalog.js';
import { auditChain, readManifest } from './chain-reader.js';
import { CHAIN_FILE, type ChainSummary, MANIFEST, startOfChain } from './manifest.js';
import { type Piece, supersedes, Timeline } from './timeline.js';

/** A chain that ended longer ago is read again only before a deletion depends on it. */
const SETTLED_MS = 600_000;
const MAX_FAILED_REMOVALS = 8;
/** Another process may take this long to copy a base. */
const LONGEST_COPY_MS = 24 * 3600 * 1000;

export interface PruneRequest {
  /** Selects the deployment: that of the newest chain with this ID. */
  readonly id: string;
  readonly now: number;
  /** 0 only looks for conflicts. */
  readonly retentionMs: number;
  /** A gap looks the same as a start with the clock ahead. So no chain ages until this long after one. */
  readonly clockDoubtMs?: number;
  /** The chains that this server is still writing. */
  readonly open: readonly string[];
}

export interface Pruned {
  readonly removed: string[];
  /** What was skipped. An unreadable chain is reported once. */
  readonly problems: string[];
  /** One of Timeline.conflicts. Nothing was removed. */
  readonly conflict?: string | undefined;
}

/** Undefined while the base is incomplete. */
const endOf = ({ spans }: ChainSummary): number | undefined => spans.at(-1)?.to;

export class Retention {
  #settled = new Map<string, ChainSummary>();
  #unreadable = new Set<string>();

  constructor(private readonly store: Store) {}

  /** @throws BackupError, and has then deleted nothing */
  async prune(request: PruneRequest): Promise<Pruned> {
    const { store } = this;
    const { deployments, unreadable } = await readCatalog(store, {
      known: this.#settled,
      withFlushes: false,
    });
    const all = deployments.flat();
    const settled = all.filter((chain) => (endOf(chain) ?? Infinity) < request.now - SETTLED_MS);
    this.#settled = new Map(settled.map((chain) => [chain.name, chain]));
    const own = all.reduce((last, { id, name }) => (id === request.id && name > last ? name : last), '');
    const chains = deployments.find((one) => one.some(({ name }) => name === own)) ?? [];
    const timeline = new Timeline(chains, request.now);
    const [conflict] = timeline.conflicts;
    if (conflict !== undefined || request.retentionMs === 0) return { removed: [], problems: [], conflict };
    const { needed, expired } = selectExpired(chains, timeline, request);
    for (const { name } of needed) this.#settled.delete(name);
    if (expired.some(({ spans }) => spans.length > 0))
      for (const { name } of needed) await auditChain(store, await readManifest(store, name));
    const pruned = await this.#remove(expired);
    const news = unreadable.filter(({ name }) => !this.#unreadable.has(name));
    if (news.length > 0) pruned.problems.push(`Unreadable chains: ${unreadable.length}. ${news[0]!.problem}`);
    this.#unreadable = new Set(unreadable.map(({ name }) => name));
    return pruned;
  }

  async #remove(chains: readonly ChainSummary[]): Promise<Pruned> {
    const pruned: Pruned = { removed: [], problems: [] };
    for (const chain of chains) {
      this.#settled.delete(chain.name);
      try {
        // Its writer may have caught up after an outage.
        if (endOf(await readManifest(this.store, chain.name)) !== endOf(chain)) continue;
        await removeChain(this.store, chain.name);
        pruned.removed.push(chain.name);
      } catch (error) {
        if (!(error instanceof BackupError)) throw error;
        if (pruned.problems.push(error.message) === MAX_FAILED_REMOVALS) break;
      }
      await nextIteration();
    }
    return pruned;
  }
}

/**
 * `needed` has the newest state, and the last one before the horizon: that of each slot, and that of all slots together.
 * `expired` is in the order of deletion. @throws BackupError
 */
function selectExpired(
  chains: readonly ChainSummary[],
  timeline: Timeline,
  { now, retentionMs, clockDoubtMs = 0, open }: PruneRequest,
): { needed: ReadonlySet<ChainSummary>; expired: ChainSummary[] } {
  check(retentionMs > 0, 'a retention of 0 deletes nothing');
  const piecesAt = (time: number): readonly Piece[] => {
    const plan = timeline.plan(time);
    return plan.kind === 'covered' ? plan.pieces : [];
  };
  const trustedNow = timeline.lastBeforeGap(now - clockDoubtMs, now);
  const horizon = Math.floor((trustedNow - retentionMs) / 1000) * 1000;
  const newest = piecesAt(Infinity);
  let oldest = piecesAt(horizon);
  if (oldest.length === 0)
    oldest = piecesAt(timeline.ranges().findLast(({ last }) => last < horizon)?.last ?? 0);
  const needed = new Set([...newest, ...oldest, ...timeline.lastBefore(horizon)].map(({ chain }) => chain));
  const others = chains.filter((chain) => !needed.has(chain) && !open.includes(chain.name));
  const abandoned = others.filter(
    ({ name, spans }) => spans.length === 0 && startOfChain(name) < trustedNow - LONGEST_COPY_MS,
  );
  const old = others.filter((chain) => (endOf(chain) ?? Infinity) < horizon);
  if (old.length > 0 && newest.length === 0)
    throw new BackupError('The newest backup cannot be restored. See "kvasir backup verify".');
  // A chain from a clock that was far ahead goes before its successor, without which it would pass for the newest.
  const misdated = others.filter(
    (chain) => (endOf(chain) ?? 0) > now && old.some((later) => supersedes(later, chain)),
  );
  const expired = new Set([...misdated, ...old, ...abandoned]);
  // Without its first chains, a term may seem to begin during a misdated lower one. They stay until that one expires too.
  const left = chains.filter((chain) => !expired.has(chain));
  const leavesConflict = old.length > 0 && new Timeline(left, now).conflicts.length > 0;
  return { needed, expired: leavesConflict ? abandoned : [...expired] };
}

/** Removes the manifest last, so that an interrupted removal is taken up again. */
export async function removeChain(store: Store, name: string): Promise<void> {
  const files = [...(await store.files(name)).keys()].filter(
    (file) => CHAIN_FILE.test(file) && file !== MANIFEST,
  );
  await inParallel(files, 8, (file) => store.remove(`${name}/${file}`));
  await store.remove(`${name}/${MANIFEST}`);
}
