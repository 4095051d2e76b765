/** The names and headers of a journal's segments (docs/internals/formats.md). Names and paths are latin1 bytes. */
import { createHash, randomBytes } from 'node:crypto';
import { basename, dirname } from 'node:path';
import { toPath } from '../../base/bytes.js';
import { joinPath } from '../../config/directory.js';
import { namesIn } from '../file-contents.js';
import { headOf } from '../file-marks.js';
import type { Position } from './rules.js';

export interface SegmentHeader {
  readonly follows: Position;
  /** In Unix milliseconds. It orders the segments that continue one position. */
  readonly time: number;
}

const SUFFIX = '.journal';
const ID_DIGITS = 16;
/** Leaves room for the rest of a segment's name, and for the suffix of one that was set aside. */
const MAX_PREFIX_LENGTH = 220;
const MAX_HEADER_BYTES = 256;

const hashOf = (text: string, digits: number): string =>
  createHash('sha256').update(text, 'latin1').digest('hex').slice(0, digits);

export const newSegmentId = (): string => randomBytes(ID_DIGITS / 2).toString('hex');

function prefixOf(snapshot: string): string {
  const name = basename(snapshot);
  return `${name.length > MAX_PREFIX_LENGTH ? hashOf(name, 32) : name}.`;
}

/** `snapshot` is a path. */
export const segmentName = (snapshot: string, id: string): string => `${prefixOf(snapshot)}${id}${SUFFIX}`;

export const segmentPath = (snapshot: string, id: string): string =>
  joinPath(dirname(snapshot), segmentName(snapshot, id));

/** The IDs of the segments that are named after this snapshot. */
export function listSegments(snapshot: string): string[] {
  const prefix = prefixOf(snapshot);
  return namesIn(dirname(snapshot))
    .filter((name) => name.startsWith(prefix) && name.endsWith(SUFFIX))
    .map((name) => name.slice(prefix.length, -SUFFIX.length))
    .filter((id) => id.length === ID_DIGITS && /^[0-9a-f]+$/.test(id));
}

export const segmentPaths = (snapshot: string): string[] =>
  listSegments(snapshot).map((id) => segmentPath(snapshot, id));

export function formatHeader(id: string, { follows, time }: SegmentHeader): string {
  const fields = `#KVASIR-JOURNAL:1:${id}:${follows}:${time}`;
  return `${fields}:${hashOf(fields, 8)}\r\n`;
}

/** `torn`: a crash has cut the file short before its first batch. @throws after a file error */
export function readHeader(
  snapshot: string,
  id: string,
): (SegmentHeader & { readonly length: number }) | 'torn' | 'damaged' {
  const head = headOf(toPath(segmentPath(snapshot, id)), MAX_HEADER_BYTES).toString('latin1');
  const [line, follows, time] = /^#KVASIR-JOURNAL:1:\w+:([\w-]+):(\d+):\w+\r\n/.exec(head) ?? [];
  if (line === undefined) return head.includes('\n') ? 'damaged' : 'torn';
  const header = { follows: follows!, time: Number(time) };
  return line === formatHeader(id, header) ? { ...header, length: line.length } : 'damaged';
}
