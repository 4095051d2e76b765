/**
 * The address at which a node's peers reach it, for CLUSTER MEET and MIGRATE. Behind a load balancer, NAT or a node port it
 * differs from the address that the operator gave, and from the one in CLUSTER NODES, which is meant for clients.
 */
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { type Address, parseAddress } from '../address.js';
import { dial, type Requester } from '../connection.js';
import { NodeError } from '../errors.js';
import { readSetting } from '../info.js';
import { clientAddress, type Member, openMember } from './view.js';

export interface PeerAddress extends Address {
  /** The node announces another IP address to clients, so CLUSTER NODES does not show which one its peers use. */
  readonly hidden: boolean;
}

const SETTINGS = [
  'cluster-announce-ip',
  'cluster-announce-port',
  'cluster-announce-tls-port',
  'cluster-announce-client-ipv4',
  'cluster-announce-client-ipv6',
  'port',
  'tls-port',
  'tls-cluster',
] as const;
type Settings = Readonly<Partial<Record<(typeof SETTINGS)[number], string>>>;

const PROBE_MS = 1000;

/**
 * The host is an IP address, and the port is the TLS port if `tls-cluster` is on.
 * @param peers members whose address for the node can be trusted; none for a node that is new or may have moved
 * @throws NodeError
 */
export async function peerAddress(member: Member, peers: readonly Member[] = []): Promise<PeerAddress> {
  const settings = await readSettings(member.connection);
  const clientIps = [settings['cluster-announce-client-ipv4'], settings['cluster-announce-client-ipv6']];
  const listed = peers
    .filter(({ id }) => id !== member.id)
    .flatMap(({ lines }) => lines.find(({ id }) => id === member.id)?.address ?? [])
    .find(({ host }) => !clientIps.includes(host));
  const port = peerPort(settings, settings['tls-cluster'] === 'yes') || (listed ?? member.address).port;
  const host = settings['cluster-announce-ip'] || listed?.host || (await ownIp(member, settings, clientIps));
  return { host: await resolve(member, host), port, hidden: clientIps.some(Boolean) };
}

/** Empty for a node that forbids CONFIG GET. */
async function readSettings(connection: Requester): Promise<Settings> {
  const values = await Promise.all(SETTINGS.map((name) => readSetting(connection, name)));
  return Object.fromEntries(SETTINGS.map((name, i) => [name, values[i]]));
}

/** 0 if the settings do not say. */
function peerPort(settings: Settings, tls: boolean): number {
  const [announced, listening] = tls
    ? [settings['cluster-announce-tls-port'], settings['tls-port']]
    : [settings['cluster-announce-port'], settings.port];
  return Number(announced) || Number(listening) || 0;
}

/**
 * The IP address of a node that announces none. It is the one that we connected to, unless that forwards only
 * clients. Then it is the one at which the node accepted the connection.
 */
async function ownIp(
  member: Member,
  settings: Settings,
  clientIps: readonly (string | undefined)[],
): Promise<string> {
  const { connection, address, busPort } = member;
  const accepted = await acceptedAt(connection);
  if (accepted === null) return connection.ip;
  if (isLocalhost(accepted) && clientIps.some(Boolean))
    return (await acceptedFromClients(member)) ?? accepted;
  if (accepted === connection.ip) return accepted;
  const port = peerPort(settings, Boolean(connection.access.tls));
  const forwardsOnlyClients =
    clientIps.includes(connection.ip) ||
    (port !== 0 && port !== address.port) ||
    (await refusesConnections({ host: connection.ip, port: busPort }));
  return forwardsOnlyClients ? accepted : connection.ip;
}

const isLocalhost = (ip: string): boolean => ip === '127.0.0.1' || ip === '::1';

/** The node's own IP address in this connection. Null if it lacks or forbids CLIENT INFO. */
async function acceptedAt(connection: Requester): Promise<string | null> {
  const [, local = ''] = / laddr=(\S+)/.exec(String(await connection.request(['CLIENT', 'INFO']))) ?? [];
  return parseAddress(local)?.host.replace(/^::ffff:/i, '') ?? null;
}

/** As acceptedAt(), in a connection to the node's client address. Null if the node does not answer there. */
async function acceptedFromClients(member: Member): Promise<string | null> {
  const address = clientAddress(member);
  if (address === null) return null;
  let other: Member | undefined;
  try {
    other = await openMember(address, { ...member.connection.access, timeoutMs: PROBE_MS });
    return other.id === member.id ? await acceptedAt(other.connection) : null;
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    return null;
  } finally {
    other?.connection.close();
  }
}

/** A timeout does not count, because a firewall may admit the nodes to a bus port but not this tool. */
async function refusesConnections(address: Address): Promise<boolean> {
  try {
    (await dial(address, { user: null, password: null, timeoutMs: PROBE_MS })).destroy();
    return false;
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    return error.detail.includes('ECONNREFUSED');
  }
}

/** `cluster-announce-ip` may be a name, but CLUSTER MEET takes none. */
async function resolve({ connection }: Member, host: string): Promise<string> {
  if (isIP(host) !== 0) return host;
  return lookup(host, { family: isIP(connection.ip) }).then(
    ({ address }) => address,
    () => connection.ip,
  );
}
