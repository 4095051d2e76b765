/** A file for node:test, which recipes.test.ts runs. That runner calls a file's hooks while the file is still being evaluated. */
import assert from 'node:assert/strict';
import * as runner from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { useServer } from 'kvasir';

const server = useServer(runner, { worker: true });
const store = (name: string) => server.call('RPUSH', 'fixtures', name);

runner.before(() => store(new URL(server.url).protocol));
runner.before((_, done) => done(server.address === undefined));
for (const name of ['users', 'orders', 'items']) {
  await new Promise((ended) => {
    runner.describe(name, () => {
      runner.before(() => store(name));
      runner.after(ended);
      runner.test('sees its fixtures', async () => {
        assert.deepEqual(await server.call('LPOP', 'fixtures', 10), ['redis:', name]);
      });
    });
  });
  await setImmediate();
}
