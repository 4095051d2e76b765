import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readTrace } from '../../../bench/lib/modes/misses/traces.js';
import { temporaryDirectory } from '../../support/tool-process.js';

function read(contents: string | Buffer, name = 'trace') {
  const path = join(temporaryDirectory(), name);
  writeFileSync(path, contents);
  return readTrace(path, 3);
}

test.each([
  'a,5\nb,7\na,5\nc,1\n',
  '\ufeff"Size";"Key"\r\n5;a\r\n\r\n7;b\r\n5;a',
  Buffer.from('\ufeffa\t5\r\nb\t7\r\na\t5\r\n', 'utf16le'),
])('keys and sizes are read from text (%#)', (contents) => {
  expect(read(contents)).toMatchObject({ requests: [0, 1, 0], sizes: [5, 7] });
});

test.each(['x\ny\nx', Buffer.from(Int32Array.of(9, 4, 9, 2).buffer)])(
  'sizes are optional (%#)',
  (contents) => {
    expect(read(contents)).toMatchObject({
      requests: [0, 1, 0],
      sizes: [expect.any(Number), expect.any(Number)],
    });
  },
);

test('other files get an error', () => {
  expect(() => read('')).toThrow('no requests');
  expect(() => read('a,5\nb,large')).toThrow('request 2');
  expect(() => read('\0\0\0')).toThrow('32-bit');
  expect(() => read('a', 'trace.xz')).toThrow('unpack');
});
