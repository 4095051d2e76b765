/** The value of `priority-subnets`: addresses with optional prefix lengths, separated by commas or white space. */
import { isIP, SocketAddress } from 'node:net';
import type { Verdict } from './parameter.js';

const MAPPED_PREFIX_BITS = 96;

/** The IPv4 address in an IPv6 address of the form `::ffff:a.b.c.d`, however that is spelled. */
function mappedIpv4(ipv6: string): string | undefined {
  return /^::ffff:(\d+\.[\d.]+)$/.exec(new SocketAddress({ address: ipv6, family: 'ipv6' }).address)?.[1];
}

/** Null if an entry is invalid. */
export function parseSubnets(text: string): [address: string, prefixBits: number][] | null {
  const subnets: [string, number][] = [];
  for (const [entry] of text.matchAll(/[^,\t-\r ]+/g)) {
    const [, address = '', prefix] = /^([\da-f.:]{2,45})(?:\/(\d{1,3}))?$/i.exec(entry) ?? [];
    const version = isIP(address);
    const addressBits = version === 4 ? 32 : 128;
    const prefixBits = prefix === undefined ? addressBits : Number(prefix);
    if (version === 0 || prefixBits > addressBits) return null;
    // The core compares an IPv4-mapped peer by its IPv4 address.
    const mapped = prefixBits >= MAPPED_PREFIX_BITS ? mappedIpv4(address) : undefined;
    subnets.push(mapped === undefined ? [address, prefixBits] : [mapped, prefixBits - MAPPED_PREFIX_BITS]);
  }
  return subnets;
}

/** Every new connection is compared with the whole list. */
const MAX_LIST_BYTES = 64 * 1024;

export function subnetList(text: string): Verdict {
  if (text.length > MAX_LIST_BYTES) return `priority-subnets is longer than ${MAX_LIST_BYTES} bytes`;
  return parseSubnets(text) === null ? 'Invalid IP address or CIDR subnet in priority-subnets' : null;
}
