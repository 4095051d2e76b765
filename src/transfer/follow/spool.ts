/**
 * Reads a socket as fast as it delivers and keeps the excess in a temporary file. Backpressure would instead prolong the
 * source's fork and overflow its output buffer.
 */

import { randomUUID } from 'node:crypto';
import { closeSync, ftruncateSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { strerror } from '../../base/errno.js';
import { ToolError } from '../../client/errors.js';
import type { ByteInput } from '../../persistence/rdb-records.js';

const CHUNK_BYTES = 64 << 10;
const MAX_MEMORY_BYTES = 1 << 20;

export class Spool implements ByteInput {
  /** These precede the bytes in the file. */
  readonly #chunks: Buffer[] = [];
  #memoryBytes = 0;
  #fd: number | null = null;
  #readAt = 0;
  #fileSize = 0;
  #failure: ToolError | null = null;
  #wake: () => void = () => {};

  constructor(private readonly socket: Socket) {
    socket.on('data', (chunk: Buffer) => this.#append(chunk));
    socket.on('error', () => {}); // ends the input, as every close does
    socket.on('close', () => this.#wake());
  }

  /** Returns what has arrived, up to about `wanted` bytes. */
  async read(wanted = CHUNK_BYTES): Promise<Buffer | null> {
    for (;;) {
      // File reads are synchronous, so let sockets and timers run between them.
      if (this.#fileSize > 0) await setImmediate();
      if (this.#failure !== null) throw this.#failure;
      if (this.#chunks.length > 0) return this.#readMemory(wanted);
      if (this.#fileSize > 0) return this.#readFile(this.#fd!, wanted);
      if (this.socket.destroyed) return null;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  unread(bytes: Buffer): void {
    if (bytes.length > 0) this.#chunks.unshift(bytes);
    this.#memoryBytes += bytes.length;
  }

  get unreadBytes(): number {
    return this.#memoryBytes + this.#fileSize - this.#readAt;
  }

  close(failure: ToolError = new ToolError('The import has ended.')): void {
    this.#failure ??= failure;
    this.socket.destroy();
    if (this.#fd !== null) closeSync(this.#fd);
    this.#fd = null;
  }

  #readMemory(wanted: number): Buffer {
    let [count, bytes] = [0, 0];
    while (count < this.#chunks.length && bytes < wanted) bytes += this.#chunks[count++]!.length;
    this.#memoryBytes -= bytes;
    return count === 1 ? this.#chunks.shift()! : Buffer.concat(this.#chunks.splice(0, count));
  }

  #append(chunk: Buffer): void {
    if (this.#fileSize === 0 && this.#memoryBytes < MAX_MEMORY_BYTES) {
      this.#chunks.push(chunk);
      this.#memoryBytes += chunk.length;
    } else this.#writeFile(chunk);
    this.#wake();
  }

  #openFile(): number {
    if (this.#fd === null) {
      const path = join(tmpdir(), `kvasir-import-${randomUUID()}`);
      this.#fd = openSync(path, 'ax+', 0o600);
      unlinkSync(path);
    }
    return this.#fd;
  }

  #writeFile(chunk: Buffer): void {
    try {
      writeFileSync(this.#openFile(), chunk);
      this.#fileSize += chunk.length;
    } catch (error) {
      this.close(
        new ToolError(`Cannot buffer the source's data in ${tmpdir()}: ${strerror(error)}. Set TMPDIR.`),
      );
    }
  }

  #readFile(fd: number, wanted: number): Buffer {
    const chunk = Buffer.allocUnsafe(wanted);
    const length = readSync(fd, chunk, 0, wanted, this.#readAt);
    this.#readAt += length;
    if (this.#readAt === this.#fileSize) {
      ftruncateSync(fd);
      this.#readAt = this.#fileSize = 0;
    }
    return chunk.subarray(0, length);
  }
}
