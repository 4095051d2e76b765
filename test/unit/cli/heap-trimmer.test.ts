import { expect, test, vi } from 'vitest';
import { HeapTrimmer } from '../../../src/cli/process/heap-trimmer.js';

const heap = vi.hoisted(() => ({ MB: 2 ** 20, heapInUse: vi.fn() }));
vi.mock('../../../src/scripting/heap.js', () => heap);
const { MB } = heap;

test.each([
  ['small growth is left alone', { growth: 7 }, 0],
  ['growth that is small relative to the data is left alone', { used: 1000 }, 0],
  ['activedefrag no turns it off', { enabled: false }, 0],
  ['a busy heap is left alone', { busy: true }, 0],
  ['garbage takes one collection', { helpsAt: 1 }, 1],
  ['live memory does not cause repeated collections', {}, 2],
])('%s', (_, { growth = 40, used = 10, enabled = true, busy = false, helpsAt = 0 }, expected) => {
  const sample = { used: used * MB, overhead: 60 * MB };
  const config = { bool: () => enabled, int: (name) => (name.endsWith('bytes') ? 8 * MB : 10) };
  let collections = 0;
  const shrinkJsHeap = () => {
    if (++collections === helpsAt) sample.overhead = 60 * MB;
  };
  const trimMalloc = vi.fn();
  const trimmer = new HeapTrimmer(config, { shrinkJsHeap, trimMalloc }, () => sample);
  trimmer.tick(0);
  sample.overhead += growth * MB;
  for (let tick = 1; tick < 600; tick++) {
    heap.heapInUse.mockReturnValue(busy ? (tick % 16) * MB : MB);
    trimmer.tick(tick * 100);
  }
  expect(collections).toBe(expected);
  expect(trimMalloc).toHaveBeenCalledTimes(expected);
});
