/** A cluster of two primaries, and a client that follows its redirections. */
import { freePort } from '../support/kvasir-process.js';
import { RespError, type RespValue } from '../support/resp-client.js';
import { DATABASES, TAGS } from './dataset.js';
import { CLUSTER_INDEX, checkIndex, SCHEMA } from './indexes.js';
import { errorCode, type Operation, send } from './operation.js';
import { waitForReplica } from './replica.js';
import type { Round } from './round.js';
import { parseInfo, type Server, TIMEOUT_MS, waitFor } from './server.js';
import { type Outcome, withoutRefused } from './shadow.js';
import { keysOf } from './state.js';

/** The node timeout is long, so that neither a stall nor a loaded machine causes a failover. */
async function nodeOptions(): Promise<string[]> {
  return [
    ...['--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`, '--cluster-databases', '16'],
    ...['--cluster-node-timeout', `${TIMEOUT_MS}`, '--cluster-ping-interval', '100', '--appendonly', 'yes'],
  ];
}

export const nodeId = async (node: Server): Promise<string> => String(await node.call('CLUSTER', 'MYID'));
export const slotOf = async (node: Server, tag: string): Promise<number> =>
  Number(await node.call('CLUSTER', 'KEYSLOT', tag));

async function meet(node: Server, other: Server): Promise<void> {
  await node.call('CLUSTER', 'MEET', '127.0.0.1', other.port, (await other.parameter('cluster-port'))!);
}

/**
 * A script that deletes keys by pattern. The reference server (shadow.ts) is standalone and has no slots, so
 * it runs this script in place of CLUSTER FLUSHSLOT.
 */
const DELETE_MATCHING = `for _, db in ipairs({${DATABASES}}) do
  server.call('SELECT', db)
  for _, key in ipairs(server.call('KEYS', ARGV[1])) do server.call('DEL', key) end
end`;

/** While a slot moves key by key, a node refuses commands and scripts whose keys may be on the other node. */
const SPLIT_SLOT_REFUSAL = /^TRYAGAIN |access a non local key/;

type SlotRange = [first: number, last: number, primary: [host: string, port: number]];

async function slotMap(node: Server): Promise<{ first: number; last: number; port: number }[]> {
  return ((await node.call('CLUSTER', 'SLOTS')) as SlotRange[]).map(([first, last, [, port]]) => ({
    first,
    last,
    port,
  }));
}

export class Cluster {
  /** The client's view: the node that last served each tag without ASKING. */
  readonly #routes = new Map<string, Server>();

  private constructor(
    private readonly round: Round,
    readonly nodes: readonly [Server, Server],
  ) {}

  /** The first node starts with all the data. */
  static async start(round: Round): Promise<Cluster> {
    const first = await round.startSubject(await nodeOptions());
    const second = await round.startSubject(await nodeOptions());
    const cluster = new Cluster(round, [first, second]);
    for (const [i, node] of cluster.nodes.entries()) await node.call('CLUSTER', 'SET-CONFIG-EPOCH', i + 1);
    await first.call('CLUSTER', 'ADDSLOTSRANGE', 1, 16383);
    await second.call('CLUSTER', 'ADDSLOTS', 0);
    await meet(first, second);
    await cluster.waitForAgreement();
    return cluster;
  }

  /**
   * Makes the workload follow redirections. Call this before the first slot moves. Until then the workload is
   * pipelined to the first node, which is faster.
   */
  followRedirections(): void {
    this.round.execute = (operations) => this.#execute(operations);
  }

  /** Gives each database a search index, which both nodes must answer from as the keys are after each step. */
  async watchIndexes(): Promise<void> {
    // A flush of both nodes drops an index.
    const create = async (db: number) => {
      await Promise.all(this.nodes.map((node) => node.call('SELECT', db)));
      await this.nodes[1].call('FT._CREATEIFNX', CLUSTER_INDEX, ...SCHEMA);
    };
    for (const db of DATABASES) await create(db);
    this.round.checkStep = async (state) => {
      await this.waitForAgreement();
      for (const db of DATABASES) {
        await create(db);
        for (const node of this.nodes)
          await checkIndex(
            (...args) => node.call(...args),
            CLUSTER_INDEX,
            keysOf(state, db),
            () => true,
          );
      }
    };
  }

  async addReplica(primary: Server): Promise<Server> {
    const replica = await this.round.createServer('replica', await nodeOptions()).start();
    // The scenarios rely on fixed roles. Without this, a primary that restarts without keys would hand its
    // shard over to the replica.
    await replica.configure({ 'cluster-replica-no-failover': 'yes' });
    for (const node of this.nodes) await meet(replica, node);
    const id = await nodeId(primary);
    await waitFor(
      'the replica to join',
      async () => (await replica.control.send('CLUSTER', 'REPLICATE', id)) === 'OK',
    );
    await replica.call('READONLY');
    await waitForReplica(primary, replica);
    return replica;
  }

  /** Waits until the primaries and `others` are up and agree on the slot owners and the epoch. */
  waitForAgreement(...others: Server[]): Promise<void> {
    return waitFor('the nodes to agree', async () => {
      const views = new Set<string>();
      for (const node of [...this.nodes, ...others]) {
        const info = parseInfo(await node.call('CLUSTER', 'INFO'));
        if (info.cluster_state !== 'ok') return false;
        for (const tag of TAGS) {
          const reply = await node.control.send('EXISTS', tag);
          if (reply instanceof RespError && reply.message.startsWith('CLUSTERDOWN')) return false;
        }
        views.add(JSON.stringify([info.cluster_current_epoch, await slotMap(node)]));
      }
      return views.size === 1;
    });
  }

  async tagsOf(node: Server): Promise<string[]> {
    const owned = (await slotMap(node)).filter(({ port }) => port === node.port);
    const slots = await Promise.all(TAGS.map((tag) => slotOf(node, tag)));
    return TAGS.filter((_, i) => owned.some(({ first, last }) => first <= slots[i]! && slots[i]! <= last));
  }

  /**
   * Returns one CLUSTER FLUSHSLOT operation per hash tag. Each is a transaction with an EXISTS, whose key
   * causes a redirection to the slot's owner.
   */
  slotFlushes(): Promise<Operation[]> {
    return Promise.all(
      TAGS.map(async (tag) => {
        const args = ['CLUSTER', 'FLUSHSLOT', `${await slotOf(this.nodes[0], tag)}`];
        const mirror = (): string[] => ['EVAL', DELETE_MATCHING, '0', `${tag}*`];
        return {
          db: 0,
          tag,
          calls: [
            { args: ['EXISTS', tag], keys: [tag] },
            { args, keys: [], mirror },
          ],
        };
      }),
    );
  }

  /** The node with most of the tags, then the other one. */
  async sourceAndTarget(): Promise<readonly [Server, Server]> {
    const [first, second] = this.nodes;
    return 2 * (await this.tagsOf(first)).length >= TAGS.length ? [first, second] : [second, first];
  }

  /**
   * Different slots run concurrently. The operations of one slot are not pipelined, because a redirection
   * would reorder them.
   */
  async #execute(operations: readonly Operation[]): Promise<Outcome[]> {
    const outcomes: Outcome[] = [];
    await Promise.all(
      TAGS.map(async (tag) => {
        for (const operation of operations.filter((candidate) => candidate.tag === tag)) {
          const outcome = { operation, replies: await this.#route(operation) };
          const accepted = this.round.usesMigrate ? withoutRefused(outcome, SPLIT_SLOT_REFUSAL) : outcome;
          if (accepted.replies.length > 0) outcomes.push(accepted);
        }
      }),
    );
    await Promise.all(outcomes.map((outcome) => this.round.shadow.repeat(outcome)));
    return outcomes;
  }

  async #route(operation: Operation): Promise<RespValue[]> {
    const deadline = performance.now() + TIMEOUT_MS;
    let node = this.#routes.get(operation.tag) ?? this.nodes[0];
    let code = '';
    for (;;) {
      const replies = await send(node.data, operation, code === 'ASK');
      code = errorCode(replies[0]);
      if ((code !== 'MOVED' && code !== 'ASK') || performance.now() > deadline) return replies;
      node = this.nodes.find(({ port }) => (replies[0] as RespError).message.endsWith(`:${port}`))!;
      if (code === 'MOVED') this.#routes.set(operation.tag, node);
    }
  }
}
