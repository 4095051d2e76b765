/**
 * Compiles a bundle with the bytecode that an earlier run kept.
 *
 * A cache file lies beside its bundle and only the bundle's owner writes it, so it is as trustworthy as the bundle. Its name holds
 * V8's tag of version, flags and CPU features. V8 checks neither the source nor the bytes, so the file starts with a CRC-32 of
 * both. A stale, damaged or half-written file is therefore ignored and written again, and concurrent starts need no lock.
 */
import { isAscii } from 'node:buffer';
import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  openSync,
  readFileSync,
  readSync,
  statSync,
  writevSync,
} from 'node:fs';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

const CRC_BYTES = 4;

export interface CachedScript {
  readonly script: Script;
  /** Saves the bytecode of the functions that have run so far, unless the cache was used. Never throws. */
  saveCache(): void;
}

/** @param use Separates the caches of runs that need different functions of the script. */
export function compileCached(file: string, use: string): CachedScript {
  if ('bun' in process.versions || 'deno' in process.versions)
    return { script: new Script(readFileSync(file, 'utf8'), { filename: file }), saveCache: () => {} };

  // Node keeps a long latin1 string outside the heap, without decoding it.
  const { source, sourceCrc } = withBytesOf(file, (bytes) => ({
    source: bytes.toString(isAscii(bytes) ? 'latin1' : 'utf8'),
    sourceCrc: crc32(bytes),
  }));
  const tag = cachedDataVersionTag();
  const cacheFile = `${file}.${use}-${process.version}-${tag.toString(16)}.cache`;
  const script =
    compileFromCache(file, source, sourceCrc, cacheFile) ?? new Script(source, { filename: file });
  if (script.cachedDataRejected === false) return { script, saveCache: () => {} };

  const saveCache = (): void => {
    try {
      // Loading a JavaScript library changes a flag, and the next start would reject what is saved after that.
      if (statSync(file).uid !== process.geteuid?.() || cachedDataVersionTag() !== tag) return;
      writeCache(cacheFile, script, sourceCrc);
    } catch {
      // The installation is read-only or the disk is full. The next start compiles again.
    }
  };
  return { script, saveCache };
}

/** Frees the bytes when `use` returns. An ordinary Buffer would stay until a full collection, which an idle server never runs. */
function withBytesOf<T>(path: string, use: (bytes: Buffer) => T): T {
  const fd = openSync(path, 'r');
  try {
    const { size } = fstatSync(fd);
    const memory = new ArrayBuffer(size, { maxByteLength: size });
    const bytes = Buffer.from(memory, 0, size);
    let length = 0;
    for (let count = -1; count !== 0 && length < size; length += count)
      count = readSync(fd, bytes, length, size - length, length);
    const result = use(bytes.subarray(0, length));
    memory.resize(0);
    return result;
  } finally {
    closeSync(fd);
  }
}

function compileFromCache(
  filename: string,
  source: string,
  sourceCrc: number,
  cacheFile: string,
): Script | null {
  try {
    return withBytesOf(cacheFile, (bytes) => {
      const cachedData = bytes.subarray(CRC_BYTES);
      const isIntact = cachedData.length > 0 && bytes.readUInt32LE() === crc32(cachedData, sourceCrc);
      return isIntact ? new Script(source, { filename, cachedData }) : null;
    });
  } catch {
    return null;
  }
}

function writeCache(path: string, script: Script, sourceCrc: number): void {
  // Opened first, so that a read-only installation does not pay for the serialization at every start.
  const fd = openSync(path, constants.O_WRONLY | constants.O_CREAT, 0o644);
  try {
    const code = script.createCachedData();
    const header = Buffer.alloc(CRC_BYTES);
    header.writeUInt32LE(crc32(code, sourceCrc));
    ftruncateSync(fd, writevSync(fd, [header, code]));
  } finally {
    closeSync(fd);
  }
}
