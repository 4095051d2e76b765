import { expect, test } from 'vitest';
import { productOf } from '../../src/base/product.js';

const valkey = { redis_version: '7.2.4', valkey_version: '9.1.2', redis_git_sha1: 'ba8581d5' };

test.each([
  ['Kvasir 0.2.0', { ...valkey, mem_allocator: 'kvasir-slab', kvasir_version: '0.2.0' }],
  ['Kvasir 0.1.0 (ba8581d5)', { ...valkey, mem_allocator: 'kvasir-slab' }],
  ['Valkey 9.1.2', { ...valkey, mem_allocator: 'jemalloc-5.3.0' }],
  ['Redis 8.8.0', { redis_version: '8.8.0' }],
])('%s is recognized by its INFO', (product, info) => {
  expect(productOf(info)).toBe(product);
});
