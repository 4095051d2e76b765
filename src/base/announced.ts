/** Text from peers and from the configuration that ends up in nodes.conf, CLUSTER NODES and the log. */
import { isIPv4 } from 'node:net';

/** The names and addresses that a node announces for clients. '' and 0 mean not set. */
export interface Announced {
  readonly hostname: string;
  /** The human-readable node name, used in logs. */
  readonly nodename: string;
  readonly clientIpv4: string;
  readonly clientIpv6: string;
  readonly clientPort: number;
  readonly clientTlsPort: number;
  readonly availabilityZone: string;
}

/** Shared by all nodes that announce nothing, which is the common case. */
export const NOTHING_ANNOUNCED: Announced = {
  hostname: '',
  nodename: '',
  clientIpv4: '',
  clientIpv6: '',
  clientPort: 0,
  clientTlsPort: 0,
  availabilityZone: '',
};

/** The characters that Valkey refuses in a named field of nodes.conf. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are among the refused characters
const RESERVED = /[\x00-,;<=>?@[\\\]^{|}~\x7f]/;
/** The escape character must be one that Valkey and earlier releases accept, which rules out % and \. */
const TO_ESCAPE = new RegExp(`${RESERVED.source}|\``, 'g');

export function isAuxText(text: string): boolean {
  return !RESERVED.test(text);
}

/** Writes each reserved byte as a backtick and two hexadecimal digits. */
export function escapeAux(text: string): string {
  return text.replace(TO_ESCAPE, (byte) => `\`${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);
}

export function unescapeAux(text: string): string {
  return text.replace(/`([0-7][0-9a-f])/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
}

/** Returns the address, or '' if nodes.conf could not represent it. It may be a name, or end in an IPv6 zone such as %eth0. */
export function addressOrNone(text: string): string {
  return isAuxText(text.replace('%', '')) ? text : '';
}

export function isIpv6Text(text: string): boolean {
  return /^[0-9a-fA-F:.]+$/.test(text) && text.includes(':');
}

/**
 * Drops the values that no server accepts in its configuration. An availability zone may be any text, and is
 * escaped in the file.
 */
export function acceptable(announced: Announced): Announced {
  const { hostname, nodename, clientIpv4, clientIpv6 } = announced;
  return {
    ...announced,
    hostname: isAuxText(hostname) ? hostname : '',
    nodename: isAuxText(nodename) ? nodename : '',
    clientIpv4: isIPv4(clientIpv4) ? clientIpv4 : '',
    clientIpv6: isIpv6Text(clientIpv6) ? clientIpv6 : '',
  };
}

/** Whether acceptable() would drop nothing. */
export function isAcceptable({ hostname, nodename, clientIpv4, clientIpv6 }: Announced): boolean {
  return (
    isAuxText(hostname) &&
    isAuxText(nodename) &&
    (clientIpv4 === '' || isIPv4(clientIpv4)) &&
    (clientIpv6 === '' || isIpv6Text(clientIpv6))
  );
}

/** Without the prefix that an IPv6 socket gives an IPv4 address. */
export function plainIp(address = ''): string {
  return address.replace(/^::ffff:/i, '');
}

export function isLoopback(ip: string): boolean {
  return /^(::1$|(::ffff:)?127\.\d)/.test(ip);
}
