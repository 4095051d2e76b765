/** A controller's state, changed only by its rules. After each change the invariants of the state are verified. */
import { expect } from 'vitest';
import { NOTHING_ANNOUNCED } from '../../../src/base/announced.js';
import type { Change, Command, Refusal } from '../../../src/controller/metadata/changes.js';
import { type Founder, found } from '../../../src/controller/metadata/cluster-rules.js';
import { Draft } from '../../../src/controller/metadata/draft.js';
import { decide } from '../../../src/controller/metadata/rules.js';
import {
  type Description,
  type Health,
  type Image,
  Metadata,
  type NodeRecord,
  type ShardRecord,
} from '../../../src/controller/metadata/state.js';
import { findInconsistency, fits } from '../../../src/controller/metadata/verify.js';

export function founder(id: string): Founder {
  const address = { ip: '10.0.0.1', busPort: 16379, tcpPort: 6379, tlsPort: 0, announced: NOTHING_ANNOUNCED };
  const settings = { file: 'file', durable: true, leaving: false, noFailover: false, priority: 0 };
  return { id, process: `${id}1`, description: { ...address, ...settings } };
}

/** Nodes are named by one letter, and a string names several. */
export class Topology {
  readonly state: Metadata;

  constructor(image: Image) {
    this.state = new Metadata(image);
  }

  /** Shard i has the slots from 100 * i to 100 * i + 99. Its first node leads, names it in upper case, and all are in sync. */
  static of(...shards: string[]): Topology {
    const founding = shards.map((ids, i) => ({
      id: ids[0]!.toUpperCase(),
      nodes: [...ids].map(founder),
      epoch: i + 1,
      slots: [[100 * i, 100 * i + 99] as const],
    }));
    const header = { cluster: shards.join(), createdAt: 0, epoch: shards.length };
    const topology = new Topology(found(header, founding[0]!.nodes[0]!, founding));
    for (const ids of shards) topology.ask(ids[0]!, topology.setInSync(ids));
    return topology;
  }

  node(id: string): NodeRecord {
    return this.state.nodes.get(id)!;
  }

  shardOf(id: string): ShardRecord {
    return this.state.shardOf(id)!;
  }

  /** The primary or `-`, the members and the candidates of this node's shard. */
  roles(id: string): string {
    const { led, primary, inSync, candidates } = this.shardOf(id);
    const text = (ids: readonly string[]) => [...ids].sort().join('');
    return `${led ? primary : '-'} [${text(inSync)}] (${text(candidates)})`;
  }

  edit<T>(run: (draft: Draft) => T): T {
    const draft = new Draft(this.state);
    const result = run(draft);
    expect(draft.patch === null || fits(this.state, [draft.patch])).toBe(true);
    this.state.apply({ index: this.state.index + 1, term: 1, voters: null, data: draft.patch });
    expect(findInconsistency(this.state.image)).toBeNull();
    return result;
  }

  ask(node: string, change: Change, process = this.node(node).process): Refusal {
    return this.edit((draft) => {
      const refusal = decide(draft, { node, process, change });
      if (refusal !== null && change.type !== 'command') expect(draft.patch).toBeNull();
      return refusal;
    });
  }

  order(node: string, command: Command): Refusal {
    return this.ask(node, { type: 'command', number: this.node(node).command + 1, command });
  }

  /** The request of the first of `ids` that the set be `ids`. */
  setInSync(ids: string, belowMinimum = false): Extract<Change, { type: 'set-in-sync' }> {
    const { id, version } = this.shardOf(ids[0]!);
    const replicas = [...ids.slice(1)].map((one) => ({ id: one, incarnation: this.node(one).incarnation }));
    return { type: 'set-in-sync', shard: id, version, replicas, belowMinimum };
  }

  /** A switch within the shard of node `a`, at its current version. */
  switchTo(to: string, term = 1, shard = 'A'): Change {
    return { type: 'switch', shard, term, to, version: this.shardOf('a').version };
  }

  setHealth(id: string, health: Health): void {
    this.edit((draft) => draft.updateNode(id, { health }));
  }

  describe(id: string, fields: Partial<Description>): void {
    this.ask(id, { type: 'describe', description: { ...this.node(id).description, ...fields } });
  }

  start(id: string, replaces = this.node(id).incarnation, process = `${id}${replaces + 1}`): Refusal {
    return this.ask(
      id,
      { type: 'start', description: this.node(id).description, replaces, takesOver: false },
      process,
    );
  }

  restart(ids: string): void {
    for (const id of ids) {
      this.setHealth(id, 'gone');
      expect(this.start(id)).toBeNull();
    }
  }
}
