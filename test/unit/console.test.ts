import { expect, test } from 'vitest';
import { encodeUtf8, parsePattern, printable, startOf } from '../../src/console/bytes.js';
import { parseRanges } from '../../src/console/cluster/slots.js';
import { compactJson, indentJson } from '../../src/console/json.js';
import { fromDraft, openDraft, toDraft } from '../../src/console/keys/draft.js';
import { shortenNames } from '../../src/console/long-names.js';
import { groupByPrefix, weigh } from '../../src/console/memory/estimate.js';
import { addSample } from '../../src/console/overview/history.js';
import { formatSelection, parseSelection } from '../../src/console/selection.js';

test('the start of a string ends with a whole character', () => {
  const bytes = encodeUtf8('aé€😀');
  const starts = Array.from({ length: 12 }, (_, limit) => printable(startOf(bytes, limit)));
  expect(starts.join(' ')).toBe(' a a aé aé aé aé€ aé€ aé€ aé€ aé€😀 aé€😀');
  expect(startOf('\x80\x80\x80', 2)).toBe('\x80\x80');
});

test('invisible and invalid bytes are escaped, and can be typed into a pattern', () => {
  expect(printable(encodeUtf8('é€😀 \u202e\n\\'))).toBe('é€😀 \\xe2\\x80\\xae\\n\\\\');
  expect(printable('\xff\0\xed\xa0\x80\xc3')).toBe('\\xff\\x00\\xed\\xa0\\x80\\xc3');
  expect(parsePattern('é\\xff\\n\\\\x41\\**')).toBe('\xc3\xa9\\\xff\\\n\\\\x41\\**');
});

test('any key survives a URL', () => {
  const allBytes = String.fromCharCode(...Array(256).keys());
  for (const key of [null, '', '%41&db=7', allBytes])
    expect(parseSelection(new URL(formatSelection('keys', { db: 3, key }), 'http://localhost').hash)).toEqual(
      {
        db: 3,
        key,
      },
    );
});

test.each([
  ['#keys', null],
  ['#keys?key=caf%C3%A9+100%', encodeUtf8('café+100%')],
  ['#keys?db=-1&key=a', null],
])('the typed URL %s', (fragment, key) => {
  expect(parseSelection(fragment)).toEqual({ db: 0, key });
});

test('shortened names differ, and keep their characters whole', () => {
  const filler = 'é€😀'.repeat(40);
  const names = [...'abc'].flatMap((first) =>
    ['', 'x', 'é', 'è'].map((second) => encodeUtf8([filler, first, filler, second, filler].join(''))),
  );
  const texts = [...shortenNames(names).values()].map((pieces) => printable(pieces.join('|')));
  expect(new Set(texts).size).toBe(names.length);
  for (const text of texts) expect(text).toMatch(/^[^\\]{1,100}$/u);
});

test('slot ranges', () => {
  expect(parseRanges(' 0 - 9, 20 16383').join(' ')).toBe('0,9 20,20 16383,16383');
  for (const text of ['9-0', '16384', 'x', '-1', '1.5']) expect(() => parseRanges(text)).toThrow(text);
});

test('rates and percentiles are those of the interval, and a restart leaves a gap', () => {
  const sample = (second, calls, latency, run = 'a') => ({
    latency,
    info: [
      `run_id:${run}`,
      `server_time_usec:${second * 1e6}`,
      `total_commands_processed:${2 * calls}`,
      `keyspace_hits:${0.75 * calls}`,
      `keyspace_misses:${0.25 * calls}`,
      `cmdstat_get:calls=${calls},usec=${3 * calls}`,
      `cmdstat_info:calls=${calls},usec=1`,
    ].join('\r\n'),
  });
  const first = addSample(undefined, sample(100, 1000, { 1024: 1000 }));
  const second = addSample(first, sample(102, 1200, { 2: 190, 16: 10, 1024: 1000 }));
  expect(second.points.at(-1)).toMatchObject({ requests: 100, hitRate: 75, p50: 2, p99: 16 });
  expect(second.commands).toEqual([{ name: 'get', perSecond: 100, meanUsec: 3 }]);
  for (const next of [sample(103, 5000, {}, 'b'), sample(103, 4, {}), sample(200, 5000, {})])
    expect(addSample(second, next).points.at(-1)).not.toHaveProperty('requests');
});

test('JSON is formatted without changing a number, an escape or the order of members', () => {
  const text = '{"b":12345678901234567890,"1":[1.50,-0,1E400,{},[]],"b":"\\u00e9 \\" ,:[\\\\"}';
  expect(indentJson(text)).toBe(
    '{\n  "b": 12345678901234567890,\n  "1": [\n    1.50,\n    -0,\n    1E400,\n    {},\n    []\n  ],\n  "b": "\\u00e9 \\" ,:[\\\\"\n}',
  );
  expect(compactJson(indentJson(text))).toBe(text);
  expect(indentJson('['.repeat(2000) + ']'.repeat(2000)).length).toBeLessThan(70 * 4000);
});

test.each([
  ['text', encodeUtf8('é\n\t\\x41 😀')],
  ['text', ''],
  ['text', '{"spaced": 1}'],
  ['json', encodeUtf8('{"id":9007199254740993,"é":"a  b\u2028"}')],
  ['escaped', 'a\r\nb'],
  ['escaped', encodeUtf8('\ufeff{}')],
  ['escaped', '{"a":"\xff"}'],
  ['escaped', `${String.fromCharCode(...Array(256).keys())}\\x41\\`],
])('an unchanged draft in %s notation has the stored bytes: %#', (notation, bytes) => {
  const draft = openDraft(bytes, false);
  expect(draft.notation).toBe(notation);
  expect(draft.text).not.toMatch(/[\r\0]/);
  expect(fromDraft(draft)).toBe(bytes);
});

test('a draft is refused instead of being guessed at', () => {
  for (const text of ['a\\', '\\q', '\\xf'])
    expect(() => fromDraft({ notation: 'escaped', text })).toThrow('is not an escape');
  expect(() => fromDraft({ notation: 'json', text: '[1 2]' })).toThrow('not valid JSON');
  expect(() => toDraft('\xff', 'text')).toThrow('needs escapes');
});

test('a sample is scaled for each node and grouped by prefix', () => {
  const node = (keys, sizes) => ({
    keys,
    found: new Map(Object.entries(sizes).map(([bytes, memory]) => [bytes, { name: { bytes }, memory }])),
  });
  const keys = weigh([
    node(30, { 'user:1:cart': 10, 'user:2:cart': 20, 'user:3:name': 1 }),
    { ...node(9, { 'job:a': 5, plain: 7 }), complete: true },
  ]);
  expect(groupByPrefix(keys, ':', [])).toMatchObject([
    { path: ['user'], keys: 30, memory: 310, sampled: 3 },
    { path: [], keys: 1, memory: 7 },
    { path: ['job'], keys: 1, memory: 5 },
  ]);
  expect(groupByPrefix(keys, ':', ['user'])).toMatchObject([
    { path: ['user', '<id>', 'cart'], continues: false, memory: 300 },
    { path: ['user', '<id>', 'name'], memory: 10 },
  ]);
});
