/** Generates docs/reference/losses.md from the tables that the benchmarks have written. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../../src/base/package-root.js';

/** Cells by the title of their column. */
type Row = Record<string, string>;

interface Table {
  readonly heading: string;
  readonly rows: readonly Row[];
}

/** The results do not mark every loss. An unmarked one is listed if the costs differ by more than this factor. */
const MARGIN = 1.05;
const ROWS_PER_TABLE = 12;
/** Columns of costs in the form "Kvasir / Valkey". */
const PAIRED_COSTS = /^(CPU µs\/req|First reply, ms|CPU time, ms|Resident when idle, MiB)$/;
/** Titles of columns in which more is better, and in which less is. Others are not compared between rows. */
const RATE = /\/s\b/;
const COST = /\bms\b|µs|, s$|^B\/|^lost$/;
const PEER = /^(Valkey|Redis|etcd|hnswlib|faiss)\b/;

const INTRODUCTION = `# Where Kvasir loses

<!-- Generated from the benchmark results by \`npm run docs\`. -->

This page lists the results that are marked as losses. It adds those where Kvasir's CPU time, start-up, groups, vector search, large clusters or test kit are over ${Math.round((MARGIN - 1) * 100)}% behind a peer.
Backups have no peer, so each of their rows is compared with the run of Kvasir that it names.
The [table of features](benchmarks.md#features-on-and-off) is left out, because its runs do not compare the servers.
Each heading links to the command and the hardware. [Benchmarks](benchmarks.md#where-kvasir-loses) gives the causes, and covers resident memory.

K, V and R stand for Kvasir, Valkey and Redis. Figures that are separated by slashes come in that order, and a ratio divides Kvasir by its peer.
Higher is better for rates, such as requests a second (req/s), and lower for the rest. Rounds scatter by 20% or more, so a ratio near 1 may be a tie.
`;

const labelOf = (row: Row): string => Object.values(row)[0]!;
const cellsOf = (line: string): string[] =>
  line
    .split(/(?<!\\)\|/)
    .slice(1, -1)
    .map((cell) => cell.trim());
const exceeds = (a = '', b = ''): boolean => Number.parseFloat(a) > MARGIN * Number.parseFloat(b);

function* tablesOf(page: string): Generator<Table> {
  let heading = '';
  for (const [text, title] of readFileSync(join(packageRoot, page), 'utf8').matchAll(
    /^#+ (.*)|(?:^\|.*\n?)+/gm,
  )) {
    if (title !== undefined) {
      heading = title;
      continue;
    }
    const [columns, , ...lines] = text.trim().split('\n').map(cellsOf);
    yield {
      heading,
      rows: lines.map((cells) => Object.fromEntries(columns!.map((column, n) => [column, cells[n] ?? '']))),
    };
  }
}

/** For tables whose rows hold both Kvasir and its peers. */
function lossesInRow(row: Row): string[] {
  const isLoss = ([column, cell]: [string, string]): boolean => {
    if (cell.includes('▼')) return true;
    const [ours, ...peers] = cell.split(' / ');
    if (PAIRED_COSTS.test(column)) return peers.some((peer) => exceeds(ours, peer));
    return 'Measure' in row && column.endsWith('÷ Valkey') && exceeds(cell, '1');
  };
  return Object.entries(row)
    .filter(isLoss)
    .map(
      ([column, cell]) =>
        `${column === 'ratio' && row.metric ? `${row.metric} K ÷ V` : column}: ${cell.replace('▼ ', '')}`,
    );
}

/** Returns one loss that names every peer that is ahead, or none. Only the first figure of a cell counts. */
function lossAgainst(measure: string, ours: string, peers: [name: string, cell: string][]): string[] {
  const figure = (cell: string) => cell.split(' ')[0];
  const ahead = peers
    .filter(([, theirs]) => (RATE.test(measure) ? exceeds(theirs, ours) : exceeds(ours, theirs)))
    .map(([name, theirs]) => `${figure(theirs)} (${name})`);
  return ahead.length > 0 ? [`${measure}: ${figure(ours)} against ${ahead.join(' and ')}`] : [];
}

/** For tables with a column for each server and no ratio. The title of the first column is the measure. */
function lossesBetweenColumns(row: Row): string[] {
  const columns = Object.keys(row);
  if (row.Kvasir === undefined || columns.some((column) => /÷|^ratio/.test(column))) return [];
  const peers = Object.entries(row).filter(([column]) => PEER.test(column));
  return lossAgainst(labelOf(row).includes('number of') ? 'Count' : columns[0]!, row.Kvasir, peers);
}

/** Splits a label such as "crash: Valkey". Quantized vectors are a scenario of their own. */
function parseLabel(row: Row): { scenario: string; server: string } {
  const parts = labelOf(row).split(': ');
  const server = parts.pop()!;
  if (server.endsWith(' Q8')) parts.push('Q8');
  return { scenario: parts.join(': '), server };
}

/** For tables with a row for each server. */
function lossesBetweenRows(row: Row, { rows }: Table): string[] {
  const ours = parseLabel(row);
  if (!ours.server.startsWith('Kvasir')) return [];
  const peers = rows
    .map((cells) => ({ cells, ...parseLabel(cells) }))
    .filter(({ scenario, server }) => scenario === ours.scenario && PEER.test(server));
  return Object.entries(row).flatMap(([column, cell]) => {
    if (!RATE.test(column) && !COST.test(column)) return [];
    const theirs = peers.map(({ server, cells }): [string, string] => [server, cells[column]!]);
    return lossAgainst(column, cell, theirs);
  });
}

/** For tables that compare a cost or a rate with that of another run of Kvasir. */
function lossesToReference(row: Row): string[] {
  const { measured, reference, ratio } = row;
  const isRate = /^Thousand \w+ a second/.test(labelOf(row));
  const isLoss = isRate ? exceeds(reference, measured) : exceeds(measured, reference);
  return isLoss ? [`${measured} against ${reference}; ratio: ${ratio}`] : [];
}

function resultLosses(row: Row, table: Table): string[] {
  return [
    ...lossesInRow(row),
    ...lossesBetweenColumns(row),
    ...lossesBetweenRows(row, table),
    ...lossesToReference(row),
  ];
}

/** Compares a peer's times with those of the first row, which is Kvasir's plain reset. */
function testKitLosses(peer: Row, { rows: [ours] }: Table): string[] {
  if (!('Server and reset' in peer) || labelOf(peer).startsWith('Kvasir')) return [];
  return Object.keys(peer)
    .filter((column) => exceeds(ours![column], peer[column]))
    .map((column) => `${column}: Kvasir ${ours![column]} against ${peer[column]}`);
}

function sections(page: string, lossesOf: (row: Row, table: Table) => string[], title?: string): string[] {
  return [...tablesOf(page)].flatMap((table) => {
    const lines = table.rows.flatMap((row) => {
      const losses = lossesOf(row, table);
      return losses.length > 0 ? [`| ${labelOf(row)} | ${losses.join('; ')} |\n`] : [];
    });
    if (lines.length === 0) return [];
    const shown = lines.length > 2 * ROWS_PER_TABLE ? lines.slice(0, ROWS_PER_TABLE) : lines;
    const rest = shown === lines ? '' : `\nThe results have ${lines.length - shown.length} more such rows.\n`;
    return [
      `## [${title ?? table.heading}](../../${page})\n\n| Case | Loss |\n|---|---|\n${shown.join('')}${rest}`,
    ];
  });
}

export function lossesPage(): string {
  const results = readdirSync(join(packageRoot, 'bench/results')).filter((name) => name.endsWith('.md'));
  return [
    INTRODUCTION,
    ...[...new Set(['latest.md', ...results.sort()])].flatMap((name) =>
      sections(`bench/results/${name}`, resultLosses),
    ),
    ...sections('docs/guides/testing.md', testKitLosses, 'The test kit'),
  ].join('\n');
}
