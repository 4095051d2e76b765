/** Moves slots key by key, as `valkey-cli --cluster reshard` does, while the workload writes to them. */
import { Random } from '../interop/differential/random.js';
import { RespError } from '../support/resp-client.js';
import { type Cluster, nodeId, slotOf } from './cluster.js';
import { DATABASES, NAMESPACES } from './dataset.js';
import type { Round } from './round.js';
import { type Server, TIMEOUT_MS } from './server.js';

async function moveKeys(
  random: Random,
  source: Server,
  target: Server,
  slot: number,
  db: number,
): Promise<void> {
  const mover = await source.connect();
  await mover.send('SELECT', db);
  for (;;) {
    const keys = (await mover.send('CLUSTER', 'GETKEYSINSLOT', slot, random.pick([1, 2, 5, 20]))) as string[];
    if (keys.length === 0) break;
    if (random.chance(0.3)) target.stall(random.int(5, 30));
    const reply = await mover.send('MIGRATE', '127.0.0.1', target.port, '', db, TIMEOUT_MS, 'KEYS', ...keys);
    if (reply instanceof RespError) throw new Error(`MIGRATE failed: ${reply.message}`);
  }
  mover.close();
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
    for (const db of DATABASES) {
      let moved = false;
      const moving = moveKeys(new Random(round.random.word()), source, target, slot, db).finally(() => {
        moved = true;
      });
      const namespaces = NAMESPACES.filter((namespace) => namespace.tag === tag && namespace.db === db);
      await Promise.all([
        moving,
        round.writeUntil('the keys to move', async () => moved, { namespaces, batchSize: 30 }),
      ]);
    }
    for (const node of [target, source])
      await node.call('CLUSTER', 'SETSLOT', slot, 'NODE', await nodeId(target));
    await cluster.waitForAgreement();
  }
}
