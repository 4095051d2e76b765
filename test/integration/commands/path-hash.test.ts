/** The PH* commands. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { Random } from '../../simulation/random.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import type { RespClient } from '../../support/resp-client.js';

let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir(['--hash-max-listpack-entries', '8']);
  client = await server.connect();
});
afterAll(() => server.stop());
beforeEach(() => client.send('FLUSHALL'));

const run = (...lines: string[]) => client.pipeline(lines.map((line) => line.split(' ')));
const error = (pattern: RegExp) => ({ message: expect.stringMatching(pattern) });

async function answers(...steps: [line: string, reply: unknown][]): Promise<void> {
  const replies = await run(...steps.map(([line]) => line));
  expect(steps.map(([line], i) => [line, replies[i]])).toMatchObject(steps);
}

test('exact paths', () =>
  answers(
    ['PHSET k a FXX FIELDS 1 f 1', null],
    ['EXISTS k', 0],
    ['PHSET k a FNX FIELDS 2 f 0 f 1', 'OK'],
    ['PHSET k a FNX FIELDS 2 g 2 f 2', null],
    ['PHSET k a FXX FIELDS 2 f 2 g 2', null],
    ['PHMSET k abc FIELDS 2 f 3 g 4 fields FIELDS 1 fields 5', 'OK'],
    ['PHSET k abc FXX FIELDS 1 g x', 'OK'],
    ['PHGET k a f g', ['1', null]],
    ['PHGET none a f', [null]],
    ['PHMGET k abc FIELDS 2 g f ab FIELDS 1 f fields FIELDS 1 fields', ['x', '3', null, '5']],
    ['PHGETALL k abc', ['f', '3', 'g', 'x']],
    ['PHGETALL k ab', []],
    ['PHSCAN k abc 0 MATCH g*', ['0', ['g', 'x']]],
    ['PHSCAN k ab 0', ['0', []]],
    ['PHPATHEXISTS k ab', 0],
    ['PHPATHEXISTS k abc', 1],
    ['TYPE k', 'pathhash'],
    ['OBJECT ENCODING k', 'pathhash'],
    ['SCAN 0 TYPE pathhash', ['0', ['k']]],
    ['PHDEL k a g', 0],
    ['PHDEL k a f f', 1],
    ['PHPATHDEL k a', 0],
    ['PHDEL k abc', 1],
    ['PHPATHCOUNT k', 1],
    ['PHPATHDEL k fields', 1],
    ['EXISTS k', 0],
  ));

test('the options of PHPREFIXES', async () => {
  await run('PHMSET k  FIELDS 1 f 0 a FIELDS 1 f 1 abc FIELDS 1 f 3 abb FIELDS 1 f x');
  await answers(
    ['PHPREFIXES k abcd', ['abc', 'a', '']],
    ['PHPREFIXES k abc EXCLUDESELF LENGTHS', [1, 0]],
    ['PHPREFIXES k  EXCLUDESELF', []],
    ['PHPREFIXES k abc COUNT 1 MAXPATHLEN 2 WITHVALUES', [['a', ['f', '1']]]],
    ['PHPREFIXES k abc FIELDS 2 count f COUNT 1 LENGTHS', [[3, [null, '3']]]],
    ['PHPREFIXES none abc', []],
  );
  const resp3 = await server.connect();
  await resp3.send('HELLO', 3);
  expect(await resp3.send('PHPREFIXES', 'k', 'z', 'WITHVALUES')).toEqual([['', new Map([['f', '0']])]]);
  resp3.close();
});

test('malformed requests and other types are refused', async () => {
  const refused: [RegExp, string][] = [
    [
      /^ERR syntax/,
      'PHSET k p FNX FXX FIELDS 1 f v;PHSET k p FIELDS 2 f v;PHSET k p FIELDS 1 f v x;PHMSET k p FIELDS 1 f v q;' +
        'PHMSET k p FIELDS 9223372036854775807 f v;PHMGET k p FIELDS 1 f q FIELDS;PHPATHDEL k p ALL;' +
        'PHPREFIXES k p WITHVALUES FIELDS 1 f;PHPREFIXES k p FIELDS 2 f;PHPREFIXES k p COUNT;' +
        'PHPREFIXES k p COUNT 1 COUNT 1;PHPATHSCAN k 0 MATCH a;PHSCAN k p 0 NOVALUES;PHPATHCOUNT k p',
    ],
    [/out of range/, 'PHSET k p FIELDS 0 f v;PHPREFIXES k p MAXPATHLEN -1;PHPATHSCAN k 0 COUNT 0'],
    [/invalid cursor/, 'PHPATHSCAN k 1;PHPATHSCAN k 1:6;PHPATHSCAN k 1:6g;PHPATHSCAN k 1:-1;PHSCAN k p x'],
    [/requested prefix/, 'PHPATHSCAN k 1:61 PREFIX b'],
    [
      /^WRONGTYPE/,
      'PHSET s p FIELDS 1 f v;PHMSET s p FIELDS 1 f v;PHGET s p f;PHMGET s p FIELDS 1 f;PHGETALL s p;PHDEL s p;' +
        'PHPATHEXISTS s p;PHPREFIXES s p;PHPATHDEL s p WITHSUBPATHS;PHPATHSCAN s 0;PHSCAN s p 0;PHPATHCOUNT s',
    ],
  ];
  await run('HSET s f v');
  for (const [pattern, lines] of refused)
    await answers(...lines.split(';').map((line): [string, unknown] => [line, error(pattern)]));
  expect(await client.send('DBSIZE')).toBe(1);
});

test('PHSCAN pages through a large path', async () => {
  const items = Array.from({ length: 300 }, (_, i) => [`f${i}`, `${i}`]);
  await client.send('PHSET', 'k', 'p', 'FIELDS', items.length, ...items.flat());
  const seen: string[][] = [];
  let cursor = '0';
  do {
    const page = (await client.send('PHSCAN', 'k', 'p', cursor, 'COUNT', 20)) as [string, string[]];
    seen.push(page[1]);
    cursor = page[0];
  } while (cursor !== '0');
  expect(seen.length).toBeGreaterThan(1);
  expect(new Set(seen.flat())).toEqual(new Set(items.flat()));
});

test.each([0, 1])(
  'prefix searches agree with a model, with command-slice-threshold %i',
  async (threshold) => {
    await run(`CONFIG SET command-slice-threshold ${threshold}`);
    const random = new Random(threshold + 1);
    const pathOf = (most: number) =>
      Array.from({ length: random.below(most + 1) }, () => random.pick([...'\0a\xfe\xff'])).join('');
    const model = new Set<string>();
    for (let round = 0; round < 60; round++) {
      const added = Array.from({ length: 100 }, () => pathOf(7));
      for (const path of added) model.add(path);
      await client.send('PHMSET', 'k', ...added.flatMap((path) => [path, 'FIELDS', 1, 'f', 1]));
      const [query, prefix] = [pathOf(9), pathOf(4)];
      const sorted = [...model].sort();
      const ancestors = sorted.filter((path) => query.startsWith(path)).reverse();
      expect(await client.send('PHPREFIXES', 'k', query)).toEqual(ancestors);
      const below = sorted.filter((path) => path.startsWith(prefix));
      expect(await client.send('PHPATHCOUNT', 'k', 'PREFIX', prefix)).toBe(below.length);

      const count = 1 + random.below(1 + below.length);
      const pages: string[][] = [];
      let cursor = '0';
      do {
        const page = (await client.send('PHPATHSCAN', 'k', cursor, 'PREFIX', prefix, 'COUNT', count)) as [
          string,
          string[],
        ];
        pages.push(page[1]);
        cursor = page[0];
      } while (cursor !== '0');
      expect(pages.flat()).toEqual(below);
      expect(pages.length).toBe(Math.max(1, Math.ceil(below.length / count)));

      if (prefix === '' && round < 50) continue;
      expect(await client.send('PHPATHDEL', 'k', prefix, 'WITHSUBPATHS')).toBe(below.length);
      for (const path of below) model.delete(path);
    }
  },
);
