import { randomBytes } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { PART_BYTES } from '../../../src/backup/archive/manifest.js';
import { compressPart, recycle } from '../../../src/backup/upload/part-buffers.js';
import { freeBuffer } from '../../../src/base/free-buffer.js';

test('a large buffer is freed, and the pool of small ones is not', () => {
  const buffers = [Buffer.alloc(PART_BYTES), Buffer.from('small')];
  buffers.forEach(freeBuffer);
  expect(buffers.map(({ length }) => length)).toEqual([0, 5]);
});

test('compressing leaves no garbage, and does not touch a part that waits for the store', () => {
  const random = randomBytes(PART_BYTES);
  const waiting = compressPart(random);
  const zeros = Buffer.alloc(PART_BYTES);
  recycle(compressPart(zeros));
  const before = process.memoryUsage().arrayBuffers;
  for (let i = 0; i < 3; i++) recycle(compressPart(zeros));
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(PART_BYTES);
  expect(gunzipSync(waiting).equals(random)).toBe(true);
});

test('a part is stored at level 0 only if none of it compresses', () => {
  // Huffman coding alone would save 1 % of these bytes.
  const dense = Buffer.from(randomBytes(PART_BYTES).map((byte) => byte % 230));
  expect(compressPart(dense).length).toBeGreaterThan(PART_BYTES);
  expect(compressPart(dense.fill(0, 0.75 * PART_BYTES)).length).toBeLessThan(0.8 * PART_BYTES);
});
