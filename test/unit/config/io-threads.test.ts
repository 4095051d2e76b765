import { expect, test } from 'vitest';
import { Config, findParameter } from '../../../src/config/config.js';
import { autoIoThreads } from '../../../src/config/io-threads.js';
import { rewriteValue } from '../../../src/config/values.js';

test.each([
  [1, Infinity, 1],
  [2, Infinity, 1],
  [3, Infinity, 2],
  [64, Infinity, 8],
  [64, 0.5, 1],
  [64, 2.9, 1],
  [64, 4, 3],
  [4, 16, 3],
])('auto on %d CPUs with a quota of %d is %d', (allowed, quota, threads) => {
  expect(autoIoThreads(allowed, quota)).toBe(threads);
});

test('auto is kept as a word, and no number stands for it', () => {
  const config = new Config();
  const set = (name: string, value: string) => config.set([[name, value]], { loading: false, local: true });
  expect(set('io-threads', 'AUTO')).toBeNull();
  expect(set('io-threads', '0')).toContain('must be between 1 and 256 inclusive');
  expect(set('io-threads', 'automatic')).toContain("couldn't be parsed into an integer");
  expect(set('maxclients', 'auto')).toContain("couldn't be parsed into an integer");
  expect(config.get(['io-threads']).get('io-threads')).toBe('auto');
  const parameter = findParameter('io-threads')!;
  expect(rewriteValue(parameter, config.raw(parameter))).toEqual([{ text: 'io-threads auto', force: true }]);
});
