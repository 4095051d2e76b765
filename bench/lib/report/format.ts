/** Formats figures and tables, and writes result pages. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import type { ServerProgram } from '../servers/server.js';
import type { Sample } from './results.js';

/** Three significant figures, without an exponent. */
export function significant(value: number | null): string {
  if (value === null) return '–';
  const magnitude = Math.abs(value);
  if (magnitude >= 100) return value.toFixed(0);
  return value.toFixed(magnitude >= 10 ? 1 : magnitude >= 1 ? 2 : 3);
}

/** One field of several samples, as "1.00 / 2.00"; empty if it was not measured. */
export function joinFigures(samples: readonly Sample[], field: keyof Sample, scale = 1): string {
  if (samples.some((sample) => sample[field] === null)) return '';
  return samples.map((sample) => significant(sample[field]! * scale)).join(' / ');
}

/** Cells by column heading. */
type Row = Readonly<Record<string, string>>;

/** The header and the rows, without empty columns. */
function grid(rows: readonly Row[]): [string[], ...string[][]] {
  const header = Object.keys(rows[0]!).filter((column) => rows.some((row) => row[column]));
  return [header, ...rows.map((row) => header.map((column) => row[column]!))];
}

/** Columns padded to their widest cell; the first to the left, the others to the right. */
export function alignedTable(rows: readonly Row[]): string {
  const lines = grid(rows);
  const widths = lines[0].map((_, i) => Math.max(...lines.map((cells) => cells[i]!.length)));
  const pad = (cell: string, i: number): string =>
    i === 0 ? cell.padEnd(widths[i]!) : cell.padStart(widths[i]!);
  return lines.map((cells) => cells.map(pad).join('  ').trimEnd()).join('\n');
}

export function markdownTable(rows: readonly Row[]): string {
  const [header, ...body] = grid(rows);
  return [header, header.map((_, i) => (i === 0 ? ':--' : '--:')), ...body]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');
}

/** Shows a row on one line, before its table is complete. */
export function printRow(row: Row): void {
  const [first, ...cells] = Object.entries(row).filter(([, cell]) => cell !== '');
  process.stderr.write(`${[first![1], ...cells.map((entry) => entry.join(': '))].join(' | ')}\n`);
}

export const serverName = (id: string): string => id[0]!.toUpperCase() + id.slice(1);

/** Kvasir's commit and the peers' versions. */
export function versions(programs: readonly ServerProgram[]): string {
  return programs
    .map(
      ({ id, version }) =>
        `${serverName(id)} ${(id === 'kvasir' ? /sha=(\w+)/ : /v=(\S+)/).exec(version)?.[1] ?? version}`,
    )
    .join(', ');
}

/** The opening sentence of a benchmark mode's results page. */
export function provenance(options: string): string {
  const date = new Date().toISOString().slice(0, 10);
  return `\`npm run bench -- ${options}\`, ${date}, ${cpus()[0]?.model.trim()}, ${cpus().length} cores, Node ${process.versions.node}`;
}

/**
 * Prints a page that ends with a table, and writes it to a file. `head` holds the page's lines before the
 * first row.
 */
export function publishTable(
  folder: string,
  file: string,
  head: readonly string[],
  rows: readonly (readonly string[])[],
): void {
  publish(folder, file, [[...head, ...rows.map((cells) => `| ${cells.join(' | ')} |`)].join('\n')]);
}

/** A paragraph for the pages that `npm run bench:published` leaves out. */
export const MAY_BE_OLDER =
  'This long run is not repeated for each release, so it may describe an older one.';

/** Replaces the part of a manual's page that the markers with this name enclose. */
export function replaceMarked(page: string, name: string, text: string): string {
  const markers = [`<!-- ${name}: written by npm run bench -->`, `<!-- end of ${name} -->`];
  const [begin, end] = markers.map((marker) => page.indexOf(marker)) as [number, number];
  if (begin < 0 || end < begin) throw new Error(`the page lacks the markers ${markers.join(' and ')}`);
  return `${page.slice(0, begin)}${markers[0]}\n\n${text}\n\n${page.slice(end)}`;
}

/** Prints a page and writes it to a file. */
export function publish(folder: string, file: string, paragraphs: readonly string[]): void {
  const text = `${paragraphs.join('\n\n')}\n`;
  process.stdout.write(`\n${text}`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, file), text);
}
