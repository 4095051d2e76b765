import { expect, test } from 'vitest';
import { parseRequest } from '../../../src/group/sentinel-request.js';

test.each(['*2\r\n$4\r\nPING\r\n$3\r\na b\r\n', 'PING "a b"\r\n'])(
  '%j is parsed once it is whole',
  (text) => {
    for (let i = 0; i < text.length; i++) expect(parseRequest(text.slice(0, i))).toBe('incomplete');
    expect(parseRequest(text + text)).toEqual({ args: ['PING', 'a b'], length: text.length });
  },
);

test('malformed and long requests are invalid', () => {
  const arrays = [
    '*x\r\n',
    '*999\r\n',
    '*1\r\n*1\r\n',
    '*1\r\n$-1\r\n',
    '*1\r\n$99999\r\n',
    '*1\r\n$1\r\nabc',
  ];
  for (const text of [...arrays, '"a\n', 'POST / HTTP/1.1\r\n', 'a'.repeat(20_000)])
    expect(parseRequest(text)).toBe('invalid');
});
