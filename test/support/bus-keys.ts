/** What a test can see of the keys of a node's bus. */
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { keyOf, NO_PASSWORD, PasswordChannel } from '../../src/bus/bus-password.js';

/** '' is no password. */
export const keyFor = (password: string): string => (password === '' ? NO_PASSWORD : keyOf(password));

export function keysIn(directory: string, file = 'nodes.conf'): string[] {
  return readFileSync(join(directory, `${file}.keys`), 'latin1')
    .trimEnd()
    .split('\n')
    .slice(1);
}

/** Whether the node at this local port completes the handshake with the password. */
export function opensBus(port: number, password: string, host = '127.0.0.1'): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>();
  const socket = connect(port, host);
  const channel = new PasswordChannel(false, [keyFor(password)], {
    write: (bytes) => socket.write(bytes),
    deliver: () => true,
    established: () => resolve(true),
  });
  socket.on('data', (bytes: Buffer) => channel.receive(bytes));
  socket.on('error', reject).on('close', () => resolve(false));
  return promise.finally(() => socket.destroy());
}
