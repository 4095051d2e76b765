/**
 * Compiles a bundle with the bytecode that an earlier run kept.
 *
 * A cache file lies beside its bundle and only the bundle's owner writes it, so it is as trustworthy as the bundle. Its name holds
 * V8's tag of version, flags and CPU features. V8 checks neither the source nor the bytes, so the file starts with a CRC-32 of
 * both. A stale, damaged or half-written file is therefore ignored and written again, and concurrent starts need no lock.
 */
import { isAscii } from 'node:buffer';
import { closeSync, constants, ftruncateSync, openSync, readFileSync, statSync, writevSync } from 'node:fs';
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
  const source = readFileSync(file);
  // Node keeps a long latin1 string outside the heap, without decoding it.
  const text = source.toString(isAscii(source) ? 'latin1' : 'utf8');
  const compile = (cachedData?: Buffer): Script =>
    new Script(text, { filename: file, ...(cachedData && { cachedData }) });
  // Node 21 and the first releases of 22 have no crc32.
  if (crc32 === undefined || 'bun' in process.versions || 'deno' in process.versions)
    return { script: compile(), saveCache: () => {} };

  const tag = cachedDataVersionTag();
  const cacheFile = `${file}.${use}-${process.version}-${tag.toString(16)}.cache`;
  const checksum = (code: Buffer): number => crc32(code, crc32(source));
  const cached = readCache(cacheFile, checksum);
  const script = compile(cached);
  if (cached !== undefined && !script.cachedDataRejected) return { script, saveCache: () => {} };

  const saveCache = (): void => {
    try {
      // Loading a JavaScript library changes a flag, and the next start would reject what is saved after that.
      if (statSync(file).uid !== process.geteuid?.() || cachedDataVersionTag() !== tag) return;
      writeCache(cacheFile, script, checksum);
    } catch {
      // The installation is read-only or the disk is full. The next start compiles again.
    }
  };
  return { script, saveCache };
}

function readCache(path: string, checksum: (code: Buffer) => number): Buffer | undefined {
  try {
    const bytes = readFileSync(path);
    const code = bytes.subarray(CRC_BYTES);
    return code.length > 0 && bytes.readUInt32LE() === checksum(code) ? code : undefined;
  } catch {
    return undefined;
  }
}

function writeCache(path: string, script: Script, checksum: (code: Buffer) => number): void {
  // Opened first, so that a read-only installation does not pay for the serialization at every start.
  const fd = openSync(path, constants.O_WRONLY | constants.O_CREAT, 0o644);
  try {
    const code = script.createCachedData();
    const header = Buffer.alloc(CRC_BYTES);
    header.writeUInt32LE(checksum(code));
    ftruncateSync(fd, writevSync(fd, [header, code]));
  } finally {
    closeSync(fd);
  }
}
