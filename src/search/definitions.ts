/**
 * Keeps the index definitions of a database equal on all shards. They have one version, and the highest among the owners of
 * slots wins. The owner of slot 0 decides the order of changes. See docs/internals/search.md.
 */
import { ReplyError } from '../base/reply-reader.js';
import { NodeError } from '../client/errors.js';
import type { ClusterView } from '../cluster/view/cluster-view.js';
import type { ClusterNode } from '../cluster/view/node.js';
import type { NativeServer } from '../native/addon.js';
import { COUNTER_DIGITS } from '../native/index-version.js';
import { Attempts } from './attempts.js';
import type { Links } from './links.js';
import { Shards } from './shards.js';

/** The version of a database that has had no definitions since it was flushed. */
export const NO_VERSION = '0'.repeat(2 * COUNTER_DIGITS);

interface Agreement {
  readonly version: string;
  readonly owners: readonly ClusterNode[];
}

/** Its methods throw ReplyError and NodeError. */
export class Definitions {
  readonly #shards: Shards;

  constructor(
    private readonly links: Links,
    private readonly view: () => ClusterView,
    private readonly native: NativeServer,
    private readonly db: number,
  ) {
    this.#shards = new Shards(links, view, db);
  }

  get #localVersion(): string {
    return this.native.cluster.indexVersion(this.db);
  }

  /** Gives the newest definitions to all owners of slots, to this node, and to `other`. */
  async synchronize(other?: ClusterNode): Promise<Agreement> {
    for (const attempts = new Attempts(this.links.patienceMs); ;) {
      const shares = await this.#shards.versions();
      const newest = shares.reduce((a, b) => (b.content > a.content ? b : a));
      const version = newest.content;
      const behind = new Set(shares.filter(({ content }) => content !== version).map(({ node }) => node));
      if (other !== undefined) behind.add(other);
      // A replica gets them from its primary.
      const { myself } = this.view();
      if (this.#localVersion !== version) behind.add(myself.primary ?? myself);
      const isCopied = behind.size === 0 || (await this.#copy(newest.node, version, [...behind]));
      const owners = [...new Set(shares.map(({ node }) => node))];
      if (isCopied && this.#localVersion === version) return { version, owners };
      await attempts.failed("This node does not have the cluster's index definitions yet");
    }
  }

  /**
   * Runs a command that changes definitions on every shard. False: nothing was changed, because `isAuthorized` has returned
   * false for the definitions that the command would have changed.
   */
  async change(command: readonly string[], isAuthorized: () => boolean): Promise<boolean> {
    for (const attempts = new Attempts(this.links.patienceMs); ;) {
      // It is found before the versions are read, so these include every change that a former one has decided.
      const decider = (await this.#shards.versions([[0, 0]]))[0]!.node;
      const { version, owners } = await this.synchronize();
      if (this.#localVersion !== version) continue;
      if (!isAuthorized()) return false;
      // After a flush the counter starts anew. The date keeps it above that of a node that was not flushed.
      const counter = Math.max(Number.parseInt(version.slice(0, COUNTER_DIGITS), 16) + 1, Date.now());
      const change = [version, counter, ...command];
      if ((await this.#acceptWrites(owners, command)) && (await this.#decide(decider, change))) {
        // The change has taken effect: a shard that misses it is brought up to date before it answers a query.
        const others = new Set([...owners, this.view().myself]);
        others.delete(decider);
        await Promise.allSettled(
          [...others].map((node) => this.links.ask(node, this.db, ['FT._SHARDWRITE', 'APPLY', ...change])),
        );
        return true;
      }
      await attempts.failed('The index definitions keep changing');
    }
  }

  /** Gives this node's definitions to a node that has older ones, or no slots. */
  async offer(node: ClusterNode): Promise<void> {
    const definitions = this.native.cluster.indexDefinitions(this.db);
    await this.links.ask(node, this.db, ['FT._SHARDWRITE', 'INSTALL', this.#localVersion, definitions]);
  }

  /** Drops this node's definitions, unless it has slots. */
  async forget(): Promise<void> {
    await this.links.ask(this.view().myself, this.db, ['FT._SHARDWRITE', 'INSTALL', NO_VERSION, '']);
  }

  /**
   * Throws the error of an owner that refuses writes, because it would miss the change and then fail every query. No node has the
   * empty version, so this request changes nothing. False: an owner has become a replica.
   */
  async #acceptWrites(owners: readonly ClusterNode[], command: readonly string[]): Promise<boolean> {
    return this.#askPrimaries(owners, ['FT._SHARDWRITE', 'APPLY', '', '1', ...command]);
  }

  async #decide(decider: ClusterNode, change: readonly (string | number)[]): Promise<boolean> {
    try {
      return (await this.links.askOnce(decider, this.db, ['FT._SHARDWRITE', 'DECIDE', ...change])) !== null;
    } catch (error) {
      if (isDemoted(error)) return false;
      if (!(error instanceof NodeError)) throw error;
      throw new ReplyError(`ERR The command may or may not have taken effect: ${error.message}`);
    }
  }

  /** False: the source or a target has changed meanwhile. */
  async #copy(source: ClusterNode, version: string, targets: readonly ClusterNode[]): Promise<boolean> {
    const reply = await this.links.ask(source, this.db, ['FT._SHARDREAD', 'DEFINITIONS']);
    if (!Array.isArray(reply) || reply[0] !== version) return false;
    return this.#askPrimaries(targets, ['FT._SHARDWRITE', 'INSTALL', version, `${reply[1]}`]);
  }

  /** False: one of them has become a replica. */
  async #askPrimaries(targets: readonly ClusterNode[], request: readonly string[]): Promise<boolean> {
    try {
      await Promise.all(targets.map((node) => this.links.ask(node, this.db, request)));
      return true;
    } catch (error) {
      if (isDemoted(error)) return false;
      throw error;
    }
  }
}

const isDemoted = (error: unknown) => error instanceof ReplyError && error.code === 'READONLY';
