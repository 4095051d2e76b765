import { bool, bytes, IMMUTABLE, int, SENSITIVE, special, text } from '../parameter.js';
import { peerList } from '../peers.js';
import { groupName } from '../validate.js';

export const group = [
  text('failover-group', null, {
    description: 'Run as a node of the [group](../guides/group.md) of this name.',
    origin: 'kvasir',
    flags: IMMUTABLE,
    valid: groupName,
  }),
  special('failover-peers', peerList, {
    description: 'The nodes that form the group, each as `HOST:PORT` or `HOST:PORT@BUSPORT`.',
    origin: 'kvasir',
  }),
  bool('failover-witness', false, {
    description: 'Vote, but hold no data.',
    origin: 'kvasir',
    flags: IMMUTABLE,
  }),
  int('failover-port', 0, 65535, 0, {
    description: "Port that leads to the primary's `port`; 0 for none.",
    origin: 'kvasir',
    flags: IMMUTABLE,
  }),
  int('failover-tls-port', 0, 65535, 0, {
    description: "Port that leads to the primary's `tls-port`; 0 for none.",
    origin: 'kvasir',
    flags: IMMUTABLE,
  }),
  int('failover-sentinel-port', 0, 65535, 0, {
    description: 'Port on which the node is a Sentinel, without access to data; 0 for none.',
    origin: 'kvasir',
    flags: IMMUTABLE,
  }),
  bytes('failover-sentinel-password', null, {
    description: 'Password of `failover-sentinel-port`; empty for none.',
    origin: 'kvasir',
    flags: SENSITIVE,
  }),
] as const;
