/** Adds a shard to a durable cluster, or removes one, while other faults go on. Each step is repeated until it shows. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../interop/differential/random.js';
import { PORT } from '../../support/namespaces.js';
import type { RespArgument } from '../../support/resp-client.js';
import { parseInfo } from '../server.js';
import { eventually } from '../walk/process.js';
import { BARRIER_KEYS, type Cluster, type Node } from './cluster.js';
import { View } from './settle.js';

const RETRY_MS = 300;

export class Resize {
  constructor(
    private readonly cluster: Cluster,
    private readonly random: Random,
  ) {}

  /** The new shard gets its barrier key and `slots`. Faults choose its nodes only afterwards. */
  async grow(slots: readonly number[]): Promise<void> {
    const { cluster } = this;
    const shard = cluster.shardCount;
    const nodes = Array.from({ length: 1 + cluster.plan.replicas }, () => cluster.addGuest(shard));
    const first = nodes[0]!;
    for (const node of nodes) {
      await cluster.start(node);
      node.id = String(await node.process.call('CLUSTER', 'MYID'));
      cluster.note(`${node.name} is ${node.id} at ${node.address}, in the new shard ${shard}`);
      await this.#repeat(`${node.name} does not join`, node, async ({ members }) => {
        // A node in a handshake is listed under a random ID, and the handshake may time out.
        if (members.some(({ id }) => cluster.nodes.some((known) => known.id === id))) return true;
        await this.#send(node, 'CLUSTER', 'MEET', this.random.pick(cluster.nodes).address, PORT);
        return false;
      });
    }
    for (const node of nodes.slice(1)) {
      await this.#repeat(`${node.name} does not become a replica`, node, async (view) => {
        const shardOf = async ({ process }: Node) => process.send('CLUSTER', 'MYSHARDID');
        if ((await shardOf(node)) === (await shardOf(first))) return true;
        await this.#send(node, 'CLUSTER', 'REPLICATE', this.#primaryOf(view, first));
        return false;
      });
    }
    const barrier = Number(await first.process.call('CLUSTER', 'KEYSLOT', BARRIER_KEYS[shard]!));
    for (const slot of [barrier, ...slots]) {
      await this.#repeat(`slot ${slot} does not reach shard ${shard}`, first, async (view) => {
        const owner = view.ownerOf(slot);
        if (owner?.shard === shard) return true;
        await this.#migrate(owner, [slot, slot], this.#primaryOf(view, first));
        return false;
      });
    }
    cluster.guests = cluster.guests.filter((node) => !nodes.includes(node));
    cluster.nodes = [...cluster.nodes, ...nodes];
    cluster.note(`shard ${shard} has joined`);
  }

  /** Removes the last shard. Call it before the episode's faults, so that none of them moves a slot to that shard. */
  async shrink(): Promise<void> {
    const { cluster, random } = this;
    const shard = cluster.shardCount - 1;
    const nodes = cluster.shard(shard);
    cluster.nodes = cluster.nodes.filter((node) => node.shard !== shard);
    cluster.guests.push(...nodes);
    cluster.note(`shard ${shard} leaves`);
    await this.#repeat(`shard ${shard} keeps its slots`, nodes[0]!, async (view) => {
      const source = view.primaryOf(shard);
      if (source === undefined) return true;
      const ranges = view.slotsOf(source).flatMap((range) => {
        const [first, last = first] = range.split('-');
        return [first!, last!];
      });
      const target = view.primaryOf(random.int(0, shard - 1));
      if (target !== undefined) await this.#migrate(source, ranges, target.id);
      return false;
    });
    for (const node of random.shuffle([...nodes])) {
      // A node that stops while it is a voter could take the majority with it.
      await this.#repeat(`${node.name} is not removed`, undefined, async (view, asked) => {
        if (view.members.some(({ id }) => id === node.id)) {
          await this.#send(asked, 'CLUSTER', 'FORGET', node.id);
          return false;
        }
        const info = await asked.process.send('INFO', 'replication');
        return typeof info === 'string' && parseInfo(info).durable_voters?.includes(node.id) === false;
      });
      await cluster.removeGuest(node);
    }
    cluster.note(`shard ${shard} has left`);
  }

  /** The ID of the primary of the node's shard. */
  #primaryOf({ members }: View, node: Node): string {
    const primaryId = members.find(({ id }) => id === node.id)?.primaryId ?? '-';
    return primaryId === '-' ? node.id : primaryId;
  }

  async #migrate(source: Node | undefined, ranges: readonly RespArgument[], target: string): Promise<void> {
    if (source !== undefined)
      await this.#send(source, 'CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', ...ranges, 'NODE', target);
  }

  async #send(node: Node, ...command: RespArgument[]): Promise<void> {
    await this.cluster.order(node, ...command);
    await sleep(RETRY_MS);
  }

  /** Calls `isDone` with the view of `viewer`, or else of any running node. */
  #repeat(
    hang: string,
    viewer: Node | undefined,
    isDone: (view: View, asked: Node) => Promise<boolean>,
  ): Promise<void> {
    const { cluster, random } = this;
    return eventually(
      () => hang,
      cluster.settings.patienceMs,
      async () => {
        const asked = viewer ?? random.pick(cluster.nodes);
        const reply = asked.busy ? undefined : await asked.process.send('CLUSTER', 'NODES');
        return typeof reply === 'string' && isDone(new View(cluster, reply), asked);
      },
    );
  }
}
