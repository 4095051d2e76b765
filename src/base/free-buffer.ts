/**
 * Frees the memory behind a large buffer at once, and leaves all its views empty. V8 would let tens of megabytes gather first.
 * The caller must own that memory, and no I/O on it may be under way.
 */
export function freeBuffer({ buffer }: Buffer): void {
  // Small buffers share their memory.
  if (buffer.byteLength > 2 * Buffer.poolSize) (buffer as ArrayBuffer).transfer(0);
}
