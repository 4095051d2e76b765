/** Random commands on vector sets. VSIM is left out, because servers may order equally near elements differently. */
import {
  type Entry,
  entry,
  type Group,
  maybe,
  oneOf,
  type Part,
} from '../interop/differential/grammar/pattern.js';
import { span } from '../interop/differential/grammar/values.js';

const valid = (weight: number, ...parts: Part[]): Entry => entry(weight, parts, { damage: false });

const key = oneOf('vs0', 'vs1', 'vs2');
const element: Part = ({ random }, out) => {
  out.push(`e${random.int(0, 200)}`);
};
const vector: Part = ({ random }, out) => {
  out.push('VALUES', '4', ...Array.from({ length: 4 }, () => `${random.int(-9, 9)}`));
};
const attributes = oneOf('', '{"n":1}', '{"n":2}', 'not JSON', `{"n":3,"long":"${'v'.repeat(20_000)}"}`);
const options = maybe(0.4, 'SETATTR', attributes);
/** A length and a range of 1, as floats. */
const UNIT_FACTORS = '\0\0\x80?'.repeat(2);
/** Adds enough elements that a snapshot serializes the set in pieces. */
const MANY = `for i = 0, 200 do server.call('VADD', KEYS[1], 'VALUES', 4, i % 7, i % 11, i % 13, ARGV[1], 'e' .. i, 'M', 4, 'EF', 8) end`;

export const vectorSets: Group = {
  name: 'vector sets',
  weight: 6,
  entries: [
    valid(6, 'VADD', 'vs0', vector, element, 'M', '4', options),
    valid(3, 'VADD', 'vs1', 'REDUCE', '3', vector, element, 'NOQUANT', options),
    valid(3, 'VADD', 'vs2', vector, element, 'BIN', options),
    valid(1, 'EVAL', MANY, '1', 'vs0', oneOf('-5', '1', '9')),
    valid(
      1,
      'VLOAD',
      'vs0',
      '4',
      '0',
      '4',
      '1',
      '',
      element,
      '\x7f\0\0\0',
      UNIT_FACTORS,
      attributes,
      '1',
      element,
    ),
    valid(6, 'VREM', key, element),
    valid(3, 'VSETATTR', key, element, attributes),
    valid(2, oneOf('VISMEMBER', 'VGETATTR', 'VEMB'), key, element),
    valid(1, oneOf('VCARD', 'VDIM'), key),
    valid(1, 'VRANGE', key, oneOf('-', '(e1'), oneOf('+', '[e5'), maybe(0.5, '20')),
    valid(
      1,
      oneOf(
        ['UNLINK', key],
        ['EXPIRE', key, span],
        ['COPY', key, 'vs3', 'REPLACE'],
        ['VREM', 'vs3', element],
      ),
    ),
  ],
};
