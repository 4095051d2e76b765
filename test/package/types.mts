// Type-checked by scripts/pack-test.mjs against the installed package.
import * as nodeTest from 'node:test';
import { Keyv } from 'keyv';
import {
  createCluster,
  createGroup,
  createServer,
  EmbeddedServer,
  type ListenOptions,
  type ServerConfig,
  type Snapshot,
  useServer,
} from 'kvasir';
import { KeyvKvasir } from 'kvasir/keyv';

const config: ServerConfig = { maxclients: 10, save: ['60', '1'] };
await createServer(config).listen({ port: 0 });

export class FixedPort extends EmbeddedServer {
  override listen(options: ListenOptions = {}) {
    return super.listen({ port: 6380, ...options });
  }
}

await using server = createServer({ worker: true, requirepass: process.env.PASSWORD, 'lua-time-limit': 10 });
server.on('error', (error) => console.log(error.message, new URL(server.url)));
await using cluster = await createCluster({ shards: 3, replicas: 1, 'maxmemory-policy': 'allkeys-lru' });
await cluster.call('SET', 'k', 1);
await cluster.faults.restart(await cluster.faults.failover(0));
await using group = await createGroup({ name: 'orders', witnesses: 1, maxclients: 10 });
await group.faults.crash(await group.primary());

const fixture: Snapshot = await useServer(nodeTest, { password: 'secret' }).snapshot();
await server.clock.set(new Date(fixture.time));

// @ts-expect-error An object is not a value of any option.
createServer({ maxclients: {} });
// @ts-expect-error There is no such parameter.
createServer({ maxmemroy: '1gb' });
// @ts-expect-error Nor beside one that exists.
await createCluster({ shards: 3, maxmemroy: '1gb' });
// @ts-expect-error It takes a number.
createServer({ maxclients: true });

const length: number = server.callSync<number>('LLEN', 'list');
const [items] = await server.multi<[string[]]>([['LRANGE', 'list', 0, length]]);
await server.call<'OK'>('SET', 'k', items.join());
await new Keyv(new KeyvKvasir(server)).set('k', 1);
