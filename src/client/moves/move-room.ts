/** Checks that the targets of slot moves have room, and cuts the moves into a full cache to a size that it accepts. */
import { type Fields, infoRows } from '../../base/info-text.js';
import { VALUE_COMPRESSIONS } from '../../config/parameters/memory.js';
import { type Move, slotSet } from '../cluster/node-state.js';
import type { Member } from '../cluster/view.js';
import { NodeError } from '../errors.js';
import { readInfo } from '../info.js';
import {
  coldBytes,
  compressionOf,
  dataBytes,
  describeFit,
  fits,
  freeFor,
  limitOf,
  megabytes,
  type Room,
  roomOf,
} from './room.js';
import { memoryPerSlot, tierablePerSlot } from './slot-usage.js';

const SAMPLE_KEYS = 16;
const SAMPLED = { low: 0.75, high: 1.5 };
/** Without an estimate, a target gives up a migration that displaces this share of its keys (native/core/engine/memory/eviction.cc). */
const REFUSED_SHARE = 0.4;
/** The share of a cache that one migration replaces. Its keys can be evicted only after it has ended. */
const STEP_SHARE = REFUSED_SHARE / 2;

/** The share of a server's keys that `room`'s policy could evict. */
function evictableShare({ evicts }: Room, info: Fields): number {
  if (evicts !== 'volatile') return evicts === 'all' ? 1 : 0;
  const sum = (field: string) =>
    infoRows(info, 'db').reduce((total, [, row]) => total + Number(row[field]), 0);
  return sum('expires') / (sum('keys') || 1);
}

export class MoveRoom {
  /** Sentences on the targets that have a maxmemory. */
  readonly notes: string[] = [];
  readonly warnings: string[] = [];
  readonly obstacles: string[] = [];
  /** A target would give up unless the moves are made in steps(). */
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

  async #checkTarget({ id, name, connection }: Member): Promise<void> {
    const info = await readInfo(connection);
    const room = roomOf(name, info);
    if (room.free === Infinity) return;
    await this.#checkCompression(this.memberOf(id), info);
    const need = { bytes: 0, tierable: 0, ...SAMPLED };
    const unevictable = { bytes: 0, tierable: 0, ...SAMPLED };
    // Slots that it gives away before its last import make room.
    for (const move of this.moves.slice(0, this.moves.findLastIndex(({ to }) => to.id === id) + 1)) {
      if (move.to.id !== id && move.from.id !== id) continue;
      const source = await readInfo(this.memberOf(move.from.id).connection);
      const sampled = await this.#measure(move);
      const bytes =
        Math.min(sampled, Number(source.used_memory) + coldBytes(source)) * (move.to.id === id ? 1 : -1);
      const tierable = room.tier && sampled > 0 ? (bytes * (await this.#measureTierable(move))) / sampled : 0;
      const staying = 1 - evictableShare(room, source);
      need.bytes += bytes;
      need.tierable += tierable;
      unevictable.bytes += bytes * staying;
      unevictable.tierable += tierable * staying;
    }
    need.bytes = Math.max(0, need.bytes);
    const text = describeFit(need, room);
    const evictable = dataBytes(info) * evictableShare(room, info);
    const free = freeFor(room, need.tierable + (room.tier?.movable ?? 0));
    const lacking = need.bytes - free;
    if (fits(need, room) === 'yes') this.notes.push(text);
    else if (fits(unevictable, { ...room, free: room.free + evictable }) === 'no')
      this.obstacles.push(`${text} Raise ${limitOf(room)}, or move fewer slots.`);
    else if (room.evicts === 'none') this.warnings.push(text);
    else {
      this.warnings.push(
        `${text} It ${lacking > 0 ? `will evict about ${megabytes(lacking)} of` : 'may evict'} keys.`,
      );
      this.needsSteps ||= lacking > evictable * REFUSED_SHARE;
      this.#stepBytes.set(id, (free + evictable) * STEP_SHARE);
    }
  }

  /** The sources report stored sizes, which say nothing about a target that compresses less. */
  async #checkCompression(target: Member, info: Fields): Promise<void> {
    const sources = this.moves
      .filter(({ to }) => to.id === target.id)
      .map(({ from }) => this.memberOf(from.id));
    for (const { name, connection } of new Set(sources)) {
      const [ours, theirs] = [compressionOf(info), compressionOf(await readInfo(connection))];
      if (VALUE_COMPRESSIONS.indexOf(ours) < VALUE_COMPRESSIONS.indexOf(theirs))
        this.obstacles.push(
          `${name} has value-compression ${theirs}, but ${target.name} has ${ours}, where the keys may take several times the memory. Give it the same setting, or lift its maxmemory for the move.`,
        );
    }
  }

  async #measureTierable({ from, slots }: Move): Promise<number> {
    const bytes = await tierablePerSlot([{ ...this.memberOf(from.id), slots }], SAMPLE_KEYS);
    return bytes.reduce((sum, size) => sum + size, 0);
  }

  async #measure({ from, slots }: Move): Promise<number> {
    const bytes = await memoryPerSlot([{ ...this.memberOf(from.id), slots }], SAMPLE_KEYS, () => {});
    for (const slot of slots) this.#slotBytes.set(slot, bytes[slot]!);
    return bytes.reduce((sum, size) => sum + size, 0);
  }
}
