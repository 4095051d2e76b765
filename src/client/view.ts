/** The cluster as its nodes see it. Every reachable node is queried directly. */
import { parseInfo } from '../base/info-text.js';
import { type Address, formatAddress } from './address.js';
import type { Access, Requester } from './connection.js';
import { NodeError, ToolError } from './errors.js';
import { type NodeState, shortId, stateOf } from './node-state.js';
import { type NodeLine, parseNodes } from './nodes-text.js';
import { ReconnectingConnection } from './reconnecting.js';

/** A reachable node. */
export interface Member extends NodeState {
  readonly address: Address;
  readonly busPort: number;
  readonly connection: Requester;
  /** Its CLUSTER NODES output, including its own line. */
  readonly lines: readonly NodeLine[];
  /** `cluster_slots_in_doubt`; missing if the node does not report it. */
  readonly slotsInDoubt?: number;
}

/** A node that other nodes list, but that does not answer. */
export interface AbsentNode extends NodeState {
  readonly reason: string;
}

export class ClusterView {
  private constructor(
    /** The seed node comes first. */
    readonly members: readonly Member[],
    readonly absent: readonly AbsentNode[],
  ) {}

  /** @throws NodeError if the seed node cannot be queried */
  static async load(seed: Address, access: Access): Promise<ClusterView> {
    const first = await openMember(seed, access);
    const others = first.lines.filter(({ id, flags }) => id !== first.id && !flags.has('handshake'));
    const opened = await Promise.all(others.map((line) => connectMember(line, access)));
    return new ClusterView(
      [first, ...opened.filter((one): one is Member => 'connection' in one)],
      opened.filter((one): one is AbsentNode => 'reason' in one),
    );
  }

  static of(members: readonly Member[]): ClusterView {
    return new ClusterView(members, []);
  }

  /** Calls `run` with a fresh view, and closes the connections afterwards. */
  static async use<T>(seed: Address, access: Access, run: (view: ClusterView) => Promise<T>): Promise<T> {
    const view = await ClusterView.load(seed, access);
    try {
      return await run(view);
    } finally {
      view.close();
    }
  }

  /** Queries all members again, over the same connections. */
  async refresh(): Promise<ClusterView> {
    const members = await Promise.all(this.members.map(({ connection }) => readMember(connection)));
    return new ClusterView(members, this.absent);
  }

  close(): void {
    for (const { connection } of this.members) connection.close();
  }

  get primaries(): Member[] {
    return this.members.filter(({ replica }) => !replica);
  }

  get absentPrimaries(): AbsentNode[] {
    return this.absent.filter(({ replica }) => !replica);
  }

  replicasOf(id: string): Member[] {
    return this.members.filter(({ replica, primaryId }) => replica && primaryId === id);
  }

  member(id: string): Member {
    const member = this.members.find((one) => one.id === id);
    if (member === undefined) throw new ToolError(`node ${id} does not answer`);
    return member;
  }

  /** Finds a node by ID, unique ID prefix or host:port. @throws ToolError */
  find(text: string): Member | AbsentNode {
    const all = [...this.members, ...this.absent];
    const named = this.#idAt(text);
    const found = all.filter(
      ({ id, name }) => name === text || id === named || (text !== '' && id.startsWith(text.toLowerCase())),
    );
    if (found.length === 1) return found[0]!;
    throw new ToolError(
      found.length === 0
        ? `the cluster has no node '${text}'`
        : `'${text}' matches ${found.length} node ids: ${found.map(({ id }) => id).join(', ')}`,
    );
  }

  /**
   * The ID of the node that the members list at this address. This also finds the seed node, which we may
   * have reached under another name.
   */
  #idAt(text: string): string | undefined {
    const lines = this.members.flatMap((member) => member.lines);
    return lines.find(({ address }) => address !== null && formatAddress(address) === text)?.id;
  }

  /** @throws ToolError if the node is not a reachable primary */
  findPrimary(text: string): Member {
    const node = this.find(text);
    if (node.replica) throw new ToolError(`${node.name} is a replica; slots belong to primaries`);
    if (!('connection' in node)) throw new ToolError(`${node.name}: ${node.reason}`);
    return node;
  }
}

/** @throws NodeError */
export async function openMember(address: Address, access: Access): Promise<Member> {
  const connection = await ReconnectingConnection.open(address, access);
  try {
    const member = await readMember(connection);
    connection.verify = async (reopened) => {
      const { id } = await readMember(reopened);
      if (id !== member.id)
        throw new NodeError(member.name, `another node answers there now: ${shortId(id)}`);
    };
    return member;
  } catch (error) {
    connection.close();
    throw error;
  }
}

/** Reads a node's current state and its view of the cluster. @throws NodeError */
export async function readMember(connection: Requester): Promise<Member> {
  const { name, address } = connection;
  const lines = parseNodes(String(await connection.ask(['CLUSTER', 'NODES'])));
  const own = lines.find(({ flags }) => flags.has('myself'));
  if (own === undefined) throw new NodeError(name, 'CLUSTER NODES has no line with the myself flag');
  const member = { ...stateOf(own, name), address, busPort: own.busPort, connection, lines };
  if (member.replica) return member;
  const inDoubt = parseInfo(String(await connection.request(['CLUSTER', 'INFO']))).cluster_slots_in_doubt;
  return inDoubt === undefined ? member : { ...member, slotsInDoubt: Number(inDoubt) };
}

async function connectMember(line: NodeLine, access: Access): Promise<Member | AbsentNode> {
  const state = stateOf(line);
  if (line.address === null) return { ...state, reason: 'its address is not known' };
  try {
    const member = await openMember(line.address, access);
    if (member.id === line.id) return member;
    member.connection.close();
    return {
      ...state,
      reason: `another node answers at ${formatAddress(line.address)}: ${shortId(member.id)}`,
    };
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    return { ...state, reason: error.detail };
  }
}
