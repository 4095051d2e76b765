// The addresses of `failover-peers`: HOST:PORT, or HOST:PORT@BUSPORT for a node with `cluster-port`.

import { isIPv6 } from 'node:net';
import type { Codec, Parsed } from './parameter.js';

export interface Peer {
  readonly host: string;
  /** The port for clients. */
  readonly port: number;
  readonly busPort: number;
}

const BUS_PORT_OFFSET = 10_000;
const HIGHEST_PORT = 65_535;
const MAX_PEERS = 64;

export function formatPeer({ host, port, busPort }: Peer): string {
  const bus = busPort === port + BUS_PORT_OFFSET ? '' : `@${busPort}`;
  return `${host.includes(':') ? `[${host}]` : host}:${port}${bus}`;
}

function parsePeer(word: string): Peer | null {
  const [, ipv6, name, portText, busText] =
    /^(?:\[(.+)\]|([\w.-]{1,255})):(\d+)(?:@(\d+))?$/.exec(word) ?? [];
  const host = name ?? ipv6;
  if (host === undefined || (ipv6 !== undefined && !isIPv6(ipv6))) return null;
  const port = Number(portText);
  const busPort = busText === undefined ? port + BUS_PORT_OFFSET : Number(busText);
  return [port, busPort].every((one) => one > 0 && one <= HIGHEST_PORT) ? { host, port, busPort } : null;
}

export const peerList: Codec<readonly Peer[]> = {
  multiple: true,
  default: [],
  parse(words): Parsed<readonly Peer[]> {
    const peers: Peer[] = [];
    for (const word of words.flatMap((one) => one.split(',')).filter(Boolean)) {
      const peer = parsePeer(word);
      if (peer === null)
        return { error: `'${word}' is not HOST:PORT with a port up to 55535, or HOST:PORT@BUSPORT` };
      if (peers.some((other) => formatPeer(other) === formatPeer(peer)))
        return { error: `'${word}' is listed twice` };
      peers.push(peer);
    }
    return peers.length > MAX_PEERS ? { error: `a group has at most ${MAX_PEERS} peers` } : { value: peers };
  },
  format: (peers) => peers.map(formatPeer).join(' '),
  rewrite: (name, peers) =>
    peers.length === 0 ? [] : [{ text: `${name} ${peerList.format(peers)}`, force: true }],
};
