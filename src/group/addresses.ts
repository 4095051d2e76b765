/** The address of a node that a client is told. */

import { isIP } from 'node:net';
import type { Config } from '../config/config.js';
import type { NodeRecord } from '../controller/metadata/state.js';
import type { Address } from '../replication/replica-types.js';
import type { Instance } from './watch.js';

export interface Transport {
  readonly tls: boolean;
  readonly ipv6: boolean;
}

export function clientAddress(
  config: Config,
  { description }: NodeRecord,
  { tls, ipv6 }: Transport,
): Address {
  const { ip, tcpPort, tlsPort, announced } = description;
  const announcesName =
    config.str('replica-announce-ip') !== '' && isIP(config.str('replica-announce-ip')) === 0;
  const name =
    announcesName || config.choice('cluster-preferred-endpoint-type') === 'hostname'
      ? announced.hostname
      : '';
  const [plain, secure] = [announced.clientPort || tcpPort, announced.clientTlsPort || tlsPort];
  return {
    host: name || (ipv6 ? announced.clientIpv6 : announced.clientIpv4) || ip,
    port: tls ? secure || plain : plain || secure,
  };
}

/** With the name by which Sentinel's replies and events know the instance. */
export function instanceAddress(
  config: Config,
  { kind, node }: Instance,
  transport: Transport,
): Address & { readonly name: string } {
  const { host, port } = clientAddress(config, node, transport);
  if (kind === 'master') return { name: config.str('failover-group'), host, port };
  if (kind === 'slave') return { name: `${host.includes(':') ? `[${host}]` : host}:${port}`, host, port };
  return {
    name: node.id,
    host,
    port: node.description.sentinelPort || port,
  };
}

/** For messages that have no single client. */
export const PLAIN: Transport = { tls: false, ipv6: false };
