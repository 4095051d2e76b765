/** Kvasir answers as Valkey 9.2 does, with the encodings of 9.1. This is what each version of the reference cannot confirm. */
import { COMMANDS_WITH_CORRECTED_METADATA } from '../valkey-commands.js';

/** Set at the start of a run. */
export const reference = { isValkey92: false };

const SCORE_RANGE = /^z(count|remrangebyscore|(rev)?range(byscore|store)?)$/;

/** Whether Valkey has changed the command's answer since 9.1.2. */
function hasChanged([command = '', ...args]: readonly string[]): boolean {
  const name = command.toLowerCase();
  const has = (pattern: RegExp) => args.some((arg) => pattern.test(arg));
  const after = (word: RegExp) => (has(word) ? args.slice(args.findIndex((arg) => word.test(arg)) + 1) : []);
  if (/^(b?z|geo)/.test(name) && has(/^\(?(\s|[+-]?0x)/i)) return true;
  if (SCORE_RANGE.test(name) && has(/^\(?$/)) return true;
  if (name.startsWith('z') && args.some((arg, i) => /^limit$/i.test(arg) && args[i + 1]?.startsWith('-')))
    return true;
  if (name.startsWith('zinter')) return after(/^weights$/i).some((weight) => /^[+-]?(0|inf)/.test(weight));
  if (name.startsWith('restore')) return (args[1] ?? '').length >= 19;
  if (name === 'hsetex' || name === 'hgetex') return /^fields$/i.test(args[0] ?? '');
  if (name === 'wait' || name === 'waitaof') return !/^\d{1,9}$/.test(args[name === 'wait' ? 0 : 1] ?? '0');
  if (name === 'command')
    return args.some((arg) => COMMANDS_WITH_CORRECTED_METADATA.includes(arg.toLowerCase()));
  return false;
}

/** Whether Kvasir keeps 9.1's answer: a parameter's name as it was asked for, the sign of a score of 0, or its own key flags. */
function keepsOldAnswer([command = '', ...args]: readonly string[]): boolean {
  const name = command.toLowerCase();
  if (name === 'config')
    return /^get$/i.test(args[0] ?? '') && args.slice(1).some((arg) => /[A-Z]/.test(arg));
  if (name === 'command')
    return args.some((arg) => /^(phdel|delex|xdelex|xackdel|increx|phscan|hotkeys)/i.test(arg));
  return (
    name.startsWith('z') &&
    (args.some((arg) => /^-0(\.0)?$/.test(arg)) ||
      (args.some((arg) => /^weights$/i.test(arg)) && args.some((arg) => /^(-|0$)/.test(arg))))
  );
}

export const isIncomparable = (args: readonly string[]): boolean =>
  reference.isValkey92 ? keepsOldAnswer(args) : hasChanged(args);

/** Valkey 9.2 ends every payload in version 81 and its checksum. */
export const isSameDump = (ours: string, theirs: string): boolean =>
  reference.isValkey92 ? ours.slice(0, -10) === theirs.slice(0, -10) : ours === theirs;

/** Valkey 9.2 has renamed the skiplist, and keeps hashes with field TTLs in a listpack. */
export const isSameEncoding = (ours: string, theirs: string): boolean =>
  reference.isValkey92 && ['skiplist btree', 'hashtable listpack'].includes(`${ours} ${theirs}`);

const bulkText = (frame: Buffer): string => /^\$\d\r\n(\w+)\r\n$/.exec(`${frame}`)?.[1] ?? '';

/** Valkey 9.1.2's PFDEBUG DECODE reads past the end of a truncated run, and reports this. Later versions refuse it. */
export const OVERREAD_RUN = 'Z:16129';

/** Our reply, and that of a version that words it differently. */
const REWORDED: [RegExp, RegExp][] = [
  [
    /^.[12]\r\n\$22\r\nnotify-keyspace-events\r\n\$\d\r\nAn/,
    /^.[12]\r\n\$22\r\nnotify-keyspace-events\r\n\$\d\r\nA[^n]/,
  ],
  [/^-ERR unknown subcommand .* DEBUG HELP/, /^-ERR Debug option only available for cluster mode/],
  [/Invalid event class character/, /Invalid event class character/],
  [/^-INVALIDOBJ/, new RegExp(`^\\$7\r\n${OVERREAD_RUN}\r\n$`)],
  // Redis's DELEX, XDELEX and XACKDEL.
  [/^-WRONGTYPE/, /^-ERR Key should be of string type/],
  [/^-ERR syntax error/, /^-ERR The `numids` parameter/],
];

export const isReworded = (ours: Buffer, theirs: Buffer): boolean =>
  REWORDED.some(([mine, other]) => mine.test(`${ours}`) && other.test(`${theirs}`));

/** A payload's version and checksum, and the end of the reply. */
const FOOTER_BYTES = 12;
const isSamePayload = (ours: Buffer, theirs: Buffer): boolean =>
  ours.at(-FOOTER_BYTES) === 80 &&
  theirs.at(-FOOTER_BYTES) === 81 &&
  ours.subarray(0, -FOOTER_BYTES).equals(theirs.subarray(0, -FOOTER_BYTES));

export const differsOnlyInEncoding = (ours: Buffer, theirs: Buffer): boolean =>
  reference.isValkey92 && (isSameEncoding(bulkText(ours), bulkText(theirs)) || isSamePayload(ours, theirs));
