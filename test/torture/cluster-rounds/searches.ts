/** A search index on the hashes that the workloads write, queried on random nodes during the faults. */

import { setTimeout as sleep } from 'node:timers/promises';
import { isWholeDatabase, slotOfWholeDatabase } from '../../../src/base/whole-databases.js';
import type { Random } from '../../interop/differential/random.js';
import { RespError, type RespValue } from '../../support/resp-client.js';
import { CLUSTER_INDEX, checkIndex, SCHEMA } from '../indexes.js';
import { keysOf, type State } from '../state.js';
import { Finding } from '../walk/process.js';
import type { Cluster, Node } from './cluster.js';
import { isDurable } from './plan.js';
import type { View } from './settle.js';

const PAUSE_MS = 200;
const QUERY = ['FT.SEARCH', CLUSTER_INDEX, '*', 'NOCONTENT', 'LIMIT', 0, 10_000, 'TIMEOUT', 1000];

export class Searches {
  #isCreated = false;
  /** Those of the last checkpoint. None is ever deleted. */
  #documents: string[] = [];

  constructor(
    private readonly cluster: Cluster,
    private readonly database: number,
  ) {}

  /** The nodes that answer queries. Only its owner serves a whole database. */
  #answering(view: View): Node[] {
    const { nodes, plan } = this.cluster;
    return isWholeDatabase(plan.firstWhole, this.database)
      ? [view.ownerOf(slotOfWholeDatabase(this.database))!]
      : nodes.filter(({ isWitness }) => !isWitness);
  }

  /** Only a durable cluster must keep the index. */
  async create(view: View): Promise<void> {
    const { process } = this.#answering(view).find((node) => view.primaries.includes(node))!;
    if (this.#isCreated && isDurable(this.cluster.settings.mode)) return;
    // Not on the control connection, because a group's demoted primary closes those that have written.
    const client = await process.connect();
    const replies = await client
      .pipeline([
        ['SELECT', this.database],
        ['FT._CREATEIFNX', CLUSTER_INDEX, 'PREFIX', 1, '{', ...SCHEMA],
      ])
      .finally(() => client.close());
    const error = replies.find((reply) => reply instanceof RespError);
    if (error) throw new Error(`the index is not created: ${error.message}`);
    this.#isCreated = true;
  }

  /** @throws unless every node's answers agree with the keys */
  async check(view: View, state: State, isWanted: (key: string) => boolean): Promise<void> {
    const scan = keysOf(state, this.database);
    for (const { process } of this.#answering(view)) {
      await process.call('SELECT', this.database);
      await checkIndex((...args) => process.call(...args), CLUSTER_INDEX, scan, isWanted);
    }
    this.#documents = [...scan].flatMap(([key, { type }]) =>
      type![0] === 'hash' && key.startsWith('{') ? key : [],
    );
  }

  /** An answer is an error, or has each document once. */
  async run(random: Random, stop: AbortSignal): Promise<void> {
    for (; !stop.aborted; await sleep(random.int(0, PAUSE_MS))) {
      const node = random.pick(this.cluster.nodes);
      const reply = await this.#ask(node).catch(() => undefined);
      if (reply instanceof RespError && /internal error|damaged/.test(reply.message))
        throw new Finding(`${node.name}: FT.SEARCH: ${reply.message}`);
      if (!Array.isArray(reply)) continue;
      const [total, ...keys] = reply;
      if (new Set(keys).size !== total) throw new Finding(`${node.name} counts a key twice: ${reply}`);
      const missed = this.#documents.find((key) => !keys.includes(key));
      if (missed !== undefined && isDurable(this.cluster.settings.mode))
        throw new Finding(`a search on ${node.name} misses ${missed}`);
    }
  }

  async #ask({ process }: Node): Promise<RespValue | undefined> {
    const client = await process.connect();
    const [selected, reply] = await client
      .pipeline([['SELECT', this.database], QUERY])
      .finally(() => client.close());
    return selected === 'OK' ? reply : undefined;
  }
}
