/** Replies that keep their RESP type, which the output formats show. */
import { type ReplyDecoder, ReplyError } from '../../base/reply-reader.js';

/** Its bytes are a range of `source`. */
export interface Scalar {
  readonly type: string;
  readonly source: Buffer;
  readonly start: number;
  readonly end: number;
}

export interface Aggregate {
  readonly type: string;
  readonly items: readonly Frame[];
}

export type Frame = Scalar | Aggregate | ReplyError | null;

export const FRAMES: ReplyDecoder<Frame> = {
  resp3: true,
  textOf,
  scalar(type, bytes) {
    if (bytes === null) return null;
    if (type === '-' || type === '!') return new ReplyError(bytes.toString('latin1'));
    return { type, source: bytes, start: type === '=' ? 'txt:'.length : 0, end: bytes.length };
  },
  bulk: (source, start, end) => ({ type: '$', source, start, end }),
  aggregate: (type, items) => ({ type, items }),
};

export function typeOf(frame: Frame): string {
  if (frame === null) return '_';
  return frame instanceof ReplyError ? '-' : frame.type;
}

/** Empty unless the frame is an aggregate. */
export function itemsOf(frame: Frame | undefined): readonly Frame[] {
  return frame && 'items' in frame ? frame.items : [];
}

/** In latin1. Empty unless the frame is a scalar. */
export function textOf(frame: Frame | undefined): string {
  return frame && 'source' in frame ? frame.source.toString('latin1', frame.start, frame.end) : '';
}
