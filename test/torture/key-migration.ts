/** Moves slots key by key, as `valkey-cli --cluster reshard` does, while the workload writes to them. */
import { Random } from '../interop/differential/random.js';
import { type Cluster, nodeId, slotOf } from './cluster.js';
import { NAMESPACES } from './dataset.js';
import type { Namespace } from './operation.js';
import type { Round } from './round.js';
import { type Server, TIMEOUT_MS } from './server.js';

async function moveKeys(round: Round, source: Server, target: Server, namespace: Namespace): Promise<void> {
  const random = new Random(round.random.word());
  const slot = await slotOf(source, namespace.tag);
  const options = { namespaces: [namespace] };
  await source.call('SELECT', namespace.db);
  for (;;) {
    const keys = (await source.call(
      'CLUSTER',
      'GETKEYSINSLOT',
      slot,
      random.pick([1, 5, 10, 100]),
    )) as string[];
    if (keys.length === 0) return;
    // Send the operations on the migrating keys first. Otherwise an operation that is redirected to the
    // stalled target would delay them until the stall ends.
    const contending = round
      .draw(150, options)
      .filter(({ calls }) => calls.every((call) => call.keys.every((key) => keys.includes(key))));
    const operations = [...contending.slice(0, random.int(5, 40)), ...round.draw(10, options)];
    if (random.chance(0.7)) target.stall(random.int(5, 30));
    await Promise.all([
      source.call('MIGRATE', '127.0.0.1', target.port, '', namespace.db, TIMEOUT_MS, 'KEYS', ...keys),
      round.execute(operations),
    ]);
  }
}

export async function migrateKeyByKey(round: Round, cluster: Cluster): Promise<void> {
  round.usesMigrate = true;
  cluster.followRedirections();
  const [source, target] = await cluster.sourceAndTarget();
  for (const node of cluster.nodes) await node.configure({ 'rdb-key-save-delay': 1000 });
  await round.random.pick(cluster.nodes).call(round.random.pick(['BGSAVE', 'BGREWRITEAOF']));
  for (const tag of await cluster.tagsOf(source)) {
    const slot = await slotOf(source, tag);
    await target.call('CLUSTER', 'SETSLOT', slot, 'IMPORTING', await nodeId(source));
    await source.call('CLUSTER', 'SETSLOT', slot, 'MIGRATING', await nodeId(target));
    for (const namespace of NAMESPACES) {
      if (namespace.tag === tag) await moveKeys(round, source, target, namespace);
    }
    await round.memory.sample(cluster.nodes);
    for (const node of [target, source])
      await node.call('CLUSTER', 'SETSLOT', slot, 'NODE', await nodeId(target));
    await cluster.waitForAgreement();
  }
}
