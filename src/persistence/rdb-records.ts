/** Reads an RDB as a sequence of records without loading it. */
import type { PathLike } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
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
const FILE_CHUNK_BYTES = 64 << 10;

/** Without `payloads`, the records of keys have no data. @throws RdbFormatError */
export async function* readRdb(input: ByteInput, payloads: boolean): AsyncGenerator<DataRecord[]> {
  const addon = openAddon();
  const reader = addon.createRdbReader(payloads);
  try {
    let bytes: Buffer = END;
    for (let resume = false; ; ) {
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

/** As readRdb(), for a file that holds nothing else. */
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
  let position = 0;
  const read = async (): Promise<Buffer | null> => {
    const chunk = Buffer.allocUnsafe(FILE_CHUNK_BYTES);
    const { bytesRead } = await file.read(chunk, 0, chunk.length, position);
    position += bytesRead;
    return bytesRead === 0 ? null : chunk.subarray(0, bytesRead);
  };
  const unread = (): never => {
    throw new RdbFormatError(
      'More data follows the RDB. If this is an append-only file, start a server on it.',
    );
  };
  yield* readRdb({ read, unread }, payloads);
  if ((await read()) !== null) unread();
}
