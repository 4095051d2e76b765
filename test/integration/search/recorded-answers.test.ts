/**
 * Generated schemas, queries and aggregations get the answers that RediSearch 8.0.2 gave on hashes. Each line of the fixture has a
 * command and, for a query, that answer. It leaves out the queries that meet a difference listed in docs/reference/search.md.
 */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { RespArgument, RespValue } from '../../support/resp-client.js';
import { must, pairs, searchServer } from '../../support/search.js';

const s = searchServer();
const RECORDS = readFileSync(new URL('../../fixtures/redisearch-answers.jsonl', import.meta.url), 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line) as [RespArgument[], RespValue?]);

/** Redis computes scores partly in single precision. The factor keeps short decimals away from a rounding boundary. */
function textOf(value: RespValue): string {
  if (Array.isArray(value)) return `[${value.map(textOf).sort()}]`;
  return /^-?[\d.]+$/.test(`${value}`) ? (Number(value) * 1.0000031).toPrecision(5) : `${value}`;
}

const rowOf = (flat: RespValue): string =>
  `${Object.entries(pairs(flat))
    .map(([name, value]) => `${name}=${textOf(value)}`)
    .sort()}`;

/** Drops what is not defined: the order of fields and of unsorted rows, and the total of an aggregation. */
function comparable(command: RespArgument[], reply: RespValue): unknown {
  const [total, ...items] = reply as RespValue[];
  const isSearch = command[0] === 'FT.SEARCH';
  const texts = items.map((item) => (Array.isArray(item) ? rowOf(item) : textOf(item)));
  const rows = isSearch ? texts.join(' ').split(/ (?=d:)/) : texts;
  const isSorted = command.lastIndexOf('SORTBY') > command.lastIndexOf('GROUPBY');
  return { total: isSearch ? total : null, rows: isSorted ? rows : rows.sort() };
}

test.each([10_000, 1])('with command-slice-threshold %i', async (threshold) => {
  await must(s.client, `CONFIG SET command-slice-threshold ${threshold}`);
  const replies = await must(s.client, ...RECORDS.map(([command]) => command));
  for (const [i, [command, answer]] of RECORDS.entries()) {
    if (answer !== undefined)
      expect(comparable(command, replies[i]!), command.join(' ')).toEqual(comparable(command, answer));
  }
});
