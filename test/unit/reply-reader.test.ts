import { expect, test } from 'vitest';
import { ReplyError, ReplyReader } from '../../src/base/reply-reader.js';

test('replies are the same however the stream is split', () => {
  const bytes = Buffer.from(
    '+OK\r\n*3\r\n$4\r\na\r\nb\r\n*0\r\n*2\r\n-ERR no\r\n$-1\r\n:-9223372036854775808\r\n$0\r\n\r\n*-1\r\n:7\r\n',
  );
  for (let size = 1; size <= bytes.length; size++) {
    const replies: unknown[] = [];
    const ends: number[] = [];
    const reader: ReplyReader = new ReplyReader((reply) => {
      replies.push(reply);
      ends.push(reader.offset);
    });
    for (let at = 0; at < bytes.length; at += size) reader.push(bytes.subarray(at, at + size));
    expect(replies).toEqual([
      'OK',
      [Buffer.from('a\r\nb'), [], [new ReplyError('ERR no'), null]],
      -(2n ** 63n),
      Buffer.alloc(0),
      null,
      7,
    ]);
    expect(ends).toEqual([5, 41, 64, 70, 75, 79]);
  }
});

test.each(['%1\r\n', '$x\r\n', '*-2\r\n', '$1\r\nabc\r\n'])('%j is refused', (text) => {
  expect(() => new ReplyReader(() => {}).push(Buffer.from(text))).toThrow('not valid RESP');
});
