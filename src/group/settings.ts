/** A group's settings, from the configuration. */

import { isIPv4, isIPv6 } from 'node:net';
import type { Config } from '../config/config.js';
import { controllerSettings, nodeSettings } from '../node/settings.js';
import type { GroupSettings } from './world.js';

/** The parameters that Sentinel reads from a replica have their usual meaning. */
export function groupSettings(config: Config, busPort: number): GroupSettings {
  const settings = controllerSettings(nodeSettings(config, config.int('port'), busPort));
  const { announced, noFailover } = settings.description;
  const priority = config.int('replica-priority');
  const [host, port] = [config.str('replica-announce-ip'), config.int('replica-announce-port')];
  const sentinelPort = config.int('failover-sentinel-port');
  const isTls = config.bool('tls-replication');
  const additions = {
    ...(sentinelPort !== 0 && { sentinelPort }),
    ...(!config.bool('replica-announced') && { unlisted: true }),
  };
  return {
    ...settings,
    name: config.str('failover-group'),
    peers: config.value('failover-peers'),
    isWitness: config.bool('failover-witness'),
    description: {
      ...settings.description,
      durable: true,
      ...additions,
      priority,
      noFailover: noFailover || priority === 0,
      announced: {
        ...announced,
        hostname: announced.hostname || (isIPv4(host) || isIPv6(host) ? '' : host),
        clientIpv4: announced.clientIpv4 || (isIPv4(host) ? host : ''),
        clientIpv6: announced.clientIpv6 || (isIPv6(host) ? host : ''),
        clientPort: announced.clientPort || (isTls ? 0 : port),
        clientTlsPort: announced.clientTlsPort || (isTls ? port : 0),
      },
    },
  };
}
