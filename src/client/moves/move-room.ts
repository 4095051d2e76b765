/** Checks that the targets of slot moves have room, and cuts the moves into a full cache to a size that it accepts. */
import { ranges } from '../../cluster/view/slot-set.js';
import { type Move, slotSet } from '../cluster/node-state.js';
import type { Member } from '../cluster/view.js';
import { NodeError } from '../errors.js';
import {
  describeFit,
  fits,
  limitOf,
  megabytes,
  type Need,
  needIn,
  ROUGH,
  type Room,
  readNeed,
  readRoom,
  type SourceNeed,
  usableBytes,
} from '../room.js';
import { findExcesses } from './move-limits.js';
import { compareShards } from './shard-differences.js';
import { chargePerSlot, sampledMemoryPerSlot } from './slot-usage.js';

const SAMPLE_KEYS = 16;
/** The share of a cache that one migration replaces. Its keys can be evicted only after it has ended. */
const STEP_SHARE = 0.2;

const sum = (sizes: Float64Array): number => sizes.reduce((total, size) => total + size, 0);

const NO_NEED: Need = { bytes: 0, low: 1, high: 1, tierable: 0, logged: 0 };

/** `share` is negative for keys that leave the server. */
const plus = (total: Need, need: Need, share: number): Need => ({
  bytes: total.bytes + need.bytes * share,
  low: Math.min(total.low, need.low),
  high: Math.max(total.high, need.high),
  tierable: total.tierable === null || need.tierable === null ? null : total.tierable + need.tierable * share,
  logged: total.logged + need.logged * Math.max(0, share),
});

export class MoveRoom {
  /** Sentences on the targets that have a maxmemory. */
  readonly notes: string[] = [];
  readonly warnings: string[] = [];
  readonly obstacles: string[] = [];
  /** A target may give up unless the moves are made in steps(). */
  needsSteps = false;
  readonly #slotBytes = new Map<number, number>();
  /** By the ID of a target that has to evict, the bytes of one migration. */
  readonly #stepBytes = new Map<string, number>();

  private constructor(
    private readonly moves: readonly Move[],
    private readonly memberOf: (id: string) => Member,
  ) {}

  static async check(moves: readonly Move[], memberOf: (id: string) => Member): Promise<MoveRoom> {
    const check = new MoveRoom(moves, memberOf);
    for (const target of new Set(moves.map(({ to }) => memberOf(to.id)))) {
      await check.#checkTarget(target).catch((error: unknown) => {
        if (!(error instanceof NodeError)) throw error;
        check.warnings.push(`The room on ${target.name} was not checked: ${error.message}`);
      });
    }
    await check.#checkLimits().catch((error: unknown) => {
      if (!(error instanceof NodeError)) throw error;
      check.warnings.push(`The limits of the databases were not checked: ${error.message}`);
    });
    const { warnings, obstacles } = await compareShards(moves, memberOf);
    check.warnings.push(...warnings);
    check.obstacles.push(...obstacles);
    return check;
  }

  /** The migrations that make up a move. */
  steps(move: Move): Move[] {
    const most = this.#stepBytes.get(move.to.id) ?? Infinity;
    const steps: number[][] = [[]];
    let bytes = 0;
    for (const slot of move.slots) {
      const size = this.#slotBytes.get(slot) ?? 0;
      if (bytes > 0 && size > 0 && bytes + size > most) {
        steps.push([]);
        bytes = 0;
      }
      steps.at(-1)!.push(slot);
      bytes += size;
    }
    return steps.map((slots) => ({ ...move, slots: slotSet(slots) }));
  }

  async #checkLimits(): Promise<void> {
    for (const { text, refusesWrites } of await findExcesses(this.moves, this.memberOf))
      (refusesWrites ? this.obstacles : this.warnings).push(text);
  }

  async #checkTarget({ id, connection }: Member): Promise<void> {
    const room = await readRoom(connection);
    if (room === null) return;
    const { need, unevictable, advice } = await this.#needOf(id, room);
    const text = describeFit(need, room, room.free);
    if (fits(need, room, room.free) === 'yes') this.notes.push(text);
    else if (fits(unevictable, room, room.evicting) === 'no')
      this.obstacles.push(`${text} Raise ${limitOf(room)}, or move fewer slots.${advice}`);
    else if (room.evicts === 'none') this.warnings.push(text);
    else {
      const lacking = need.bytes - usableBytes(room.free, need.tierable ?? 0);
      this.warnings.push(
        `${text} It ${lacking > 0 ? `will evict about ${megabytes(lacking)} of` : 'may evict'} keys.`,
      );
      this.needsSteps ||= fits(need, room, room.evicting) !== 'yes';
      this.#stepBytes.set(id, usableBytes(room.evicting, need.tierable ?? 0) * STEP_SHARE);
      for (const move of this.moves) if (move.to.id === id) await this.#weighSlots(move, room);
    }
  }

  /** The growth of a server up to its last import, and the part of that which its policy cannot evict afterwards. */
  async #needOf(id: string, room: Room): Promise<{ need: Need; unevictable: Need; advice: string }> {
    let [need, unevictable, advice] = [NO_NEED, NO_NEED, ''];
    for (const move of this.moves.slice(0, this.moves.findLastIndex(({ to }) => to.id === id) + 1)) {
      if (move.to.id !== id && move.from.id !== id) continue;
      const keys = await this.#readNeed(move);
      const sign = move.to.id === id ? 1 : -1;
      // Keys that leave free only what they take now.
      const moved = sign > 0 ? needIn(room, keys) : { ...needIn(room, keys), bytes: keys.bytes.dictionary };
      need = plus(need, moved, sign);
      unevictable = plus(unevictable, moved, sign * (await this.#stayingShare(move, keys, room)));
      if (sign > 0 && keys.bytes[room.compression] > keys.bytes.dictionary)
        advice = ` It compresses less than ${move.from.name}. Give it the same setting of value-compression.`;
      else if (sign > 0 && moved.bytes > keys.bytes.dictionary)
        advice ||=
          " The values count as compressed without a dictionary, because the target's may not suit them.";
    }
    // A target that has a source's estimate refuses whatever exceeds its room, so there is no point in trying.
    const low = need.high < ROUGH.high ? 1 : need.low;
    return { need: { ...need, low }, unevictable: { ...unevictable, low }, advice };
  }

  /** The share of a move's `keys` that the server with `room` does not evict. */
  async #stayingShare(move: Move, keys: SourceNeed, room: Room): Promise<number> {
    if (room.evicts === 'none') return 1;
    const candidates = ({ bytes, expiring }: SourceNeed) => (room.evicts === 'all' ? bytes.no : expiring);
    const kept =
      room.protectedDatabases.length === 0
        ? 0
        : candidates(await this.#readNeed(move, room.protectedDatabases));
    return 1 - Math.max(0, candidates(keys) - kept) / (keys.bytes.no || 1);
  }

  #readNeed({ from, slots }: Move, databases: readonly number[] = []): Promise<SourceNeed> {
    const source = this.memberOf(from.id);
    const measure = async () => sum(await sampledMemoryPerSlot([{ ...source, slots }], SAMPLE_KEYS));
    return readNeed(source.connection, ranges(slots), measure, databases);
  }

  /** Divides a move's need among its slots. */
  async #weighSlots(move: Move, room: Room): Promise<void> {
    const { from, slots } = move;
    const source = [{ ...this.memberOf(from.id), slots }];
    const weights = (await chargePerSlot(source)) ?? (await sampledMemoryPerSlot(source, SAMPLE_KEYS));
    const scale = needIn(room, await this.#readNeed(move)).bytes / (sum(weights) || 1);
    for (const slot of slots) this.#slotBytes.set(slot, weights[slot]! * scale);
  }
}
