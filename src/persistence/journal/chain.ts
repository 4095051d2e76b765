/** Finds the segments that continue a snapshot, and checks their batches. It changes no file. */
import { toPath, toUtf8 } from '../../base/bytes.js';
import { errorCode, ifAccessible } from '../../base/errno.js';
import { nextIteration } from '../../base/timers.js';
import { openAddon } from '../../native/addon.js';
import { checkDescriptor } from '../../native/descriptors.js';
import type { SegmentFindings } from '../../native/files.js';
import { readRdbHeader } from '../choice/rdb-header.js';
import { fingerprintOf } from '../file-marks.js';
import { type Position, positionAt } from './rules.js';
import { listSegments, readHeader, type SegmentHeader, segmentPath } from './segment-files.js';

/** A segment with at least one valid batch. */
export interface Link {
  readonly id: string;
  /** The file offset of its first batch. */
  readonly begin: number;
  readonly findings: SegmentFindings;
}

export interface Chain {
  readonly links: readonly Link[];
  /** The position after the last of them. */
  readonly position: Position;
  /** The segments that are gone, or have bytes which no crash explains. Writes after those may be missing. */
  readonly damaged: readonly string[];
  /** The latest time in any segment's header. */
  readonly time: number;
}

type FoundSegment = SegmentHeader & { readonly id: string; readonly length: number };

/** Checked between two iterations of the event loop. */
const SLICE_BYTES = 8 * 2 ** 20;

/** Null if there is no such file, or it cannot be read. */
export function positionOfSnapshot(snapshot: string): Position | null {
  return (
    readRdbHeader(snapshot).journalPosition ?? ifAccessible(() => fingerprintOf([toPath(snapshot)])) ?? null
  );
}

/** @throws after a file error */
function readHeaders(snapshot: string): { found: FoundSegment[]; damaged: string[] } {
  const found: FoundSegment[] = [];
  const damaged: string[] = [];
  for (const id of listSegments(snapshot)) {
    try {
      const header = readHeader(snapshot, id);
      if (header === 'damaged') damaged.push(id);
      else if (header !== 'torn') found.push({ ...header, id });
    } catch (error) {
      // The server that owns the journal has just deleted it.
      if (errorCode(error) !== 'ENOENT') throw error;
    }
  }
  return { found, damaged };
}

/** For the tools, which read only the snapshot: a warning if a server would add writes to it, and otherwise null. */
export function journalWarning(snapshot: string): string | null {
  const position = positionOfSnapshot(snapshot);
  const continues = () => readHeaders(snapshot).found.some(({ follows }) => follows === position);
  if (ifAccessible(continues) === false) return null;
  return (
    `A journal beside ${toUtf8(snapshot)} has later writes, which this command does not read. ` +
    'To put them into the snapshot, send SAVE to its server, or start a server there and stop it.'
  );
}

async function scan(snapshot: string, { id, length }: FoundSegment): Promise<SegmentFindings> {
  let last: SegmentFindings | undefined;
  do {
    const begin = last?.end ?? length;
    const findings = openAddon().scanSegment(segmentPath(snapshot, id), id, begin, SLICE_BYTES);
    if (typeof findings === 'number') checkDescriptor(findings, 'read');
    // Without a further batch, the findings have no replication position.
    else last = last && findings.end === begin ? { ...last, status: findings.status } : findings;
    await nextIteration();
  } while (last!.status === 'more');
  return last!;
}

/** The segments that later ones continue, but that are gone. Without a link, those may be of another snapshot. */
function findMissing(byTime: readonly FoundSegment[], links: readonly Link[]): string[] {
  if (links.length === 0) return [];
  const later = byTime.slice(byTime.findIndex(({ id }) => id === links.at(-1)!.id) + 1);
  // A position of length 0 is the random one of a save that has not finished.
  const followed = later.flatMap(({ follows }) => /^(\w+)-[1-9]/.exec(follows)?.[1] ?? []);
  return followed.filter((id) => !byTime.some((segment) => segment.id === id));
}

/** `start` is the snapshot's position. @throws after a file error */
export async function findChain(snapshot: string, start: Position): Promise<Chain> {
  const { found, damaged } = readHeaders(snapshot);
  const byTime = found.toSorted((a, b) => a.time - b.time);
  // At a fork, the newest segment wins.
  const successors = new Map(byTime.map((segment) => [segment.follows, segment]));
  const links: Link[] = [];
  let position = start;
  for (let segment = successors.get(position); segment; segment = successors.get(position)) {
    successors.delete(position);
    const findings = await scan(snapshot, segment);
    if (findings.status === 'damaged') damaged.push(segment.id);
    if (findings.end === segment.length) break;
    links.push({ id: segment.id, begin: segment.length, findings });
    position = positionAt(segment.id, findings.end);
  }
  const missing = findMissing(byTime, links);
  return { links, position, damaged: [...damaged, ...missing], time: byTime.at(-1)?.time ?? 0 };
}
