import { expect, test } from 'vitest';
import { decodeVector, encodeVector } from '../../../src/http/api/vector-components.js';

test.each([
  ['FLOAT64', '000000000000f8bf', [-1.5]],
  ['FLOAT32', '0000c0bf', [-1.5]],
  ['FLOAT16', '000000be0100ff7b', [0, -1.5, 2 ** -24, 65504]],
  ['BFLOAT16', '0000c0bf0100', [0, -1.5, 2 ** -133]],
  ['INT8', 'fe', [-2]],
  ['UINT8', 'fe', [254]],
] as const)('%s', (type, hex, components) => {
  const bytes = Buffer.from(hex, 'hex').toString('latin1');
  expect(decodeVector(type, bytes)).toEqual(components);
  expect(encodeVector(type, components)).toBe(bytes);
});
