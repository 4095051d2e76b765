/**
 * Compresses parts into buffers that the thread reuses, so that an upload leaves no garbage in proportion to its size.
 * They are never freed by freeBuffer(), because a store passes them to sockets.
 */
import { gzipSync } from 'node:zlib';
import { freeBuffer } from '../../base/free-buffer.js';
import { PART_BYTES } from '../archive/manifest.js';

export const PARALLEL_WRITES = 4;

/** Above zlib's bound for data that do not compress. */
const gzipBound = (length: number): number => length + (length >> 2) + 64;

/** Only the pages that have been written are resident. */
const BUFFER_BYTES = gzipBound(PART_BYTES);
const spare: ArrayBufferLike[] = [];

export function compressPart(bytes: Buffer): Buffer {
  // zlib cannot write into a given buffer. With this chunk size, it allocates only one.
  const output = gzipSync(bytes, { level: 1, chunkSize: gzipBound(bytes.length) });
  const part = Buffer.from(spare.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES).buffer, 0, output.length);
  output.copy(part);
  freeBuffer(output);
  return part;
}

/** Lets compressPart() overwrite the bytes of a file that is stored. */
export function recycle({ buffer }: Buffer): void {
  if (buffer.byteLength === BUFFER_BYTES && spare.length < PARALLEL_WRITES) spare.push(buffer);
}
