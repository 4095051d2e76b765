import { expect, test } from 'vitest';
import { ReplyCursor, ReplyScanner } from '../../../src/http/rest/resp.js';

const REPLIES =
  '*5\r\n$-1\r\n*0\r\n*-1\r\n*2\r\n:-12\r\n-ERR a-b\r\n$0\r\n\r\n+OK\r\n$10\r\n*1\r\n$2\r\n"\n\r\n';

test('the end of replies is found wherever the stream is split', () => {
  const stream = Buffer.from(`${REPLIES}+NEXT\r\n`);
  for (let split = 0; split < REPLIES.length; split++) {
    const scanner = new ReplyScanner(3);
    expect([scanner.scan(stream.subarray(0, split), 0), scanner.isDone]).toEqual([split, false]);
    expect([scanner.scan(stream, split), scanner.isDone]).toEqual([REPLIES.length, true]);
  }
});

test('replies become JSON', () => {
  expect(JSON.parse(new ReplyCursor(Buffer.from(REPLIES)).outcomes(3))).toEqual([
    { result: [null, [], null, [-12, { error: 'ERR a-b' }], ''] },
    { result: 'OK' },
    { result: '*1\r\n$2\r\n"\n' },
  ]);
});
