/** A test file as a user would write it, which recipes.test.ts runs in each runner. Each test sees the fixtures of its own blocks. */
import assert from 'node:assert/strict';
import { useServer } from 'kvasir';
import * as runner from 'vitest';

const server = useServer(runner);
const store = (name: string) =>
  runner.beforeAll(async () => void (await server.call('RPUSH', 'fixtures', name)));
// Jasmine refuses two tests of one name.
let count = 0;
const sees = (...names: string[]) =>
  runner.test(`${++count}: sees ${names}`, async () => {
    assert.deepEqual(await server.call('LPOP', 'fixtures', 10), names);
  });

store('file');
runner.afterEach(async () => {
  // It still sees what the test has done, and what it does itself is undone too.
  assert.equal(await server.call('RPUSH', 'fixtures', 'afterEach'), 1);
});

for (const name of ['users', 'orders']) {
  runner.describe(name, () => {
    store(name);
    runner.afterAll(() => server.call('FLUSHALL'));
    runner.describe('inner', () => {
      store('inner');
      sees('file', name, 'inner');
    });
    sees('file', name);
    sees('file', name);
  });
}
sees('file');
