/**
 * Records in nodes.conf which of a node's databases are whole. A database that changed its kind would have its keys in other
 * slots, which other shards own.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  type DatabaseLayout,
  firstDisputedDatabase,
  hasWholeDatabases,
  NO_WHOLE_DATABASE,
} from '../base/whole-databases.js';
import type { Config } from '../config/config.js';
import type { SavedCluster } from './view/nodes-conf.js';

export function configuredLayout(config: Config): DatabaseLayout {
  return { count: config.int('cluster-databases'), firstWhole: config.int('first-whole-database') };
}

export class DatabaseRecord {
  /** The layout with which the node has last served. Undefined if its file has no record. */
  #recorded: DatabaseLayout | undefined;
  /** The node has no slot and knows no other node, so no key depends on its layout. */
  readonly isUnused: boolean;

  /** `saved` is null for a new node. */
  constructor(
    readonly layout: DatabaseLayout,
    saved: Pick<SavedCluster, 'databases' | 'nodes'> | null,
  ) {
    this.#recorded = saved === null ? layout : saved.databases;
    this.isUnused = saved === null || (saved.nodes.length === 1 && saved.nodes[0]!.slots.length === 0);
  }

  /** Whether the node has not served a whole database before, and now has some. */
  get isIntroducing(): boolean {
    return hasWholeDatabases(this.layout) && !hasWholeDatabases(this.#recorded);
  }

  /** Why the node cannot start, or null. */
  get refusal(): string | null {
    if (this.isUnused) return null;
    const recorded = this.#recorded;
    if (recorded === undefined) {
      return this.isIntroducing
        ? `This node has no whole database, so start it with first-whole-database ${NO_WHOLE_DATABASE}. Once it has run this release in a durable cluster, a higher cluster-databases can add whole databases.`
        : null;
    }
    const db = firstDisputedDatabase(recorded, this.layout);
    if (db === null) return null;
    const remedy = hasWholeDatabases(recorded)
      ? `${recorded.firstWhole}`
      : `${NO_WHOLE_DATABASE}, or with ${recorded.count} and a higher cluster-databases`;
    return `first-whole-database ${this.layout.firstWhole} would change the slots of the keys in database ${db}. Start this node with first-whole-database ${remedy}.`;
  }

  /** The controller has accepted the layout. Returns whether nodes.conf must be saved before the node serves. */
  accept(): boolean {
    if (this.#recorded === this.layout) return false;
    const isChanged = !isDeepStrictEqual(this.#recorded, this.layout);
    this.#recorded = this.layout;
    return isChanged;
  }

  /** For nodes.conf. A node under gossip leaves the file as Valkey writes it. */
  vars(isControlled: boolean): string {
    const recorded = this.#recorded;
    if (recorded === undefined || !(isControlled || hasWholeDatabases(recorded))) return '';
    return ` databases ${recorded.count}${hasWholeDatabases(recorded) ? ` firstWholeDatabase ${recorded.firstWhole}` : ''}`;
  }
}
