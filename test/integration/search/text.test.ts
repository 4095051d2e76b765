/** Words beyond ASCII, their scores, and how results show them. */
import { expect, test } from 'vitest';
import { failsWith, found, must, searchServer, utf8, words } from '../../support/search.js';

const s = searchServer();

test.each([
  ['she said “hello”', 'hello'],
  ['the company’s plan', 'company'],
  ["the company's plan", 'company’s'],
  ['the company’s plan', 'company\\’s'],
  ['fast—and cheap…', '"fast and cheap"'],
  ['10\u00a0euros', 'euros'],
  ['l’hôtel', 'l’hô*'],
  ['東京、大阪', '大阪'],
  ['CAFE\u0301', 'caf\u00e9'],
  ['caf\u00e9', 'cafe\u0301'],
  ['Vi\u00ea\u0323t', 'vie\u0323\u0302t'],
  ['한글'.normalize('NFD'), '한글'],
  ['hy\u00adphen', 'hyphen'],
  ['\ufeffAcme™', 'acme'],
  ['great😀', '😀 great'],
])('%s is found by %s', async (text, query) => {
  await must(s.client, 'FT.CREATE i SCHEMA t TEXT', ['HSET', 'd', 't', utf8(text)], 'HSET other t cafe');
  expect(await found(s.client, utf8(query))).toEqual(['d']);
});

test('BM25STD.NORM gives the best result 1, and DOCSCORE ranks without words', async () => {
  await must(
    s.client,
    'FT.CREATE i SCORE_FIELD w SCHEMA t TEXT',
    'HSET a t fox w 0.25',
    'HSET b t fox w 0.5',
  );
  expect(
    await must(
      s.client,
      'FT.SEARCH i fox NOCONTENT WITHSCORES SCORER BM25STD.NORM',
      'FT.SEARCH i * NOCONTENT WITHSCORES SCORER DOCSCORE LIMIT 0 1',
    ),
  ).toEqual([
    [2, 'b', '1', 'a', '0.5'],
    [2, 'b', '0.5'],
  ]);
});

test.each([
  ['HIGHLIGHT', 'One “<b>Fox</b>”, two three four five six <b>red</b> <b>foxes</b> seven eight.'],
  ['SUMMARIZE LEN 4', 'One “Fox”, two... six red foxes seven... '],
  ['SUMMARIZE FIELDS 1 t FRAGS 1 LEN 2 SEPARATOR | HIGHLIGHT TAGS [ ]', '[red] [foxes]|'],
])('%s, on hashes and JSON', async (options, expected) => {
  const text = utf8('One “Fox”, two three four five six red foxes seven eight.');
  await must(
    s.client,
    'FT.CREATE i SCHEMA body AS t TEXT',
    'FT.CREATE j ON JSON SCHEMA $.t AS t TEXT',
    ['HSET', 'h', 'body', text, 'other', 'fox'],
    ['JSON.SET', 'd', '$', `{"t":"${text}"}`],
  );
  expect(
    await must(s.client, `FT.SEARCH i fox|red ${options}`, `FT.SEARCH j fox|red RETURN 1 t ${options}`),
  ).toEqual([
    [1, 'h', ['body', utf8(expected), 'other', 'fox']],
    [1, 'd', ['t', utf8(expected)]],
  ]);
  expect(await s.client.send(...words(`FT.SEARCH j fox ${options}`))).toMatchObject(failsWith('need RETURN'));
});

test.each(['w0', 'w29', 'w7|w9|w11|w20', 'w1*', '-absent'])(
  'no fragment for %s is longer than LEN',
  async (query) => {
    const text = Array.from({ length: 30 }, (_, i) => `w${i}`).join(' ');
    await must(s.client, 'FT.CREATE i SCHEMA t TEXT', ['HSET', 'd', 't', text]);
    for (const length of [1, 2, 5, 20]) {
      const [reply] = await must(s.client, `FT.SEARCH i ${query} SUMMARIZE LEN ${length} SEPARATOR |`);
      const fragments = (reply as string[][])[2]![1]!.split('|');
      expect(fragments[0]).toMatch(/^w/);
      expect(fragments.filter((one) => words(one).length > length)).toEqual([]);
    }
  },
);
