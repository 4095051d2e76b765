/** Reads an RDB as a sequence of records without loading it. */
import type { PathLike } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { openAddon } from '../native/addon.js';
import type { DataRecord, RdbChunk } from '../native/import.js';

/** The RDB is damaged or incomplete. The message has several lines and may name a key. */
export class RdbFormatError extends Error {}

export interface ByteInput {
  /** Null at the end. */
  read(): Promise<Buffer | null>;
  /** Takes back bytes that follow the RDB. */
  unread(bytes: Buffer): void;
}

const END = Buffer.alloc(0);
const GZIP_MAGIC = Buffer.from([0x1f, 0x8b]);
const FILE_CHUNK_BYTES = 64 << 10;

/** Without `payloads`, the records of keys have no data. @throws RdbFormatError */
export async function* readRdb(input: ByteInput, payloads: boolean): AsyncGenerator<DataRecord[]> {
  const addon = openAddon();
  const reader = addon.createRdbReader(payloads);
  try {
    let bytes: Buffer = END;
    for (let resume = false; ;) {
      if (!resume) bytes = (await input.read()) ?? END;
      const chunk: RdbChunk = resume ? addon.resumeRdb(reader) : addon.pushRdb(reader, bytes);
      const { records, done, error, surplus } = chunk;
      resume = chunk.more;
      if (error !== '') throw new RdbFormatError(error.trim());
      if (done && surplus > 0) input.unread(bytes.subarray(-surplus));
      yield records;
      if (done) return;
    }
  } finally {
    addon.pushRdb(reader, END); // frees a partly decoded value
  }
}

/** As readRdb(), for a file that may be gzipped, and holds nothing else but a padding of zeros. */
export async function* readRdbFile(path: PathLike, payloads: boolean): AsyncGenerator<DataRecord[]> {
  const file = await open(path);
  try {
    yield* readOpenRdbFile(file, payloads);
  } finally {
    await file.close();
  }
}

/** As readRdbFile(), from the start of a file that stays open. */
export async function* readOpenRdbFile(file: FileHandle, payloads: boolean): AsyncGenerator<DataRecord[]> {
  const { buffer: magic } = await file.read(Buffer.alloc(GZIP_MAGIC.length), 0, GZIP_MAGIC.length, 0);
  const chunks = magic.equals(GZIP_MAGIC) ? gunzip(readChunks(file)) : readChunks(file);
  const requirePadding = (bytes: Buffer): void => {
    if (bytes.some((byte) => byte !== 0))
      throw new RdbFormatError(
        'More data follows the RDB. If this is an append-only file, start a server on it.',
      );
  };
  try {
    yield* readRdb(
      { read: async () => (await chunks.next()).value ?? null, unread: requirePadding },
      payloads,
    );
    for await (const bytes of chunks) requirePadding(bytes);
  } finally {
    await chunks.return(undefined);
  }
}

/** From the start of the file, whatever other readers do with its handle. */
export async function* readChunks(file: FileHandle): AsyncGenerator<Buffer, undefined> {
  for (let position = 0; ;) {
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.allocUnsafe(FILE_CHUNK_BYTES), position });
    if (bytesRead === 0) return;
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

async function* gunzip(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, undefined> {
  try {
    // The iteration gets the pipeline's error.
    yield* pipeline(chunks, createGunzip({ chunkSize: FILE_CHUNK_BYTES }), () => {});
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw code?.startsWith('Z_') ? new RdbFormatError(`The gzip compression is damaged: ${message}.`) : error;
  }
}
