import type { Socket } from 'node:net';
import { plainIp } from '../base/announced.js';
import type { TcpEnds } from './process.js';

export function endsOf({ remoteAddress, remotePort = 0, localAddress, localPort = 0 }: Socket): TcpEnds {
  return { peerIp: plainIp(remoteAddress), peerPort: remotePort, localIp: plainIp(localAddress), localPort };
}
