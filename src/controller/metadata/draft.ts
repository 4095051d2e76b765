/** Collects the effects of a batch of changes on top of the committed state, which stays untouched. */
import { check } from '../../base/check.js';
import type { Header, Metadata, Move, NodeRecord, Patch, ShardRecord, Users, Write } from './state.js';

class Overlay<Record extends { readonly id: string }> {
  readonly #changes = new Map<string, Record | null>();

  constructor(private readonly base: ReadonlyMap<string, Record>) {}

  get(id: string): Record | undefined {
    const changed = this.#changes.get(id);
    return changed === undefined ? this.base.get(id) : (changed ?? undefined);
  }

  get all(): Record[] {
    if (this.#changes.size === 0) return [...this.base.values()];
    const records: Record[] = [];
    for (const record of this.base.values()) if (!this.#changes.has(record.id)) records.push(record);
    for (const record of this.#changes.values()) if (record !== null) records.push(record);
    return records;
  }

  /** The new and changed records. */
  get written(): Record[] {
    return [...this.#changes.values()].filter((record) => record !== null);
  }

  put(record: Record): void {
    this.#changes.set(record.id, record);
  }

  delete(id: string): void {
    this.#changes.set(id, null);
  }

  write(writes: readonly Write<Record>[]): void {
    for (const write of writes) {
      if (typeof write === 'string') this.delete(write);
      else if ('id' in write) this.put(write);
      else if (this.get(write[0]) !== undefined) this.put({ ...this.get(write[0])!, ...write[1] });
    }
  }

  get changes(): Write<Record>[] {
    return [...this.#changes].map(([id, record]) => {
      const old = this.base.get(id);
      if (record === null || old === undefined) return record ?? id;
      const fields = Object.entries(record).filter(([name, value]) => value !== old[name as keyof Record]);
      return [id, Object.fromEntries(fields) as Partial<Record>];
    });
  }
}

export class Draft {
  header: Header;
  users: Users | null;
  readonly nodes: Overlay<NodeRecord>;
  readonly shards: Overlay<ShardRecord>;
  readonly moves: Overlay<Move>;

  constructor(private readonly base: Metadata) {
    this.header = base.header;
    this.users = base.users;
    this.nodes = new Overlay(base.nodes);
    this.shards = new Overlay(base.shards);
    this.moves = new Overlay(base.moves);
  }

  /** The index of the entry that this becomes. */
  get index(): number {
    return this.base.index + 1;
  }

  write({ nodes, shards, moves }: Patch): void {
    this.nodes.write(nodes);
    this.shards.write(shards);
    this.moves.write(moves);
  }

  shardOf(node: NodeRecord): ShardRecord {
    return this.shards.get(node.shard)!;
  }

  updateNode(id: string, fields: Partial<NodeRecord>): void {
    const old = this.nodes.get(id)!;
    const node = { ...old, ...fields };
    check(node.incarnation >= old.incarnation, "a node's incarnation only advances");
    check(
      node.shard === old.shard || node.incarnation > old.incarnation,
      'a node changes its shard as a new incarnation',
    );
    this.nodes.put(node);
  }

  /** Raises the version, which makes requests stale. A new term also closes the shard's moves. */
  updateShard(id: string, fields: Partial<ShardRecord>): void {
    const old = this.shards.get(id)!;
    const shard = { ...old, ...fields, version: Math.max(old.version, fields.version ?? 0) + 1 };
    this.shards.put(shard);
    if (shard.term !== old.term) this.closeMoves(({ source, target }) => source === id || target === id);
  }

  closeMoves(matches: (move: Move) => boolean): void {
    for (const move of this.moves.all) if (matches(move)) this.moves.delete(move.id);
  }

  nextEpoch(): number {
    this.header = { ...this.header, epoch: this.header.epoch + 1 };
    return this.header.epoch;
  }

  /** Null if nothing has changed. */
  get patch(): Patch | null {
    const header = this.header === this.base.header ? null : this.header;
    const [nodes, shards, moves] = [this.nodes.changes, this.shards.changes, this.moves.changes];
    if (this.users !== this.base.users) return { header, nodes, shards, moves, users: this.users };
    if (header === null && nodes.length + shards.length + moves.length === 0) return null;
    return { header, nodes, shards, moves };
  }
}
