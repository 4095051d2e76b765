/**
 * Compares what the two servers append to their AOFs for the same commands, which shows the commands that
 * they propagate. Both run with appendonly yes and appendfsync no, so a write is in the file before its
 * reply. SELECTs are resolved into the database of each command, because their positions may differ.
 */
import { closeSync, openSync, readdirSync, readSync } from 'node:fs';
import { join } from 'node:path';
import type { Mismatch } from './pair.js';
import { quote } from './resp.js';

export const INCREMENT_OPTIONS = [
  ...['--appendonly', 'yes', '--appendfsync', 'no', '--auto-aof-rewrite-percentage', '0'],
];

/** Times that both servers took from their clocks for the same command; see explained.ts. */
const CLOCK_TOLERANCE_MS = 3000;

interface Written {
  readonly db: number;
  readonly args: readonly string[];
}

/** Reads the commands that a server appends to its incremental AOF file. */
export class Increment {
  private readonly fd: number;
  private offset = 0;
  private rest = '';
  private db = -1;

  constructor(folder: string) {
    const directory = join(folder, 'appendonlydir');
    const name = readdirSync(directory).find((file) => file.endsWith('.incr.aof'));
    if (name === undefined) throw new Error(`no increment in ${directory}`);
    this.fd = openSync(join(directory, name), 'r');
  }

  close(): void {
    closeSync(this.fd);
  }

  /** The commands written since the last call. */
  next(): Written[] {
    const chunk = Buffer.allocUnsafe(1 << 20);
    const pieces = [this.rest];
    for (;;) {
      const n = readSync(this.fd, chunk, 0, chunk.length, this.offset);
      if (n === 0) break;
      pieces.push(chunk.toString('latin1', 0, n));
      this.offset += n;
    }
    this.rest = pieces.join('');
    const written: Written[] = [];
    let at = 0;
    for (;;) {
      const parsed = parse(this.rest, at);
      if (parsed === null) break;
      at = parsed.end;
      const { args } = parsed;
      if (args[0]!.toUpperCase() === 'SELECT') this.db = Number(args[1]);
      else written.push({ db: this.db, args });
    }
    this.rest = this.rest.slice(at);
    return written;
  }
}

/** Parses one command at `at`. Returns null if it is incomplete. */
function parse(bytes: string, at: number): { args: string[]; end: number } | null {
  const line = (from: number, prefix: string): { value: number; end: number } | null => {
    const end = bytes.indexOf('\r\n', from);
    if (end < 0) return null;
    if (bytes[from] !== prefix) throw new Error(`the increment has ${quote(bytes.slice(from, from + 20))}`);
    return { value: Number(bytes.slice(from + 1, end)), end: end + 2 };
  };
  const head = line(at, '*');
  if (head === null) return null;
  const args: string[] = [];
  let end = head.end;
  for (let i = 0; i < head.value; i++) {
    const size = line(end, '$');
    if (size === null || bytes.length < size.end + size.value + 2) return null;
    args.push(bytes.slice(size.end, size.end + size.value));
    end = size.end + size.value + 2;
  }
  return { args, end };
}

/** A timestamp, alone or as the first part of a stream id. */
const TIME = /^(\d{13,19})(-\d+)?$/;

function sameArgument(a: string, b: string): boolean {
  if (a === b) return true;
  const [x, y] = [TIME.exec(a), TIME.exec(b)];
  if (x === null || y === null || x[2] !== y[2]) return false;
  return Math.abs(Number(x[1]) - Number(y[1])) <= CLOCK_TOLERANCE_MS;
}

/**
 * For these commands only this many leading arguments are compared. The rest result from a random choice, are
 * unordered, or are a server's own dump.
 */
const RANDOM: Readonly<Record<string, number>> = { SREM: 2, HDEL: 2, RESTORE: 3 };

function same(a: Written, b: Written): boolean {
  const name = a.args[0]!.toUpperCase();
  if (name !== b.args[0]!.toUpperCase() || a.args.length !== b.args.length) return false;
  // The database of MULTI and EXEC does not matter.
  if (a.db !== b.db && name !== 'MULTI' && name !== 'EXEC') return false;
  const end = RANDOM[name] ?? a.args.length;
  for (let i = 1; i < end; i++) if (!sameArgument(a.args[i]!, b.args[i]!)) return false;
  return true;
}

const SHOWN = 80;
const show = (written: Written | undefined): string =>
  written === undefined
    ? 'nothing'
    : `[${written.db}] ${written.args.map((arg) => JSON.stringify(arg.slice(0, SHOWN))).join(' ')}`;

/** The key to which grammar/dumps.ts restores damaged values. One server may refuse what the other accepts. */
const DAMAGED = 'damaged';

/** Whether the command may be active expiry's deletion of a key. */
const isUnlink = ({ args }: Written): boolean => args[0] === 'UNLINK' && args.length === 2;

/**
 * Removes the allowed differences: commands on the damaged key, and the order in which active expiry finds keys, which depends on
 * the hash seed.
 */
function comparable(written: readonly Written[]): Written[] {
  const all = written.filter(({ args }) => args[1] !== DAMAGED);
  for (let from = 0; from < all.length; from++) {
    let to = from;
    while (to < all.length && isUnlink(all[to]!) && all[to]!.db === all[from]!.db) to++;
    if (to - from < 2) continue;
    const run = all.slice(from, to).sort((a, b) => (a.args[1]! < b.args[1]! ? -1 : 1));
    all.splice(from, run.length, ...run);
    from = to - 1;
  }
  return all;
}

/** The first command that differs, with the one before it. */
export function compareIncrements(ours: readonly Written[], theirs: readonly Written[]): Mismatch | null {
  const [subject, reference] = [comparable(ours), comparable(theirs)];
  for (let i = 0; i < Math.max(subject.length, reference.length); i++) {
    const [a, b] = [subject[i], reference[i]];
    if (a !== undefined && b !== undefined && same(a, b)) continue;
    const before = i > 0 ? `${show(subject[i - 1])} | ` : '';
    return {
      index: -1,
      subject: `increment: ${before}${show(a)}`,
      reference: `increment: ${before}${show(b)}`,
    };
  }
  return null;
}
