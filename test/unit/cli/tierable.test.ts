import { expect, test } from 'vitest';
import { tierableOfPayload } from '../../../src/client/moves/tierable.js';

test.each([
  ['a short string', '0005', 0],
  ['an integer', '00c1ff7f', 0],
  ['255 bytes', '0040ff', 0],
  ['256 bytes', '004100', 256],
  ['1 MB', '008000100000', 2 ** 20],
  ['over 1 MB', '008000100001', 0],
  ['a compressed string', '00c3104400', 1024],
  ['a long compressed string', '00c341008000010000', 65_536],
  ['a hash', '104400', 0],
])('the bytes of %s that can move to a tier', (_, header, bytes) => {
  expect(tierableOfPayload(Buffer.from(header, 'hex'))).toBe(bytes);
});
