import { setTimeout as sleep } from 'node:timers/promises';
import { SLOTS } from '../../../src/base/slots.js';
import { infoField } from './resp.js';
import { BenchServer, freePort, type ServerProgram } from './server.js';

/** An inclusive range of slots. */
export type SlotRange = readonly [first: number, last: number];

export interface BenchNode {
  readonly server: BenchServer;
  readonly id: string;
  readonly bus: number;
}

export async function until(
  what: string,
  good: () => Promise<boolean>,
  seconds = 60,
  pollMs = 20,
): Promise<void> {
  const deadline = performance.now() + seconds * 1000;
  while (!(await good())) {
    if (performance.now() > deadline) throw new Error(`${what}: not within ${seconds} s`);
    await sleep(pollMs);
  }
}

async function startNode(program: ServerProgram, core: number, args: readonly string[]): Promise<BenchNode> {
  const bus = await freePort();
  const server = await BenchServer.start(program, core, [
    ...['--cluster-enabled', 'yes', '--cluster-port', `${bus}`, '--cluster-node-timeout', '15000'],
    // A lone node does not know its own address, which valkey-benchmark needs to connect.
    ...['--cluster-announce-ip', '127.0.0.1'],
    ...args,
  ]);
  return { server, bus, id: await server.client.command('CLUSTER', 'MYID') };
}

/** Does not wait for the initial sync. */
export async function addReplica(
  primary: BenchNode,
  core: number,
  args: readonly string[],
): Promise<BenchNode> {
  const replica = await startNode(primary.server.program, core, args);
  const { client } = replica.server;
  await client.command('CLUSTER', 'MEET', '127.0.0.1', `${primary.server.port}`, `${primary.bus}`);
  await until('the handshake', async () => (await client.command('CLUSTER', 'NODES')).includes(primary.id));
  await client.command('CLUSTER', 'REPLICATE', primary.id);
  return replica;
}

/** Primaries with equal shares of the slots and the cores. */
export function evenMembers(count: number, cores: readonly number[]): { core: number; slots: SlotRange }[] {
  const firstSlot = (node: number) => Math.round((node * SLOTS) / count);
  return Array.from({ length: count }, (_, i) => ({
    core: cores[i % cores.length]!,
    slots: [firstSlot(i), firstSlot(i + 1) - 1] as const,
  }));
}

/** Starts a cluster of primaries, each with its core, slots and own arguments, and waits until all report cluster_state ok. */
export async function startCluster(
  program: ServerProgram,
  members: readonly { core: number; slots: SlotRange; args?: readonly string[] }[],
  args: readonly string[] = [],
): Promise<BenchNode[]> {
  const nodes: BenchNode[] = [];
  try {
    for (const [i, { core, slots, args: own = [] }] of members.entries()) {
      nodes.push(await startNode(program, core, [...args, ...own]));
      const { server } = nodes[i]!;
      await server.client.command('CLUSTER', 'SET-CONFIG-EPOCH', `${i + 1}`);
      await server.client.command('CLUSTER', 'ADDSLOTSRANGE', ...slots.map(String));
    }
    for (const { server, bus } of nodes.slice(1)) {
      await nodes[0]!.server.client.command('CLUSTER', 'MEET', '127.0.0.1', `${server.port}`, `${bus}`);
    }
    for (const { server } of nodes) {
      await until('the cluster', async () => {
        const info = await server.client.command('CLUSTER', 'INFO');
        const known = infoField(info, 'cluster_known_nodes') === `${members.length}`;
        return known && infoField(info, 'cluster_state') === 'ok';
      });
    }
    return nodes;
  } catch (error) {
    for (const { server } of nodes) server.kill();
    throw error;
  }
}

export async function awaitAgreement(nodes: readonly BenchNode[]): Promise<void> {
  await until('agreement on the slots', async () => {
    const maps = await Promise.all(nodes.map(({ server }) => server.client.command('CLUSTER', 'SLOTS')));
    return new Set(maps).size === 1;
  });
}
