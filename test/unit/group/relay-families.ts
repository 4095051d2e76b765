/** Runs in a network namespace for failover-port.test.ts. Prints what a client of each IP family gets from a primary of each. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { openAddon } from '../../../src/native/addon.js';

const [RELAY_PORT, PRIMARY_PORT] = [6380, 6379];
const ADDRESSES = ['192.0.2.1', '2001:db8::1'];

execFileSync('ip', ['-batch', '-'], {
  input: `link set lo up\naddress add ${ADDRESSES[0]} dev lo\naddress add ${ADDRESSES[1]} dev lo nodad\n`,
});
const ignore = () => undefined;
const { parameters, reactor } = new (openAddon().NativeServer)(
  { databases: 1, clustered: false, ownsThread: false },
  { upcall: ignore, program: ignore, task: ignore, log: ignore, event: ignore, offsets: new Int32Array(1) },
);
parameters['protected-mode'](false);
for (const host of ADDRESSES) {
  reactor.listenTcp(host, RELAY_PORT, 16, false, 0, 'failover');
  await once(createServer((socket) => socket.end('+OK\n')).listen(PRIMARY_PORT, host), 'listening');
}
for (const address of ADDRESSES) {
  const primary = {
    host: 'primary',
    port: PRIMARY_PORT,
    tlsPort: 0,
    isSelf: false,
    isUp: true,
    addresses: [address],
  };
  reactor.setRoutes({ nodes: [primary], primary: 0, owners: [], source: '', patienceMs: 5000 });
  for (const host of ADDRESSES) process.stdout.write(await text(connect(RELAY_PORT, host)));
}
process.exit();
