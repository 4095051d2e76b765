// Run by scripts/pack-test.mjs. Sinon's fake timers replace process.nextTick too, and here they do so before the package loads.
const assert = require('node:assert');
const clock = require('@sinonjs/fake-timers').install();
const { createCluster } = require('kvasir');

async function main() {
  const cluster = await createCluster({ shards: 2, replicas: 1 });
  await cluster.clock.followDate();
  await cluster.call('SET', 'k', 'v', 'EX', 60);
  clock.tick(59_000);
  assert.strictEqual(await cluster.call('TTL', 'k'), 1);
  await cluster.close();
  clock.uninstall();
  process.exitCode = 0;
}

process.exitCode = 1;
main();
