/** A test file as a user would write it, which recipes.test.ts runs in each runner. Sibling blocks have servers on one port. */
import assert from 'node:assert/strict';
import { useServer } from 'kvasir';
import * as runner from 'vitest';

const port = Number(process.env.FIXED_PORT);

for (const [name, options] of Object.entries({
  first: {},
  skipped: {},
  second: {},
  worker: { worker: true },
  files: { dir: 'data' },
  'same files': { dir: 'data' },
})) {
  runner.describe(name, () => {
    const server = useServer(runner, { port, ...options });
    if (Object.keys(options).length === 0) assert.equal(server.url, `redis://127.0.0.1:${port}`);
    runner.beforeAll(async () => void (await server.call('SET', 'block', name)));
    (name === 'skipped' ? runner.test.skip : runner.test)('has the port', async () => {
      assert.deepEqual([server.address.port, await server.call('GET', 'block')], [port, name]);
    });
  });
}

runner.describe('a slow after-all hook', () => {
  const server = useServer(runner);
  runner.afterAll(async () => {
    // The time without any client is what is tested.
    await new Promise((resolve) => setTimeout(resolve, 1500));
    assert.equal(await server.call('PING'), 'PONG');
  });
  runner.test('follows this test', async () => assert.equal(await server.call('PING'), 'PONG'));
});
