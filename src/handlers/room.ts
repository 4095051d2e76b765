/** MEMORY NEED and MEMORY ROOM, by which the tools ask the core whether keys fit (src/client/room.ts). */
import { Double, ErrorReply, MapReply, type Reply } from '../base/reply.js';
import { SLOTS, type SlotRange, slotsIn, union } from '../base/slots.js';
import { parseInteger } from '../config/numbers.js';
import { INT_MAX } from '../config/parameter.js';
import type { CommandCall } from './context.js';

function parseSlotRanges(words: readonly string[]): SlotRange[] | null {
  const ranges: SlotRange[] = [];
  for (let i = 0; i < words.length; i += 2) {
    const first = Number(parseInteger(words[i]!) ?? -1);
    const last = Number(parseInteger(words[i + 1] ?? '') ?? -1);
    if (first < 0 || last < first || last >= SLOTS) return null;
    ranges.push([first, last]);
  }
  return ranges;
}

/** A nested field is named by its path, such as `free.memory`. */
const sizes = (fields: object, prefix = ''): [Reply, Reply][] =>
  Object.entries(fields).flatMap(([name, value]): [Reply, Reply][] =>
    typeof value === 'number' ? [[prefix + name, Math.round(value)]] : sizes(value, `${name}.`),
  );

function parseDatabases(words: readonly string[]): number[] | null {
  const numbers = words.map((word) => Number(parseInteger(word) ?? -1));
  return numbers.length > 0 && numbers.every((db) => db >= 0 && db <= INT_MAX) ? numbers : null;
}

/** MEMORY NEED [start-slot end-slot ...] [DATABASES db ...] */
export function memoryNeed({ server }: CommandCall, args: string[]): Reply {
  const keyword = args.findIndex((word) => word.toLowerCase() === 'databases');
  const slotWords = args.slice(2, keyword < 0 ? undefined : keyword);
  if (slotWords.length > 0 && server.cluster === null)
    return new ErrorReply('ERR This instance has cluster support disabled');
  const ranges = slotWords.length > 0 ? parseSlotRanges(slotWords) : [[0, SLOTS - 1] as const];
  if (ranges === null) return new ErrorReply('ERR Invalid or out of range slot');
  const databases = keyword < 0 ? [] : parseDatabases(args.slice(keyword + 1));
  if (databases === null) return new ErrorReply('ERR DATABASES needs one or more numbers of databases');
  const slots = slotsIn(union(ranges, []));
  const { bytes, tierable, expiring, low, high } = server.native.room.needOfSlots(slots, databases);
  return new MapReply([
    ...sizes({ bytes, tierable, expiring, charge: server.native.room.chargeOfSlots(slots, databases) }),
    ['low', new Double(low)],
    ['high', new Double(high)],
  ]);
}

/** MEMORY ROOM */
export function memoryRoom({ server }: CommandCall): Reply {
  const room = server.native.room.measure();
  if (room === null) return null;
  const { unfilledBacklog, ...spaces } = room;
  return new MapReply(sizes({ ...spaces, 'unfilled-backlog': unfilledBacklog }));
}
