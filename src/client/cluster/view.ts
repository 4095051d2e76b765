/**
 * The cluster as its nodes see it. Every reachable node is queried directly. Any one node may have missed a change, so
 * the view has every node that some member lists, and an unreachable one has every slot that some member gives it.
 */
import { parseInfo } from '../../base/info-text.js';
import { type Address, formatAddress, parseAddress } from '../address.js';
import type { Access, Connection, Requester } from '../connection.js';
import { NodeError, ToolError, WrongNodeError } from '../errors.js';
import { ReconnectingConnection } from '../reconnecting.js';
import { type NodeState, shortId, slotSet, stateOf } from './node-state.js';
import { healthOf, isReplica, type NodeLine, parseNodes } from './nodes-text.js';

/** A reachable node. */
export interface Member extends NodeState {
  readonly address: Address;
  readonly busPort: number;
  readonly connection: Requester;
  /** Its CLUSTER NODES output, including its own line. */
  readonly lines: readonly NodeLine[];
  /** `cluster_slots_in_doubt`; missing if the node does not report it. */
  readonly slotsInDoubt?: number;
  /** Identifies the process that the tool first connected to. Missing if the node forbids INFO. */
  readonly runId?: string | undefined;
}

/** A node that other nodes list, but that does not answer. */
export interface AbsentNode extends NodeState {
  readonly reason: string;
}

/** The reason of an absent node that answers, but is no longer one of ours. */
export const NOT_A_PEER = 'it may belong to another cluster';
export const RESTARTED = 'it has restarted meanwhile. Run this command again.';

export class ClusterView {
  private constructor(
    /** The seed node comes first. */
    readonly members: readonly Member[],
    readonly absent: readonly AbsentNode[],
  ) {}

  /** @throws NodeError if the seed node cannot be queried */
  static async load(seed: Address, access: Access): Promise<ClusterView> {
    const first = await openMember(seed, access);
    const byHostname = ownLine(first).hostname === seed.host;
    const members = [first];
    const reasons = new Map<string, string>();
    const unknownTo = (sources: readonly Member[]): NodeLine[] =>
      listedBy(sources).filter(({ id }) => !members.some((member) => member.id === id));
    // A removed node keeps its ID, and may have joined another cluster. So the search goes on only through nodes that
    // know one of ours. Without that, a node is a member only if the seed lists it and it has no other cluster's slot map.
    const peers = new Set([first.id]);
    for (let sources = [first]; sources.length > 0;) {
      const lines = unknownTo(sources).filter(({ id }) => !reasons.has(id));
      const opened = await Promise.all(lines.map((line) => connectMember(line, access, byHostname)));
      const isSeedList = sources[0] === first;
      sources = [];
      for (const [i, node] of opened.entries()) {
        if (typeof node === 'string') {
          reasons.set(lines[i]!.id, node);
          continue;
        }
        const isPeer = node.lines.some(({ id }) => peers.has(id));
        if (isPeer) sources.push(node);
        if (isPeer || (isSeedList && !hasOtherOwners(node, first))) members.push(node);
        else node.connection.close();
      }
      for (const { id } of sources) peers.add(id);
    }
    const absent = unknownTo(members).map((line) =>
      asListedBy(members, { ...stateOf(line), reason: reasons.get(line.id) ?? NOT_A_PEER }),
    );
    return new ClusterView(members, absent);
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
    const members = await Promise.all(
      this.members.map(async ({ connection, runId }) => ({ ...(await readMember(connection)), runId })),
    );
    return new ClusterView(
      members,
      this.absent.map((node) => asListedBy(members, node)),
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

  /** A member that has not found the node to be down. If the node's port refuses this tool too, a failed ping is enough. */
  memberReaching(id: string): Member | undefined {
    const isRefused = this.absent.some((node) => node.id === id && node.reason.includes('ECONNREFUSED'));
    const isDown = (line: NodeLine) => healthOf(line) === 'down' || (isRefused && line.hasFailedPing);
    return this.members.find(({ lines }) => lines.some((line) => line.id === id && !isDown(line)));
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

/** The first line that `members` have for each node. */
function listedBy(members: readonly Member[]): NodeLine[] {
  const byId = new Map<string, NodeLine>();
  for (const line of members.flatMap(({ lines }) => lines))
    if (!line.flags.has('handshake') && !byId.has(line.id)) byId.set(line.id, line);
  return [...byId.values()];
}

/** Whether `node` knows owners of slots, and `seed` gives slots to none of them. */
function hasOtherOwners(node: Member, seed: Member): boolean {
  const owners = ({ lines }: Member): string[] =>
    lines.filter(({ slots }) => slots.count > 0).map(({ id }) => id);
  const [theirs, ours] = [owners(node), owners(seed)];
  return theirs.length > 0 && !theirs.some((id) => ours.includes(id));
}

/** Where the members disagree, the role in which the node has the most to lose counts. */
function asListedBy(members: readonly Member[], node: AbsentNode): AbsentNode {
  const lines = members.flatMap((member) => member.lines.filter(({ id }) => id === node.id));
  const line = lines.find(({ slots }) => slots.count > 0) ?? lines.find(isReplica) ?? lines[0];
  if (line === undefined) return node;
  return { ...node, ...stateOf(line, node.name), slots: slotSet(lines.flatMap(({ slots }) => [...slots])) };
}

/**
 * After a restart the node may have less data, so no step that was planned before may reach it. Its status can still be
 * read, so the restart of a node that no step involves stops nothing. @throws NodeError
 */
export async function openMember(address: Address, access: Access): Promise<Member> {
  const connection = await ReconnectingConnection.open(address, access);
  try {
    const member = await readMember(connection);
    const runId = await readRunId(connection);
    connection.verify = async (reopened) => {
      const isSameRun = (await readRunId(reopened)) === runId;
      if (isSameRun && runId !== undefined) return;
      const { id } = await readMember(reopened);
      if (id !== member.id)
        throw new NodeError(member.name, `another node answers there now: ${shortId(id)}`);
      if (!isSameRun) connection.restriction = RESTARTED;
    };
    return { ...member, runId };
  } catch (error) {
    connection.close();
    throw error;
  }
}

/** Undefined if the node forbids INFO. */
async function readRunId(connection: Requester): Promise<string | undefined> {
  return parseInfo(String(await connection.request(['INFO', 'server']))).run_id;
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
 * @throws NodeError
 */
export function reopen<T>(
  member: Member,
  open: (address: Address) => Promise<Connection<T>>,
): Promise<Connection<T>> {
  const expected = { kind: 'cluster', id: member.id } as const;
  return open({ ...member.address, expected }).catch((error: unknown) => {
    const announced = clientAddress(member);
    if (!(error instanceof WrongNodeError) || announced === null) throw error;
    return open({ ...announced, expected });
  });
}

/**
 * Returns the reason if the node does not answer.
 * @param byHostname the operator has named the seed by its announced hostname, so such names may reach further
 */
async function connectMember(line: NodeLine, access: Access, byHostname: boolean): Promise<Member | string> {
  const { id, address, hostname, port } = line;
  const named = byHostname && hostname !== '' && port !== 0 ? { host: hostname, port } : undefined;
  const other = access.addresses?.get(id) ?? named;
  const opened = address === null ? 'its address is not known' : await connectAt(address, id, access);
  if (typeof opened !== 'string') return opened;
  if (other !== undefined && (address === null || formatAddress(other) !== formatAddress(address))) {
    const retried = await connectAt(other, id, access);
    if (typeof retried !== 'string') return retried;
  }
  return opened;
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
