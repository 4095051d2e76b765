/** The I/O of `kvasir check-rdb`. The logic is in src/persistence/check-rdb.ts. */
import { fromUtf8 } from '../base/bytes.js';
import { KVASIR_VERSION, VALKEY_VERSION } from '../base/version.js';
import { openAddon } from '../native/addon.js';
import { type CheckRdbIo, checkRdb } from '../persistence/check-rdb.js';
import { journalWarning } from '../persistence/journal/chain.js';

export const checkRdbIo: CheckRdbIo = {
  out: (text) => process.stdout.write(text, 'latin1'),
  err: (text) => process.stderr.write(text, 'latin1'),
  checkRdb: (path, profiled) => openAddon().checkRdb(path, profiled),
};

export function runCheckRdb(program: string, args: readonly string[]): number {
  const warning = args[0] === undefined ? null : journalWarning(fromUtf8(args[0]));
  if (warning !== null) process.stderr.write(`WARNING: ${warning}\n`);
  return checkRdb(program, args, checkRdbIo, `kvasir-check-rdb ${KVASIR_VERSION} (Valkey ${VALKEY_VERSION})`);
}
