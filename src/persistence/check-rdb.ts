/**
 * `kvasir check-rdb`: validates an RDB file, and with --stats summarizes its contents. The output matches valkey-check-rdb line
 * by line, because scripts parse it. The core (native/core/persist/rdb/rdb_check.h) produces the lines of the check itself.
 */
import { writeFileSync } from 'node:fs';
import { fromUtf8, toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { RdbFindings, RdbProfile } from '../native/files.js';

export interface CheckRdbIo {
  /** Bytes as latin1. */
  out(text: string): void;
  err(text: string): void;
  /** The addon's checkRdb(). */
  checkRdb(path: string, profiled: boolean): RdbFindings | undefined;
}

type Format = 'table' | 'info' | 'csv';

interface CheckRdbOptions {
  readonly stats: boolean;
  readonly format: Format;
  /** The file for the statistics; null: standard output. */
  readonly output: string | null;
}

const NO_OPTIONS: CheckRdbOptions = { stats: false, format: 'table', output: null };

const TYPES = ['string', 'list', 'set', 'zset', 'hash', 'module', 'stream', 'pathhash'] as const;

/** Formats a ratio as C's printf does for a float: ties round to even. */
function ratio(of: number, by: number): string {
  if (by === 0) return '0.00';
  // The multiplication by 100 is exact in a double, because a float has only 24 significant bits.
  const hundredths = Math.fround(Math.fround(of) / Math.fround(by)) * 100;
  const below = Math.floor(hundredths);
  const rounded = hundredths - below === 0.5 ? below + (below % 2) : Math.round(hundredths);
  return (rounded / 100).toFixed(2);
}

const whole = (value: number) => Math.fround(value).toFixed(2);

const FIELDS: readonly (readonly [name: string, value: (p: RdbProfile) => string])[] = [
  ['keys.total', (p) => `${p.keys}`],
  ['expire_keys.total', (p) => `${p.expires}`],
  ['already_expired.total', (p) => `${p.expired}`],
  ['keys.size', (p) => `${p.keyBytes}`],
  ['keys.value_size', (p) => `${p.elementBytes}`],
  ['elements.total', (p) => `${p.elements}`],
  ['elements.size', (p) => `${p.elementBytes}`],
  ['elements.num.max', (p) => `${p.mostElements}`],
  ['elements.num.avg', (p) => ratio(p.elements, p.keys)],
  ['elements.num.p99', (p) => whole(p.elementsP99)],
  ['elements.num.p90', (p) => whole(p.elementsP90)],
  ['elements.num.p50', (p) => whole(p.elementsP50)],
  ['elements.size.max', (p) => `${p.longestElement}`],
  ['elements.size.avg', (p) => ratio(p.elementBytes, p.elements)],
  ['elements.size.p99', (p) => whole(p.sizeP99)],
  ['elements.size.p90', (p) => whole(p.sizeP90)],
  ['elements.size.p50', (p) => whole(p.sizeP50)],
];

function statistics({ profiles }: RdbFindings, format: Format): string {
  const lines: string[] = [];
  // Without path hashes, the columns are those of Valkey 9.1.
  const names = profiles.some((types) => types.at(-1)!.keys > 0) ? TYPES : TYPES.slice(0, -1);
  for (const [db, all] of profiles.entries()) {
    const types = all.slice(0, names.length);
    if (format === 'info') {
      for (const [name, value] of FIELDS) {
        for (const [i, type] of names.entries()) {
          lines.push(`[info] db.${db}.type.${type}.${name}:${value(types[i]!)}`);
        }
      }
      continue;
    }
    const row = (name: string, values: readonly string[]) =>
      format === 'csv'
        ? [`db.${db}.${name}`, ...values].join(',')
        : [`db.${db}.${name}`.padEnd(30), ...values.map((value) => value.padEnd(5))].join('\t');
    lines.push(row('type.name', names));
    for (const [name, value] of FIELDS) lines.push(row(name, types.map(value)));
  }
  return lines.map((line) => `${line}\n`).join('');
}

/** The statistics cannot be written: the program ends. */
class Stop extends Error {}

function showFindings(found: RdbFindings, options: CheckRdbOptions, io: CheckRdbIo): void {
  io.out(`[info] ${found.keys} keys read\n`);
  io.out(`[info] ${found.expires} expires\n`);
  io.out(`[info] ${found.expired} already expired\n`);
  io.out(`[info] ${found.functions} functions\n`);
  if (found.scripts > 0) io.out(`[info] ${found.scripts} lua scripts read\n`);
  if (!options.stats) return;
  const text = statistics(found, options.format);
  if (options.output === null) {
    io.out(text);
    return;
  }
  try {
    writeFileSync(toPath(options.output), text, { mode: 0o644 });
  } catch (error) {
    io.err(`Cannot open output file: '${options.output}': ${strerror(error)}\n`);
    throw new Stop();
  }
}

/** `broken`: a value is internally inconsistent, and the report ends without the closing lines. */
export type RdbVerdict = RdbFindings['verdict'] | 'unopened';

/** Checks a file and prints the findings. `end`: the offset at which reading stopped. */
export function reportRdb(
  path: string,
  io: CheckRdbIo,
  options: CheckRdbOptions = NO_OPTIONS,
): { verdict: RdbVerdict; end: number } {
  const { out } = io;
  out(`[offset 0] Checking RDB file ${path}\n`);
  const found = io.checkRdb(path, options.stats);
  if (found === undefined) {
    out('[offset 0] Check RDB returned error code 1 (0 means success)\n');
    return { verdict: 'unopened', end: 0 };
  }
  const { verdict, offset } = found;
  out(found.text);
  if (verdict !== 'sound') showFindings(found, options, io);
  if (verdict === 'broken') return { verdict, end: offset };
  out(`[offset ${offset}] Check RDB returned error code ${verdict === 'sound' ? 0 : 1} (0 means success)\n`);
  if (verdict === 'sound') {
    const successLine = found.unknownVersion
      ? "\\o/ RDB looks OK, but loading requires config 'rdb-version-check relaxed'"
      : '\\o/ RDB looks OK! \\o/';
    out(`[offset ${offset}] ${successLine}\n`);
    showFindings(found, options, io);
  }
  return { verdict, end: offset };
}

/** Parses the arguments after the file name; null if they are invalid. */
function parseOptions(args: readonly string[]): CheckRdbOptions | null {
  let options = NO_OPTIONS;
  for (let i = 0; i < args.length; i++) {
    const value = args[i + 1];
    if (args[i] === '--stats') {
      options = { ...options, stats: true };
    } else if (args[i] === '--output' && value !== undefined) {
      options = { ...options, output: fromUtf8(value) };
      i++;
    } else if (args[i] === '--format' && (value === 'table' || value === 'info' || value === 'csv')) {
      options = { ...options, format: value };
      i++;
    } else {
      return null;
    }
  }
  return options;
}

/** Runs the program. @returns its exit code. */
export function checkRdb(program: string, args: readonly string[], io: CheckRdbIo, version: string): number {
  const [path, ...rest] = args;
  if (path === '-v' || path === '--version') {
    io.out(`${version}\n`);
    return 0;
  }
  const usage = `Usage: ${program} <rdb-file-name> [--format table|info|csv] [--stats] [--output <file>]\n`;
  if (args.length === 1 && (path === '-h' || path === '--help')) {
    io.out(usage);
    return 0;
  }
  const options = parseOptions(rest);
  if (path === undefined || options === null) {
    io.err(usage);
    return 1;
  }
  try {
    return reportRdb(fromUtf8(path), io, options).verdict === 'sound' ? 0 : 1;
  } catch (error) {
    if (error instanceof Stop) return 1;
    throw error;
  }
}
