import { expect, test } from 'vitest';
import { checkShape } from '../../../src/http/rest/body-shape.js';

const list = (count: number, item: string) => `[${Array(count).fill(item)}]`;
const check = (body: string, isList: boolean) => () => checkShape(Buffer.from(body), isList);

test.each([
  ['10,000 commands', list(10_000, '["GET","k"]'), true],
  ['1,000,000 arguments', list(1_000_001, '1'), false],
  [
    'brackets, commas and quotes in strings',
    JSON.stringify([['SET', '\\', '"[{,:\\'.repeat(1_000_001)], ['PING']]),
    true,
  ],
])('a body with %s passes', (_, body, isList) => {
  expect(check(body, isList)).not.toThrow();
});

test.each([
  ['10000 commands', list(10_001, '["PING"]'), true],
  ['10000 commands', list(10_001, '1'), true],
  ['1000000 arguments', list(1_000_002, '1'), false],
  ['1000000 arguments', list(2, list(500_002, '1')), true],
  ['must be a string', '['.repeat(200_000), false],
  ['must be a string', list(200_000, '{}'), false],
  ['must be a string', `{${Array(200_000).fill('"a":1')}}`, false],
])('a body is refused before it is parsed: %s (%#)', (message, body, isList) => {
  expect(check(body, isList)).toThrow(message);
});
