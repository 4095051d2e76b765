// Run by scripts/pack-test.mjs.
const assert = require('node:assert');
const { test } = require('node:test');
const { createServer } = require('kvasir');

test('serves under mock timers', async (t) => {
  t.mock.timers.enable();
  const server = createServer();
  await server.listen();
  assert.strictEqual(await server.call('PING'), 'PONG');
  await server.close();
});
