/** Tells whether a connection to a loopback port comes from the account that runs this process. */
import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';

const ESTABLISHED = '01';
/** 127.0.0.1 as the kernel prints it on a little-endian machine. */
const LOOPBACK = '0100007F';

const endOf = (port = 0): string => `${LOOPBACK}:${port.toString(16).toUpperCase().padStart(4, '0')}`;

/** Finds the far end of the connection in the kernel's tables. A socket that is closing has no owner there. */
export function isFromOwnAccount({ remoteAddress, remotePort, localPort }: Socket): boolean {
  if (remoteAddress !== '127.0.0.1') return false;
  const [own, far] = [endOf(localPort), endOf(remotePort)];
  return readFileSync('/proc/net/tcp', 'latin1')
    .split('\n')
    .map((line) => line.trim().split(/ +/))
    .some(
      ([, local, remote, state, , , , uid]) =>
        local === far && remote === own && state === ESTABLISHED && Number(uid) === process.geteuid!(),
    );
}
