/** The server runs in this thread with a lowered array limit. script-limits.test.ts reaches V8's own, within one call. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { createServer } from '../../../src/index.js';

vi.mock(import('../../../src/scripting/array-limit.js'), async (original) => {
  const { ArrayLimit } = await original();
  return {
    ArrayLimit: class extends ArrayLimit {
      constructor(takeLargestAllocation: () => number) {
        super(takeLargestAllocation, 2 ** 22);
      }
    },
  };
});

test('an array that grows over many calls is stopped before its limit, and a delete frees it', async () => {
  const server = createServer({ loglevel: 'nothing' });
  onTestFinished(() => server.close({ save: false }));
  await server.listen();
  const library = `#!js name=lib
    const kept = [];
    server.registerFunction('f', () => { for (let i = 0; i < 1e5 && kept.length < 2e7; i++) kept.push(1) })`;
  await server.call('FUNCTION', 'LOAD', library);
  const grow = () => server.call('FCALL', 'f', 0).catch((error: Error) => error.message);
  await expect.poll(grow).toMatch(/^OOM .*an array is too long/);
  expect(await server.call('EVAL', 'return 1', 0)).toBe(1);
  await server.call('FUNCTION', 'DELETE', 'lib');
  expect(await server.call('FUNCTION', 'LOAD', library)).toBe('lib');
  expect(await grow()).toBe(null);
});
