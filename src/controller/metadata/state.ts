/** The topology of a durable cluster: the result of the committed entries (docs/internals/controller.md). Records are immutable. */

import type { Announced } from '../../base/announced.js';
import { type SlotRange, type Slots, subtract, union } from '../../base/slots.js';
import type { DatabaseLayout } from '../../base/whole-databases.js';
import type { Entry } from '../raft/types.js';

export interface BusAddress {
  readonly ip: string;
  readonly busPort: number;
}

/** What a node says about itself. */
export interface Description extends BusAddress {
  readonly tcpPort: number;
  readonly tlsPort: number;
  readonly announced: Announced;
  /** The random ID of the file with its Raft log. */
  readonly file: string;
  /** It has durable-replication on. */
  readonly durable: boolean;
  /** It is stopping, or cannot write its files. */
  readonly leaving: boolean;
  readonly noFailover: boolean;
  /** cluster-replica-priority; lower is preferred. */
  readonly priority: number;
  /** machine-name, if it is set. */
  readonly machine?: string | undefined;
  /** It has shared-users on. */
  readonly sharesUsers?: boolean | undefined;
  /** Set by every node of a cluster, except those of release 0.10 and earlier. */
  readonly databases?: DatabaseLayout | undefined;
  /** The interval of its pulses, in ms. A record that was rebuilt from nodes.conf, or stored by release 0.3, lacks it. */
  readonly pulse?: number | undefined;
  /** One of its recent fsyncs was slow. */
  readonly slowDisk?: boolean | undefined;
  /** It cannot write its files. */
  readonly failingDisk?: boolean | undefined;
  /** Set by every node of a group, which answers `ask-serving`. */
  readonly confirms?: boolean | undefined;
  /** In a group: failover-sentinel-port, if it is set. */
  readonly sentinelPort?: number | undefined;
  /** In a group: it has replica-announced off. */
  readonly unlisted?: boolean | undefined;
}

/** `gone`: its process is known to be dead. `failed`: it has been silent for the node timeout. */
export type Health = 'up' | 'gone' | 'failed';

export interface NodeRecord {
  readonly id: string;
  readonly description: Description;
  readonly shard: string;
  /** The random ID of the process that holds the node's ID. */
  readonly process: string;
  /** Grows whenever the node's data may have lost writes that it has acknowledged. */
  readonly incarnation: number;
  readonly health: Health;
  /** The cluster that the node first belonged to. CLUSTER RESET changes it, and a merge does not. */
  readonly origin: string;
  /** The number of merges that the node has gone through. */
  readonly merges: number;
  /** The last command of `process` that was decided, and why it was refused. */
  readonly command: number;
  readonly refusal: string | null;
  /** The users with which the node would begin to share (user-rules.ts). */
  readonly usersOffer?: string | undefined;
  /** The version of the shared users that it has saved. */
  readonly usersVersion?: number | undefined;
  /** The last version that it did not save in time. */
  readonly usersMissed?: number | undefined;
}

export interface ShardRecord {
  readonly id: string;
  readonly nodes: readonly string[];
  /** The primary of the term, or of the last term that had one. */
  readonly primary: string;
  /** Whether the term has a primary. */
  readonly led: boolean;
  readonly term: number;
  /** Grows with every change of the record. */
  readonly version: number;
  /** The config epoch that clients see. */
  readonly epoch: number;
  /** The nodes that have every committed write in memory. It includes the primary while `led`. */
  readonly inSync: readonly string[];
  /** Nodes that left `inSync` after the last commit. Each had every committed write, and can be elected if its files still do. */
  readonly candidates: readonly string[];
  /** The replicas that left `inSync` early because they lagged. A primary without other members waits for them. */
  readonly slow?: readonly string[] | undefined;
  /** The last term whose primary was elected for being ahead of a complete copy. It lacks no write, but cannot know that itself. */
  readonly aheadInTerm?: number | undefined;
  readonly slots: Slots;
  /** Slots that an entry has given to another shard. The primary deletes their keys, and no others. */
  readonly ceded: Slots;
  /** After a new generation has begun: the nodes that may know a newer record. The shard does not change until there are none. */
  readonly unconfirmed: readonly string[];
  /** The newest record of an earlier generation that this one continues. */
  readonly inherited: { readonly term: number; readonly version: number };
}

/** An atomic slot migration that may be handed over. `source` and `target` are shards. */
export interface Move {
  readonly id: string;
  readonly source: string;
  readonly target: string;
  readonly slots: Slots;
}

export interface Generation {
  readonly number: number;
  readonly id: string;
}

export interface Contact extends BusAddress {
  readonly id: string;
}

export interface Header {
  readonly cluster: string;
  /** Unix time in ms. It only orders clusters that meet. */
  readonly createdAt: number;
  readonly generation: Generation;
  /** A node has had keys, or several nodes have served all slots. */
  readonly used: boolean;
  /** The highest config epoch. */
  readonly epoch: number;
  /** The most recently removed nodes. */
  readonly forgotten: readonly string[];
  /** The last records of shards that were removed with their only node, with the slots that have stayed unassigned since. */
  readonly stranded: readonly ShardRecord[];
  /** Set by the last entry of the log: gossip continues, or the cluster of this node. */
  readonly successor: 'gossip' | Contact | null;
}

/** The lines of an ACL file, in the order of ACL LIST. */
export type UserLines = readonly string[];

export interface Users {
  /** The index of the entry that made them. */
  readonly version: number;
  /** The node that asked for the last change; '' if there was none. */
  readonly author: string;
  readonly lines: UserLines;
}

/** A new record, the changed fields of an existing one, or the ID of a removed one. */
export type Write<Record> = Record | readonly [id: string, fields: Partial<Record>] | string;

export interface Patch {
  readonly header: Header | null;
  readonly nodes: readonly Write<NodeRecord>[];
  readonly shards: readonly Write<ShardRecord>[];
  readonly moves: readonly Write<Move>[];
  /** Null ends the sharing. */
  readonly users?: Users | null | undefined;
}

export type LogEntry = Entry<Patch>;

/** The whole state as plain data. */
export interface Image {
  readonly index: number;
  readonly voters: readonly string[];
  readonly header: Header;
  readonly nodes: readonly NodeRecord[];
  readonly shards: readonly ShardRecord[];
  readonly moves: readonly Move[];
  readonly users?: Users | undefined;
}

export class Metadata {
  index: number;
  voters: readonly string[];
  header: Header;
  readonly nodes = new Map<string, NodeRecord>();
  readonly shards = new Map<string, ShardRecord>();
  readonly moves = new Map<string, Move>();
  /** Null unless users are shared. */
  users: Users | null = null;
  /** The slots of all shards. */
  assigned: Slots = [];
  #image: Image | null = null;

  constructor(image: Image) {
    this.index = image.index;
    this.voters = image.voters;
    this.header = image.header;
    this.write(image);
  }

  /** The same object until the state changes. */
  get image(): Image {
    const { index, voters, header, nodes, shards, moves } = this;
    this.#image ??= {
      index,
      voters,
      header,
      nodes: [...nodes.values()],
      shards: [...shards.values()],
      moves: [...moves.values()],
      ...(this.users && { users: this.users }),
    };
    return this.#image;
  }

  /** Returns false, and changes nothing, unless the entry is the next one. */
  apply({ index, voters, data }: LogEntry): boolean {
    if (index !== this.index + 1) return false;
    this.#image = null;
    this.index = index;
    this.voters = voters ?? this.voters;
    if (data !== null) this.write(data);
    return true;
  }

  write({ header, nodes, shards, moves, users }: Patch): void {
    if (users !== undefined) this.users = users;
    this.#image = null;
    this.header = header ?? this.header;
    writeRecords(this.nodes, nodes);
    const reassigned = shards.filter((write) => changes(write, 'slots')).map(idOf);
    const before = slotsOfShards(this.shards, reassigned);
    writeRecords(this.shards, shards);
    if (reassigned.length > 0)
      this.assigned = union(subtract(this.assigned, before), slotsOfShards(this.shards, reassigned));
    writeRecords(this.moves, moves);
  }

  shardOf(node: string): ShardRecord | undefined {
    return this.shards.get(this.nodes.get(node)?.shard ?? '');
  }
}

export function idOf(write: Write<{ readonly id: string }>): string {
  return typeof write === 'string' ? write : 'id' in write ? write.id : write[0];
}

/** Whether the write may change the field. */
export function changes<Record extends { readonly id: string }>(
  write: Write<Record>,
  field: keyof Record,
): boolean {
  return typeof write === 'string' || 'id' in write || field in write[1];
}

export interface Records<Record> {
  get(id: string): Record | undefined;
}

export function slotsOfShards(shards: Records<ShardRecord>, ids: readonly string[]): Slots {
  const ranges: SlotRange[] = [];
  for (const id of ids) ranges.push(...(shards.get(id)?.slots ?? []));
  return union(ranges, []);
}

function writeRecords<Record extends { readonly id: string }>(
  records: Map<string, Record>,
  writes: readonly Write<Record>[],
): void {
  for (const write of writes) {
    if (typeof write === 'string') records.delete(write);
    else if ('id' in write) records.set(write.id, write);
    else if (records.has(write[0])) records.set(write[0], { ...records.get(write[0])!, ...write[1] });
  }
}

/** Names a node to an operator. */
export function addressOf({ description: { ip, tcpPort, tlsPort } }: NodeRecord): string {
  return `${ip}:${tcpPort || tlsPort}`;
}

export function voterKey(node: string, file: string): string {
  return `${node}/${file}`;
}

export function nodeOfVoter(key: string): string {
  return key.slice(0, key.indexOf('/'));
}

export function compareGenerations(a: Generation, b: Generation): number {
  return a.number - b.number || Number(a.id > b.id) - Number(a.id < b.id);
}

/** The members of the in-sync set and the candidates: the nodes that have acknowledged every committed write. */
export function holdersOf({ inSync, candidates }: ShardRecord): string[] {
  return [...inSync, ...candidates];
}

/** The nodes whose reports count when this one's host seems lost. Only electable nodes can have a primary replaced. */
export function observersOf(shard: ShardRecord, node: string): string[] {
  return node === shard.primary ? holdersOf(shard).filter((id) => id !== node) : [shard.primary];
}

/** The shard whose primary exchanges pulses with the node. A group's witness has another of its own. */
export function pulsingShardOf(state: Metadata, node: string, isGroup: boolean): ShardRecord | undefined {
  return isGroup ? [...state.shards.values()].find(({ slots }) => slots.length > 0) : state.shardOf(node);
}

export function isLedBy(shard: ShardRecord, node: string): boolean {
  return shard.led && shard.primary === node;
}

/** Config epochs must stay safe integers, even after later increments. */
export const MAX_ASSIGNED_EPOCH = 2 ** 52;
