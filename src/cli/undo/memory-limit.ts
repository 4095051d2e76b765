/**
 * Lets a full server take back its undo copy. The same keys can need more than they had: their payloads and the replication
 * backlog count against maxmemory too. So the undo raises that limit while it runs.
 */
import type { Manifest } from '../../backup/archive/manifest.js';
import { countedMemory, megabytes, ROUGH, readRoom } from '../../client/room.js';
import { TIER_RATIO } from '../../config/tier.js';
import type { Report } from '../cluster/screen.js';
import type { Deployment, Shard } from '../import/deployment.js';
import type { CopyPlan } from '../import/preflight.js';
import { TemporarySettings } from '../import/temporary-settings.js';
import { ALLOW_OOM } from '../import/writer.js';

/** Among a chain's settings. Readers ignore the names that they do not know. */
const LIMIT = 'undo-maxmemory';
const USED = 'undo-used-memory';
/** For tables that are being resized, and values that are encoded in another way. */
const GROWTH = 1.25;
/** For a batch of requests and its replies. */
export const BUFFER_BYTES = 4 << 20;
/** For the connections that a server gets after the undo. */
const SPARE_BYTES = 256 << 10;

export async function heldMemorySettings(shard: Shard): Promise<Record<string, string>> {
  const memory = await shard.info('memory');
  return { [LIMIT]: memory.maxmemory ?? '0', [USED]: `${countedMemory(memory)}` };
}

const limitOf = async (shard: Shard): Promise<number> =>
  Number((await shard.info('memory')).maxmemory ?? 0) || Infinity;

/** The highest maxmemory that the shard's tier allows. */
async function highestLimit(shard: Shard, limit: number): Promise<number> {
  const tierSize = Number((await shard.setting('tier-size')) ?? 0);
  return tierSize === 0 ? Infinity : Math.max(limit, Math.floor(tierSize / TIER_RATIO.min));
}

/** Warns if the shard is so full that an undo would need more memory, and could not get it. It changes nothing. */
export async function warnOfShortage(shard: Shard, report: Report): Promise<void> {
  const room = await readRoom(shard);
  if (room === null) return;
  const lacking = BUFFER_BYTES + room.unfilledBacklog - room.free.memory;
  if (lacking <= 0) return;
  const limit = await limitOf(shard);
  const mayRaise = await shard.allowsConfigSet();
  if (mayRaise && (await highestLimit(shard, limit)) >= limit + lacking) return;
  const evicts = room.evicts !== 'none';
  if (!evicts && !(await shard.refuses(['EVAL', `${ALLOW_OOM}return 1`, 0]))) return;
  report.warning(
    `In an undo, ${shard.name} may ${evicts ? 'evict some' : 'refuse its last'} keys: it is nearly full, and ${mayRaise ? 'its tier-size allows no higher maxmemory' : 'refuses CONFIG SET'}. The copy has all of them.`,
  );
}

/** Keeps the return to `limit` from evicting the keys that have just come back, or else warns that they exceed it. */
async function settleLimit(
  shard: Shard,
  limit: number,
  settings: TemporarySettings,
  report: Report,
): Promise<void> {
  const room = await readRoom(shard);
  if (room === null) return;
  const raised = await limitOf(shard);
  const taken = raised - room.free.memory;
  if (taken <= limit) return;
  const excess = `${taken - limit < 2 ** 20 ? 'less than 1 MB' : megabytes(taken - limit)} above its maxmemory of ${limit}`;
  const kept = Math.min(raised, Math.ceil(taken + SPARE_BYTES));
  if (room.evicts !== 'none' && taken <= raised && settings.endWith(shard, 'maxmemory', `${kept}`))
    report.warning(
      `${shard.name} is ${excess}, so the undo leaves that at ${kept}. To go back, which evicts keys, run CONFIG SET maxmemory ${limit} there.`,
    );
  else
    report.warning(
      `${shard.name} is ${excess}, and may now ${room.evicts === 'none' ? 'refuse writes' : 'evict keys'}. To keep all keys and take writes, raise maxmemory, and run the undo again if any key was evicted.`,
    );
}

/** The shards that lack the room that the undo wants, each with the memory that it may use in spite of its maxmemory. */
export type Shortages = ReadonlyMap<Shard, number>;

interface MemoryNeed {
  readonly keys: number;
  readonly backlog: number;
}

/** What the shards of an undo copy took. Releases up to 0.7.0 did not record it, and are assumed to have been full. */
export class HeldMemory {
  constructor(private readonly manifests: readonly Manifest[]) {}

  /** Whether the target is as large as the one that was saved, so that no estimate is needed. */
  async isKnownToFit(target: Deployment): Promise<boolean> {
    const owners = target.shards.filter((shard) => target.slotsOf(shard).length > 0);
    const limits = await Promise.all(owners.map(limitOf));
    const saved = this.manifests.map(({ settings }) =>
      settings[LIMIT] === '0' ? Infinity : Number(settings[LIMIT] ?? 0),
    );
    return owners.length >= saved.length && Math.min(...limits) >= Math.min(...saved);
  }

  /**
   * Runs `work` with enough maxmemory, and then closes the connections of the shards whose limit was raised.
   * @param work is told which shards have refused, and may be short of memory
   */
  async withRoom<T>(
    target: Deployment,
    { largestPayload, addedBytes }: Pick<CopyPlan, 'largestPayload' | 'addedBytes'>,
    report: Report,
    work: (shortages: Shortages) => Promise<T>,
  ): Promise<T> {
    const settings = new TemporarySettings((line) => report.warning(line));
    try {
      const shortages = new Map<Shard, number>();
      const limits = new Map<Shard, number>();
      for (const shard of target.shards) {
        const limit = await limitOf(shard);
        limits.set(shard, limit);
        if (limit === Infinity) continue;
        const buffers = 2 * largestPayload + BUFFER_BYTES;
        const need = await (addedBytes === null
          ? this.#needAfterFlush(shard, limit)
          : needBeside(shard, limit, addedBytes));
        const wanted = Math.ceil(need.keys + need.backlog + buffers);
        if (wanted <= limit) continue;
        const usual = (await shard.setting('maxmemory')) ?? `${limit}`;
        const raised = Math.min(wanted, await highestLimit(shard, limit));
        if (!(await settings.set(shard, { name: 'maxmemory', value: `${raised}`, usual }))) {
          shortages.set(shard, limit + need.backlog + buffers);
          continue;
        }
        // This user may change the limit, and only the tier's ratio is in the way.
        if (raised < wanted) shortages.set(shard, wanted);
        if (raised > limit)
          report.line(
            `Raising maxmemory on ${shard.name} from ${limit} to ${raised} until the undo has ended.`,
          );
      }
      const result = await work(shortages);
      for (const [shard, limit] of limits) await settleLimit(shard, limit, settings, report);
      return result;
    } finally {
      await settings.end();
    }
  }

  async #needAfterFlush(shard: Shard, limit: number): Promise<MemoryNeed> {
    const used = Math.max(...this.manifests.map(({ settings }) => Number(settings[USED] ?? limit)));
    const { repl_backlog_active, repl_backlog_size } = await shard.info('replication');
    return { keys: used * GROWTH, backlog: repl_backlog_active === '1' ? Number(repl_backlog_size) : 0 };
  }
}

/** For keys that join those of the shard. Clients may fill what the undo does not need, so it is bounded. */
async function needBeside(shard: Shard, limit: number, addedBytes: number): Promise<MemoryNeed> {
  const used = countedMemory(await shard.info('memory'));
  const most = addedBytes * ROUGH.high;
  return {
    keys: Math.min(used + most, limit * GROWTH),
    backlog: Math.min(most, (await readRoom(shard))?.unfilledBacklog ?? 0),
  };
}
