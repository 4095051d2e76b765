/** A cluster under writes goes from Valkey to Kvasir and back, node by node, as docs/guides/moving.md describes. */
import { expect, test } from 'vitest';
import { freePort } from '../support/kvasir.js';
import { run, startServer } from '../support/moving.js';
import { infoField, linked, same } from '../support/replication.js';
import { type RespClient, RespError } from '../support/resp-client.js';
import { findValkeyServer } from '../support/valkey.js';

/** A hash tag, and the range with its slot. */
const SHARDS = [
  ['b', '0 5460'],
  ['c', '5461 10922'],
  ['a', '10923 16383'],
] as const;

async function startNode(kind: 'Kvasir' | 'Valkey') {
  const bus = await freePort();
  const node = await startServer(kind, '--cluster-enabled', 'yes', '--cluster-port', `${bus}`);
  const id = `${await node.client.send('CLUSTER', 'MYID')}`;
  return { ...node, id, bus, writer: await node.server.connect() };
}
type Node = Awaited<ReturnType<typeof startNode>>;

/** Deterministic, so that a standalone server can repeat them. */
function writesOf(tag: string, n: number): string[] {
  return [
    `INCR {${tag}}count`,
    `RPUSH {${tag}}list ${n}`,
    `HSETEX {${tag}}hash EXAT 4000000000 FIELDS 1 f${n % 300} ${n}`,
    `ZINCRBY {${tag}}zset 0.5 m${n % 300}`,
    `SADD {${tag}}set ${n % 700}`,
    `XADD {${tag}}stream MAXLEN 50 ${n + 1}-1 f ${'x'.repeat(n % 20 === 0 ? 16_378 : 5)}`,
  ];
}

async function digests(client: RespClient, tag: string) {
  const keys = ((await client.send('KEYS', `{${tag}}*`)) as string[]).sort();
  return [keys, await client.send('DEBUG', 'DIGEST-VALUE', ...keys)];
}

test.skipIf(findValkeyServer() === undefined)('Valkey, Kvasir, Valkey', { timeout: 240_000 }, async () => {
  const reference = (await startServer('Valkey')).client;
  const primaries = await Promise.all(SHARDS.map(() => startNode('Valkey')));
  const everyone = [...primaries];
  const allKnow = async (nodes: Node[]) => {
    for (const { client } of nodes) {
      for (const { id } of nodes) await expect.poll(() => client.send('CLUSTER', 'NODES')).toContain(id);
      await expect.poll(() => client.send('CLUSTER', 'INFO')).toContain('cluster_state:ok');
    }
  };
  const meet = (node: Node) => `CLUSTER MEET 127.0.0.1 ${node.port} ${node.bus}`;
  for (const [i, { client }] of primaries.entries())
    await run(client, `CLUSTER SET-CONFIG-EPOCH ${i + 1}`, `CLUSTER ADDSLOTSRANGE ${SHARDS[i]![1]}`);
  await run(primaries[0]!.client, ...primaries.slice(1).map(meet));
  await allKnow(primaries);

  let isWriting = true;
  const writers = SHARDS.map(async ([tag], i) => {
    let node = primaries[i]!;
    for (let n = 0; isWriting; n++) {
      for (const line of writesOf(tag, n)) {
        for (;;) {
          const reply = await node.writer.send(...line.split(' '));
          if (!(reply instanceof RespError)) break;
          expect(reply.message).toMatch(/^MOVED/);
          node = everyone.find(({ port }) => reply.message.endsWith(`:${port}`))!;
        }
        await run(reference, line);
      }
    }
  });

  const retired: Node[] = [];
  for (const kind of ['Kvasir', 'Valkey'] as const) {
    for (const [i, old] of primaries.entries()) {
      const node = await startNode(kind);
      everyone.push(node);
      await run(node.client, ...primaries.map(meet));
      await allKnow([...primaries, node]);
      await run(node.client, `CLUSTER REPLICATE ${old.id}`);
      await linked(node.client);
      for (const { client } of primaries)
        await expect
          .poll(async () => `${await client.send('CLUSTER', 'REPLICAS', old.id)}`)
          .toContain(node.id);
      await run(node.client, 'CLUSTER FAILOVER');
      await expect.poll(() => infoField(old.client, 'master_port')).toBe(`${node.port}`);
      await linked(old.client);
      primaries[i] = node;
      retired.push(old);
    }
  }
  isWriting = false;
  await Promise.all(writers);

  for (const [i, [tag]] of SHARDS.entries()) {
    const { client } = primaries[i]!;
    expect(await digests(client, tag)).toEqual(await digests(reference, tag));
    for (const old of [retired[i]!, retired[i + SHARDS.length]!]) await same(client, old.client);
  }
});
