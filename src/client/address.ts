/** Node addresses: `host:port` as operators write it and as CLUSTER NODES prints it. */
import { isIP } from 'node:net';

/** A node of a cluster or group by its ID, or a server of a replication history by its `master_replid`. */
export interface NodeIdentity {
  readonly kind: 'cluster' | 'group' | 'replication';
  readonly id: string;
}

export interface Address {
  readonly host: string;
  readonly port: number;
  /** A Unix socket, used instead of the host and port. */
  readonly path?: string;
  /** The name that a cluster node announces. Used only for TLS. */
  readonly hostname?: string;
  /** The IP address to connect from. */
  readonly localAddress?: string;
  /** For an address that a node has announced: who must answer there. Connection.open() checks it. */
  readonly expected?: NodeIdentity;
}

const HIGHEST_PORT = 65_535;

/** Parses `host:port` or `[ipv6]:port`; CLUSTER NODES prints IPv6 addresses without brackets. Null if it is invalid. */
export function parseAddress(text: string): Address | null {
  const colon = text.lastIndexOf(':');
  if (colon <= 0) return null;
  const port = text.slice(colon + 1);
  const host = text.slice(0, colon);
  if (!/^\d{1,5}$/.test(port) || Number(port) === 0 || Number(port) > HIGHEST_PORT) return null;
  const bracketed = /^\[(.+)\]$/.exec(host);
  if (bracketed !== null)
    return isIP(bracketed[1]!) === 6 ? { host: bracketed[1]!, port: Number(port) } : null;
  if (host.includes(':') && isIP(host) !== 6) return null;
  return { host, port: Number(port) };
}

export function formatAddress({ host, port, path }: Address): string {
  if (path !== undefined) return path;
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
