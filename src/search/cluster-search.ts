/**
 * Runs the FT.* commands that a cluster node receives on all shards. The native handler checks a command, calls run(), and
 * runs again with the answer: see native/core/search/commands/coordinator.cc and docs/internals/search.md.
 */

import { monotonicMs } from '../base/clock.js';
import type { Log } from '../base/log.js';
import { ErrorReply, OK, Raw, type Reply } from '../base/reply.js';
import { ReplyError } from '../base/reply-reader.js';
import { slotOfWholeDatabase } from '../base/whole-databases.js';
import { NodeError } from '../client/errors.js';
import type { ClusterNode } from '../cluster/view/node.js';
import { isWhole } from '../config/databases.js';
import { INDEX_CHANGED_ERROR, SEARCH_ABANDONED_ERROR, SEARCH_TIMEOUT_ERROR } from '../native/constants.js';
import { Attempts } from './attempts.js';
import { Definitions, NO_VERSION } from './definitions.js';
import { type IsWanted, type LinkDependencies, Links } from './links.js';
import { decodeStrings, encodeString } from './records.js';
import { DefinitionsDiffer, Shards, type Share } from './shards.js';

/** A command is checked at most this often against newer definitions. */
const MAX_CHECKS = 100;
const TIMEOUT = new ErrorReply(SEARCH_TIMEOUT_ERROR);
const REDIRECTIONS = ['MOVED', 'ASK', 'TRYAGAIN'];

export interface SearchDependencies extends LinkDependencies {
  readonly log: Log;
}

/** Null: this node now has the newest definitions, and the command must be checked against them. */
type Outcome = Reply | null;

export class ClusterSearch {
  readonly #deps: SearchDependencies;
  readonly #links: Links;
  /** This node's changes of definitions run one at a time. */
  #lastChange: Promise<unknown> = Promise.resolve();
  /** The offers that are under way, by node ID and database. */
  readonly #offers = new Set<string>();

  constructor(deps: SearchDependencies) {
    this.#deps = deps;
    this.#links = new Links(deps);
  }

  /** `request` is the operation, the number of earlier checks, the timeout in ms or 0, and the command. */
  async run(clientId: number, db: number, request: readonly string[]): Promise<Reply> {
    const [operation, checks, timeoutMs, ...command] = request;
    if (Number(checks) >= MAX_CHECKS) return new ErrorReply('TRYAGAIN The index definitions keep changing');
    const { native } = this.#deps;
    const beganAt = monotonicMs();
    let isAnswered = false;
    const isWanted = () =>
      !isAnswered && !native.cluster.isQueryAbandoned(clientId, Math.floor(monotonicMs() - beganAt));
    // At the age of 0, a client that has only shut down its sending side still counts.
    const isConnected = () => !native.cluster.isQueryAbandoned(clientId, 0);
    try {
      const work = this.#perform(operation!, db, command, operation === 'delete' ? isConnected : isWanted);
      const outcome = await withTimeout(work, Number(timeoutMs));
      return outcome ?? new Raw(`S${Number(checks) + 1}`);
    } catch (error) {
      if (error instanceof ReplyError) return new ErrorReply(error.message);
      if (error instanceof NodeError)
        return new ErrorReply(`CLUSTERDOWN A shard does not answer: ${error.message}`);
      throw error;
    } finally {
      isAnswered = true;
    }
  }

  /** Slots are about to move to the node. Should they be our last, the definitions would otherwise be lost. */
  offerDefinitions(node: ClusterNode): void {
    const { boundary, config, log, native } = this.#deps;
    for (let db = 0; db < config.int('cluster-databases'); db++) {
      const key = `${node.id} ${db}`;
      // The indexes of a whole database move with its slot.
      if (isWhole(config, db) || native.cluster.indexVersion(db) === NO_VERSION || this.#offers.has(key))
        continue;
      this.#offers.add(key);
      const offer = this.#definitions(db)
        .offer(node)
        .catch((error: unknown) => {
          if (!(error instanceof ReplyError || error instanceof NodeError)) throw error;
          log.warning(
            `Cannot send the search indexes of database ${db} to node ${node.id}: ${error.message}`,
          );
        });
      boundary.watch(
        'sending search indexes',
        'continue',
        offer.finally(() => this.#offers.delete(key)),
      );
    }
  }

  /**
   * The node has left its cluster. In another one its definitions could be the newest, and would replace all others. Null if it
   * has none.
   */
  forgetDefinitions(): Promise<unknown> | null {
    const { boundary, config, log, native } = this.#deps;
    const indexed = Array.from({ length: config.int('cluster-databases') }, (_, db) => db).filter(
      (db) => native.cluster.indexVersion(db) !== NO_VERSION,
    );
    // The indexes of a whole database go with its slot.
    native.cluster.sweep(indexed.filter((db) => isWhole(config, db)).map(slotOfWholeDatabase));
    const databases = indexed.filter((db) => !isWhole(config, db));
    const forget = (db: number) =>
      this.#definitions(db)
        .forget()
        .catch((error: unknown) => {
          if (!(error instanceof ReplyError || error instanceof NodeError)) throw error;
          log.warning(`Cannot drop the search indexes of database ${db}: ${error.message}`);
        });
    if (databases.length === 0) return null;
    const forgotten = Promise.all(databases.map(forget));
    boundary.watch('dropping search indexes', 'continue', forgotten);
    return forgotten;
  }

  close(): void {
    this.#links.close();
  }

  #definitions(db: number): Definitions {
    return new Definitions(this.#links, this.#deps.view, this.#deps.native, db);
  }

  #shards(db: number, query?: IsWanted): Shards {
    return new Shards(this.#links, this.#deps.view, db, query);
  }

  async #perform(
    operation: string,
    db: number,
    command: readonly string[],
    isWanted: IsWanted,
  ): Promise<Outcome> {
    const digests = () => command.slice(1, 3).map((name) => this.#deps.native.cluster.indexDigest(db, name));
    // The native handler has checked the client's permissions for these indexes.
    const checked = digests();
    const isUnchanged = () => digests().every((digest, i) => digest === checked[i]);
    const [digest = ''] = checked;
    try {
      if (operation === 'query') {
        const shares = await this.#shards(db, isWanted).parts(digest, command);
        return new Raw(
          shares.reduce((all, { content }) => all + encodeString(content), `P${encodeString(digest)}`),
        );
      }
      if (operation === 'sync') {
        await this.#definitions(db).synchronize();
        return null;
      }
      const deletes = operation === 'delete' && digest !== '';
      if (deletes) await this.#deleteDocuments(db, digest, command[1]!, isWanted);
      const change = this.#lastChange.then(() => this.#definitions(db).change(command, isUnchanged));
      this.#lastChange = change.catch(() => {});
      if (await change) return OK;
      if (deletes) throw new ReplyError(INDEX_CHANGED_ERROR);
      return null;
    } catch (error) {
      if (!(error instanceof DefinitionsDiffer)) throw error;
      await this.#definitions(db).synchronize(error.node);
      return null;
    }
  }

  /**
   * Deletes as a client would, so that each deletion follows its slot's migration. Once it has begun, the command must not be
   * checked and run again: by then its name may stand for another index.
   */
  async #deleteDocuments(db: number, digest: string, index: string, isWanted: IsWanted): Promise<void> {
    const links = this.#links;
    const verb = this.#deps.config.bool('lazyfree-lazy-user-del') ? 'UNLINK' : 'DEL';
    let attempts = new Attempts(links.patienceMs);
    for (let hasBegun = false; ; hasBegun = true) {
      let shares: Share[];
      try {
        // A part has a byte that tells whether the shard has more documents, and then some keys.
        shares = await this.#shards(db).parts(digest, ['ft.dropindex', index]);
      } catch (error) {
        if (!hasBegun || !(error instanceof DefinitionsDiffer)) throw error;
        await this.#definitions(db).synchronize(error.node);
        if (this.#deps.native.cluster.indexDigest(db, index) !== digest)
          throw new ReplyError(INDEX_CHANGED_ERROR);
        await attempts.failed('The index definitions keep changing');
        continue;
      }
      if (!isWanted()) throw new ReplyError(SEARCH_ABANDONED_ERROR);
      const redirected = await Promise.all(
        shares.map(async ({ node, content }) => {
          const requests = decodeStrings(content.slice(1)).flatMap((key) => [['ASKING'], [verb, key]]);
          const errors = (await links.pipeline(node, db, requests)).filter(
            (reply) => reply instanceof ReplyError,
          );
          const failure = errors.find(({ code }) => !REDIRECTIONS.includes(code));
          if (failure !== undefined) throw links.explain(node, failure);
          return errors.length > 0;
        }),
      );
      if (redirected.includes(true)) await attempts.failed('Some documents are in slots that keep moving');
      else if (shares.every(({ content }) => content.startsWith('\0'))) return;
      else attempts = new Attempts(links.patienceMs);
    }
  }
}

function withTimeout(work: Promise<Outcome>, timeoutMs: number): Promise<Outcome> {
  if (timeoutMs === 0) return work;
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, timeoutMs, TIMEOUT).unref();
    work.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
