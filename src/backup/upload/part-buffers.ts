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

const PROBES = 8;
const PROBE_BYTES = 16 * 1024;
/** Above this ratio, compression saves too little for its time. */
const INCOMPRESSIBLE = 0.95;

function gzip(bytes: Buffer, level: number): Buffer {
  // zlib cannot write into a given buffer. With this chunk size, it allocates only one.
  return gzipSync(bytes, { level, chunkSize: gzipBound(bytes.length) });
}

/** Judges by pieces from all over the part. A part not much longer than those is not worth judging. */
function isIncompressible(bytes: Buffer): boolean {
  const stride = Math.floor(bytes.length / PROBES);
  if (stride < 2 * PROBE_BYTES) return false;
  for (let i = 0; i < PROBES; i++) {
    const probe = gzip(bytes.subarray(i * stride, i * stride + PROBE_BYTES), 1);
    const ratio = probe.length / PROBE_BYTES;
    freeBuffer(probe);
    if (ratio < INCOMPRESSIBLE) return false;
  }
  return true;
}

export function compressPart(bytes: Buffer): Buffer {
  const output = gzip(bytes, isIncompressible(bytes) ? 0 : 1);
  const part = Buffer.from(spare.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES).buffer, 0, output.length);
  output.copy(part);
  freeBuffer(output);
  return part;
}

/** Lets compressPart() overwrite the bytes of a file that is stored. */
export function recycle({ buffer }: Buffer): void {
  if (buffer.byteLength === BUFFER_BYTES && spare.length < PARALLEL_WRITES) spare.push(buffer);
}
