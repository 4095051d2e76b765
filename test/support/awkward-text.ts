import type { Random } from '../simulation/random.js';

const PIECES = [
  ...'"\'\\()*~%&|#,=:;{}> \t\n\r\v\f\0\x1b\x7f\x85\xa0\xffab0',
  ...['\r\n', '\\x41', '\\n', '"*"', '\xef\xbb\xbf', '\xc3\xa0', '\nuser extra on', '\nport 7'],
];

/** A short latin1 string of bytes that are special in one of the server's text formats. */
export function awkwardText(random: Random): string {
  return Array.from({ length: random.below(5) }, () => random.pick(PIECES)).join('');
}
