/** Finds the databases that slot moves would bring above their limits, which hold on each node. */
import { ranges } from '../../cluster/view/slot-set.js';
import type { Move } from '../cluster/node-state.js';
import type { Member } from '../cluster/view.js';
import { DatabaseRoom, type Excess } from '../database-room.js';
import { readCharge, readNeed } from '../room.js';

/** @throws NodeError */
export async function findExcesses(
  moves: readonly Move[],
  memberOf: (id: string) => Member,
): Promise<Excess[]> {
  const rooms = new Map<string, DatabaseRoom>();
  for (const id of new Set(moves.flatMap(({ from, to }) => [from.id, to.id])))
    rooms.set(id, await DatabaseRoom.read(memberOf(id).connection));

  const movedBytes = async ({ from, slots }: Move, db: number): Promise<number> => {
    const { connection, slots: owned } = memberOf(from.id);
    const room = rooms.get(from.id)!;
    if (!room.occupied.includes(db)) return 0;
    const charge = await readCharge(connection, room.info, ranges(slots), db);
    if (charge !== null) return charge;
    const size = room.size(db) ?? (await readNeed(connection, [], undefined, [db])).bytes.no;
    return (size * slots.count) / owned.count;
  };

  const excesses: Excess[] = [];
  for (const [id, arriving] of Map.groupBy(moves, ({ to }) => to.id)) {
    const target = rooms.get(id)!;
    const sources = [...new Set(arriving.map(({ from }) => rooms.get(from.id)!))];
    for (const db of new Set(sources.flatMap(({ occupied }) => occupied))) {
      const before = target.size(db) ?? 0;
      // Most of many databases fit whole, and need no measuring.
      const atMost = sources.reduce((sum, source) => sum + (source.size(db) ?? Infinity), before);
      if (target.excess(db, atMost) === null) continue;
      let after = before;
      for (const move of arriving) after += await movedBytes(move, db);
      for (const move of moves) if (move.from.id === id) after -= await movedBytes(move, db);
      const excess = after > before ? target.excess(db, after) : null;
      if (excess !== null) excesses.push(excess);
    }
  }
  return excesses;
}
