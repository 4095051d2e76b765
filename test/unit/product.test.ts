import { expect, test } from 'vitest';
import { productOf } from '../../src/base/product.js';

const valkey = { redis_version: '7.2.4', valkey_version: '9.1.2' };

test.each([
  ['Kvasir 0.2.0', { ...valkey, kvasir_version: '0.2.0' }],
  ['Valkey 9.1.2', valkey],
  ['Redis 8.8.0', { redis_version: '8.8.0' }],
])('%s is recognized by its INFO', (product, info) => {
  expect(productOf(info)).toBe(product);
});
