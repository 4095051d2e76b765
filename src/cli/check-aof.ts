/** The I/O of `kvasir check-aof`. The logic is in src/persistence/check-aof.ts. */
import { readSync } from 'node:fs';
import { KVASIR_VERSION, VALKEY_VERSION } from '../base/version.js';
import { openAddon } from '../native/addon.js';
import { checkAof } from '../persistence/check-aof.js';
import { reportRdb } from '../persistence/check-rdb.js';
import { checkRdbIo } from './check-rdb.js';

export function runCheckAof(program: string, args: readonly string[]): number {
  return checkAof(
    program,
    args,
    {
      out: checkRdbIo.out,
      ask: readAnswer,
      checkRdb: (path) => reportRdb(path, checkRdbIo),
      findDamage: (path, begin) => openAddon().findAofDamage(path, begin),
    },
    `kvasir-check-aof ${KVASIR_VERSION} (Valkey ${VALKEY_VERSION})`,
  );
}

/** Reads the answer to a prompt: one byte of standard input, or '' if there is none. */
function readAnswer(): string {
  const byte = Buffer.alloc(1);
  try {
    return byte.toString('latin1', 0, readSync(0, byte, 0, 1, null));
  } catch {
    return '';
  }
}
