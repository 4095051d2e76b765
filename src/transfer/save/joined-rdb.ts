/** Joins DUMP payloads into an RDB file without decoding them, so that it also holds the values that Kvasir cannot. */

import { type FileHandle, open } from 'node:fs/promises';
import type { DataRecord } from '../../native/import.js';
import { encodeNumber } from '../../search/records.js';
import { FOOTER_BYTES, type KeyState, NO_DEADLINE } from '../server/key-state.js';
import type { KeyName } from '../server/shard.js';

const OPCODE = { function: 0xf5, field: 0xfa, deadline: 0xfc, select: 0xfe, end: 0xff } as const;
const LENGTH_64_BITS = 0x81;
/** The first version with function libraries. */
const OLDEST_VERSION = 10;
const FIRST_VALKEY_VERSION = 80;
/** As in native/core/persist/rdb/search_record.h. */
const INDEX_FIELD = 'kvasir-search-definition';

const magicOf = (version: number): string =>
  `${version < FIRST_VALKEY_VERSION ? 'REDIS0' : 'VALKEY'}${`${version}`.padStart(3, '0')}`;

function encodeLength(length: number): Buffer {
  if (length < 64) return Buffer.of(length);
  const bytes = Buffer.alloc(9, LENGTH_64_BITS);
  bytes.writeBigUInt64BE(BigInt(length), 1);
  return bytes;
}

const encodeText = (text: string): Buffer[] => [encodeLength(text.length), Buffer.from(text, 'latin1')];

export class JoinedRdb {
  #version = OLDEST_VERSION;
  #db = -1;

  private constructor(private readonly file: FileHandle) {}

  /** Writes a file that only its owner can read, with what `fill` adds. */
  static async write(path: string, fill: (rdb: JoinedRdb) => Promise<void>): Promise<void> {
    const file = await open(path, 'w', 0o600);
    try {
      const rdb = new JoinedRdb(file);
      await rdb.#append([Buffer.from(magicOf(OLDEST_VERSION))]);
      await fill(rdb);
      // A checksum of zeros is not checked. The chain has its own.
      await rdb.#append([Buffer.of(OPCODE.end), Buffer.alloc(8)]);
      await file.write(magicOf(rdb.#version), 0);
      await file.sync();
    } finally {
      await file.close();
    }
  }

  addLibrary(source: string): Promise<void> {
    return this.#append([Buffer.of(OPCODE.function), ...encodeText(source)]);
  }

  addIndex({ db, data }: DataRecord): Promise<void> {
    const definition = encodeNumber(db) + data.toString('latin1');
    return this.#append([Buffer.of(OPCODE.field), ...encodeText(INDEX_FIELD), ...encodeText(definition)]);
  }

  /** Leaves out the keys that do not exist. */
  addKeys(names: readonly KeyName[], states: readonly KeyState[]): Promise<void> {
    const parts: Buffer[] = [];
    for (const [i, { data, deadline }] of states.entries()) {
      if (data === null) continue;
      const { db, key } = names[i]!;
      if (db !== this.#db) parts.push(Buffer.of(OPCODE.select), encodeLength(db));
      this.#db = db;
      if (deadline !== NO_DEADLINE) {
        const bytes = Buffer.alloc(9, OPCODE.deadline);
        bytes.writeBigInt64LE(BigInt(deadline), 1);
        parts.push(bytes);
      }
      this.#version = Math.max(this.#version, data.readUInt16LE(data.length - FOOTER_BYTES));
      parts.push(data.subarray(0, 1), ...encodeText(key), data.subarray(1, -FOOTER_BYTES));
    }
    return this.#append(parts);
  }

  #append(parts: readonly Buffer[]): Promise<void> {
    return this.file.writeFile(Buffer.concat(parts));
  }
}
