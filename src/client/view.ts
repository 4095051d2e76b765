/** The cluster as its nodes see it. Every reachable node is queried directly. */
import { parseInfo } from '../base/info-text.js';
import { type Address, formatAddress, parseAddress } from './address.js';
import type { Access, Connection, Requester } from './connection.js';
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
    const byHostname = ownLine(first).hostname === seed.host;
    const opened = await Promise.all(others.map((line) => connectMember(line, access, byHostname)));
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
    const slotsOf = ({ id, slots }: AbsentNode) =>
      members[0]!.lines.find((line) => line.id === id)?.slots ?? slots;
    return new ClusterView(
      members,
      this.absent.map((node) => ({ ...node, slots: slotsOf(node) })),
    );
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

  /** Finds a node by ID, unique ID prefix or any host:port at which it answers. @throws ToolError */
  async find(text: string): Promise<Member | AbsentNode> {
    const all = [...this.members, ...this.absent];
    const named = this.#idAt(text);
    let found = all.filter(
      ({ id, name }) => name === text || id === named || (text !== '' && id.startsWith(text.toLowerCase())),
    );
    const address = parseAddress(text);
    if (found.length === 0 && address !== null) {
      const answering = await idAt(address, this.members[0]!.connection.access);
      found = all.filter(({ id }) => id === answering);
    }
    if (found.length === 1) return found[0]!;
    throw new ToolError(
      found.length === 0
        ? `the cluster has no node '${text}'`
        : `'${text}' matches ${found.length} node ids: ${found.map(({ id }) => id).join(', ')}`,
    );
  }

  findIds(texts: readonly string[]): Promise<string[]> {
    return Promise.all(texts.map(async (text) => (await this.find(text)).id));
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
  async findPrimary(text: string): Promise<Member> {
    const node = await this.find(text);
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

/** The ID of the node that answers at `address`, or null. */
export async function idAt(address: Address, access: Access): Promise<string | null> {
  try {
    const { id, connection } = await openMember(address, access);
    connection.close();
    return id;
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    return null;
  }
}

/** Adds the addresses of `members`, which the operator has named, to `access`. */
export function withAddresses(access: Access, members: readonly Member[]): Access {
  return { ...access, addresses: new Map(members.map(({ id, address }) => [id, address])) };
}

export function ownLine({ id, lines }: Member): NodeLine {
  return lines.find((line) => line.id === id)!;
}

/** The address that the node gives to clients. Null until it has learned its IP address. */
export function clientAddress(member: Member): Address | null {
  return ownLine(member).address;
}

/**
 * Opens another connection to a member, and checks its ID. The operator may have given a load balancer, which picks a
 * node for each connection.
 * @param textOf the text of a reply on the new connection
 * @throws NodeError
 */
export async function reopen<T>(
  member: Member,
  open: (address: Address) => Promise<Connection<T>>,
  textOf: (reply: T) => string,
): Promise<Connection<T>> {
  for (const address of [member.address, clientAddress(member)]) {
    if (address === null) continue;
    const connection = await open(address);
    let isMember = false;
    try {
      const lines = parseNodes(textOf(await connection.ask(['CLUSTER', 'NODES'])));
      isMember = lines.some(({ id, flags }) => id === member.id && flags.has('myself'));
      if (isMember) return connection;
    } finally {
      if (!isMember) connection.close();
    }
  }
  throw new NodeError(member.name, 'another node answers there now');
}

/** @param byHostname the operator has named the seed by its announced hostname, so such names may reach further */
async function connectMember(
  line: NodeLine,
  access: Access,
  byHostname: boolean,
): Promise<Member | AbsentNode> {
  const { id, address, hostname, port } = line;
  const named = byHostname && hostname !== '' && port !== 0 ? { host: hostname, port } : undefined;
  const other = access.addresses?.get(id) ?? named;
  const opened = address === null ? 'its address is not known' : await connectAt(address, id, access);
  if (typeof opened !== 'string') return opened;
  if (other !== undefined && (address === null || formatAddress(other) !== formatAddress(address))) {
    const retried = await connectAt(other, id, access);
    if (typeof retried !== 'string') return retried;
  }
  return { ...stateOf(line), reason: opened };
}

/** Returns the reason if the node `id` does not answer at `address`. */
async function connectAt(address: Address, id: string, access: Access): Promise<Member | string> {
  try {
    const member = await openMember(address, access);
    if (member.id === id) return member;
    member.connection.close();
    return `another node answers at ${formatAddress(address)}: ${shortId(member.id)}`;
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    return error.detail;
  }
}
