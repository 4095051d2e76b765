/** A file for node:test, which recipes.test.ts runs. A test is a block for its subtests. */
import assert from 'node:assert/strict';
import * as runner from 'node:test';
import { useServer } from 'kvasir';

const server = useServer(runner);
const store = (name: string) => server.call('RPUSH', 'fixtures', name);
const sees =
  (...names: string[]) =>
  async () =>
    assert.deepEqual(await server.call('LPOP', 'fixtures', 10), names);

runner.before(() => store('file'));
runner.describe('block', () => {
  runner.before(() => store('block'));
  runner.test('skips itself', async (t) => {
    await store('skipped');
    t.skip();
  });
  for (const name of ['users', 'orders']) {
    runner.test(name, async (t) => {
      await store(name);
      await t.test('outer', async (outer) => {
        await store('outer');
        await outer.test('inner', sees('file', 'block', name, 'outer'));
      });
      await t.test('sibling', sees('file', 'block', name));
    });
  }
});
runner.test('last', sees('file'));
