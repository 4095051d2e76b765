/** A server or cluster that the user has named: its primaries, and the reasons not to load it. Nothing here writes. */
import { counted } from '../../base/counted.js';
import { type Fields, hidesDatabases, keyCount, parseFields } from '../../base/info-text.js';
import { SLOTS } from '../../base/slots.js';
import { isReplica, parseNodes } from '../../client/cluster/nodes-text.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { readSetting, requireDataServer } from '../../client/info.js';
import { endpointOf, parseServerWithDatabase, type ServerOptions, withoutCredentials } from '../access.js';
import { needsPassword } from '../import/endpoint.js';
import { type Location, Node } from './node.js';

export interface Primary {
  readonly node: Node;
  readonly slots: readonly number[];
  /** Before the benchmark. */
  readonly info: Fields;
  /** The database that gets the keys. Undefined if the server does not tell. */
  readonly db: number | undefined;
  /** maxmemory-clients in bytes. 0 if there is none, or the server does not tell. */
  readonly clientMemory: number;
  /** The part of maxclients that is kept for priority-subnets. 0 if the server does not tell. */
  readonly reservedClients: number;
}

export interface Target {
  /** The address that the user gave, without credentials. */
  readonly name: string;
  readonly primaries: readonly Primary[];
}

/** A server as the user has named it. */
export type Named = Partial<ServerOptions>;

/** A path names a Unix socket. @throws ToolError, which does not repeat a URL because it may hold a password */
export function parseNamed(text: string): Named {
  const socket = /^unix:(?:\/\/)?(.+)$|^(\.{0,2}\/.*|[^:@]+\.sock)$/s.exec(text);
  return socket === null ? parseServerWithDatabase(text) : { socket: (socket[1] ?? socket[2])! };
}

/** The server that -h, -p, -s or -u name, as they do for valkey-benchmark. @throws ToolError */
export function namedByOptions({ host, port, socket, url }: ServerOptions): Named[] {
  if ([host, port, socket, url].every((value) => value === undefined)) return [];
  const base = url === undefined ? { host: '127.0.0.1' } : parseNamed(url);
  const given = Object.entries({ host, port, socket }).filter(([, value]) => value !== undefined);
  if (given.some(([, value]) => value === '')) throw new ToolError('The host or socket is empty.');
  return [{ ...base, ...Object.fromEntries(given) }];
}

/** @throws ToolError */
export function locationOf(
  server: Named,
  { host, port, socket, url, db, ...options }: ServerOptions,
): Location {
  if (server.tls || options.tls)
    throw new ToolError('kvasir benchmark does not support TLS. Name a port that takes plain connections.');
  if (server.protocol === 3)
    throw new ToolError('kvasir benchmark speaks only RESP2. Remove protocol=3 from the URL.');
  // A script's valkey://$HOST looks like this if the variable is not set.
  if (server.host === undefined && server.socket === undefined)
    throw new ToolError('The URL must name its host.');
  const shared = server.password === undefined ? options : withoutCredentials(options);
  return { ...endpointOf({ ...shared, ...server }), db: server.db ?? db };
}

/** A password in the environment is often meant for one of two servers, so it goes only to one that asks for it. */
export async function withoutNeedlessPassword(location: Location): Promise<Location> {
  const anonymous = { ...location, access: { ...location.access, password: null } };
  return location.access.password === null || (await needsPassword(anonymous)) ? location : anonymous;
}

async function clientMemoryOf(node: Node, info: Fields): Promise<number> {
  const text = (await readSetting(await node.connect(), 'maxmemory-clients')) ?? '0';
  return Number.parseInt(text, 10) * (text.endsWith('%') ? Number(info.maxmemory ?? 0) / 100 : 1);
}

async function reservedClientsOf(node: Node): Promise<number> {
  const connection = await node.connect();
  if (!(await readSetting(connection, 'priority-subnets'))) return 0;
  return Number((await readSetting(connection, 'maxclients-reserved')) ?? 0);
}

async function describePrimary(node: Node, slots: readonly number[]): Promise<Primary> {
  const info = await node.info();
  requireDataServer(node.name, info);
  if (info.role === 'slave' || info.role === 'replica')
    throw new NodeError(
      node.name,
      `this is a replica. Name its primary, ${info.master_host}:${info.master_port}.`,
    );
  if (info.used_memory === undefined)
    throw new NodeError(node.name, 'cannot watch its memory, because its INFO has no used_memory.');
  const client = parseFields(String(await (await node.connect()).request(['CLIENT', 'INFO'])), ' ');
  return {
    node,
    slots,
    info,
    db: node.location.db ?? (client.db === undefined ? undefined : Number(client.db)),
    clientMemory: await clientMemoryOf(node, info),
    reservedClients: await reservedClientsOf(node),
  };
}

/** `closer` takes the connections. Any node of a cluster stands for all of its primaries. @throws ToolError */
export async function openTarget(location: Location, closer: AsyncDisposableStack): Promise<Target> {
  const nodeAt = (place: Location): Node => closer.adopt(new Node(place), (node) => node.close());
  const seed = nodeAt(location);
  const { name } = seed;
  if ((await seed.info()).cluster_enabled !== '1')
    return { name, primaries: [await describePrimary(seed, [...Array(SLOTS).keys()])] };
  const lines = parseNodes(String(await (await seed.connect()).ask(['CLUSTER', 'NODES'])));
  const primaries: Primary[] = [];
  for (const { id, address, flags, slots } of lines.filter(
    (line) => !isReplica(line) && line.slots.count > 0,
  )) {
    const isSeed = flags.has('myself');
    if (!isSeed && address === null) throw new NodeError(name, `it knows no address of the primary ${id}.`);
    const node = isSeed
      ? seed
      : nodeAt({ ...location, address: { ...address!, expected: { kind: 'cluster', id } } });
    primaries.push(await describePrimary(node, [...slots]));
  }
  if (primaries.length === 0) throw new NodeError(name, 'its cluster has no primary with slots.');
  return { name, primaries };
}

/** @throws ToolError */
export function requireDistinct(targets: readonly Target[]): void {
  const ids = targets.flatMap(({ primaries }) => primaries.map(({ info, node }) => info.run_id ?? node.name));
  if (new Set(ids).size < ids.length)
    throw new ToolError(
      `${targets.map(({ name }) => name).join(' and ')} are the same server or cluster. Name it once to measure it alone.`,
    );
}

/** In any database. @throws NodeError */
export async function requireEmpty({ node, info }: Primary): Promise<void> {
  // Some servers leave the keyspace out of INFO.
  const size = await (await node.connect()).request(['DBSIZE']);
  const keys = Math.max(keyCount(info), typeof size === 'number' ? size : 0);
  const hasListeners = ['pubsub_channels', 'pubsub_patterns', 'tracking_clients'].some(
    (name) => Number(info[name]) > 0,
  );
  if (keys === 0 && !hidesDatabases(info) && !hasListeners) return;
  const others = hasListeners ? 'subscribers or tracking clients' : "keys in other users' databases";
  throw new NodeError(
    node.name,
    `it has ${keys > 0 ? counted(keys, 'key') : others}, and a benchmark slows its clients. To load it anyway, give --allow-data.`,
  );
}
