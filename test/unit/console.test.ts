import { expect, test } from 'vitest';
import { encodeUtf8, parsePattern, printable } from '../../src/console/bytes.js';
import { parseRanges } from '../../src/console/cluster/slots.js';
import { addSample } from '../../src/console/overview/history.js';

test('invisible and invalid bytes are escaped, and can be typed into a pattern', () => {
  expect(printable(encodeUtf8('é€😀 \u202e\n\\'))).toBe('é€😀 \\xe2\\x80\\xae\\n\\\\');
  expect(printable('\xff\0\xed\xa0\x80\xc3')).toBe('\\xff\\x00\\xed\\xa0\\x80\\xc3');
  expect(parsePattern('é\\xff\\n\\\\x41\\**')).toBe('\xc3\xa9\\\xff\\\n\\\\x41\\**');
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
