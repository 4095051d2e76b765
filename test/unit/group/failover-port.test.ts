/** The core's relay, between a client and a stand-in for the primary. */
import { execFile, spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { ErrorBoundary } from '../../../src/base/error-boundary.js';
import { Log } from '../../../src/base/log.js';
import { Config } from '../../../src/config/config.js';
import { FailoverPort } from '../../../src/group/failover-port.js';
import { openAddon } from '../../../src/native/addon.js';
import { Routes, type Target } from '../../../src/node/routes.js';
import { freePort } from '../../support/kvasir.js';
import { namespaceObstacle } from '../../support/namespaces.js';

/** A relay without a target, and a primary that serves each connection with `serve`. */
async function start(serve: (socket: Socket) => void, nodeTimeout = 600_000) {
  const primary = createServer({ allowHalfOpen: true }, (socket) => serve(socket.on('error', () => {})));
  await once(primary.listen(0, '127.0.0.1'), 'listening');
  const config = new Config();
  config.assign('bind', '127.0.0.1');
  config.assign('cluster-node-timeout', `${nodeTimeout}`);
  const ignore = () => undefined;
  const native = new (openAddon().NativeServer)(
    { databases: 1, clustered: false, ownsThread: false },
    { upcall: ignore, program: ignore, task: ignore, log: ignore, event: ignore, offsets: new Int32Array(1) },
  );
  const boundary = new ErrorBoundary(new Log(), expect.unreachable);
  const listeners = new FailoverPort({ config, native }, 'failover');
  const routes = new Routes({ config, boundary, native });
  const relay = {
    leadTo: (node: Target | null) =>
      routes.leadTo(node === null ? { nodes: [] } : { nodes: [node], primary: node }),
  };
  onTestFinished(() => {
    listeners.close();
    relay.leadTo(null);
    native.stop();
    primary.close();
  });
  const port = await freePort();
  await listeners.listen(port, 'failover');
  relay.leadTo(null);
  return {
    config,
    native,
    relay,
    open: () => connect({ port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => {}),
    target: {
      host: '127.0.0.1',
      port: (primary.address() as AddressInfo).port,
      tlsPort: 0,
      isSelf: false,
      isUp: true,
    },
    clients: () => native.reactor.routedClients(),
  };
}

async function readAll(socket: Socket): Promise<string> {
  let received = '';
  socket.on('data', (bytes) => (received += bytes));
  await new Promise((resolve) => socket.once('end', resolve).once('close', resolve));
  return received;
}

const sets = (count: number) => Array.from({ length: count }, (_, i) => `SET a ${i}\r\n`).join('');

test('a former primary gets no further request, and one that never closes is given up', async () => {
  let upstream: Promise<string> | undefined;
  const { relay, open, target } = await start((socket) => {
    upstream = readAll(socket);
    socket.write('+OK\r\n');
  });
  relay.leadTo(target);
  const client = open();
  const received = readAll(client);
  await once(client, 'data');
  relay.leadTo(null);
  client.write('DEL a\r\n');
  expect([await upstream, await received]).toEqual(['', '+OK\r\n']);
});

test.each(['drained', 'led elsewhere'])(
  'a relay that is %s passes on the last replies to a client that reads late and keeps sending',
  async (how) => {
    const reply = 'x'.repeat(8 << 20);
    const { relay, open, target, native, clients } = await start((socket) => {
      socket
        .resume()
        .on('end', () => socket.end('+last\r\n'))
        .write(reply);
    });
    relay.leadTo(target);
    const client = open();
    await once(client, 'readable');
    if (how === 'drained') native.reactor.drainRoutedClients();
    else relay.leadTo(null);
    const sending = setInterval(() => client.write('PING\r\n'), 1);
    onTestFinished(() => clearInterval(sending));
    // Longer than a silent primary is given.
    await sleep(400);
    const received = await readAll(client);
    expect([received.length, received.slice(-7)]).toEqual([reply.length + 7, '+last\r\n']);
    await expect.poll(clients).toEqual({ relayed: 0, waiting: 0 });
  },
);

test('a drained relay does not wait for ever for a client that does not read', async () => {
  const { relay, open, target, native, clients } = await start(
    (socket) => socket.write('x'.repeat(32 << 20)),
    1,
  );
  relay.leadTo(target);
  await once(open(), 'readable');
  native.reactor.drainRoutedClients();
  await expect.poll(clients).toEqual({ relayed: 0, waiting: 0 });
});

test.each(['', '127.0.0.3'])(
  'short connections share few source ports (bind-source-addr %j)',
  async (source) => {
    const ports = new Set<number>();
    const { relay, open, target, config } = await start((socket) => {
      ports.add(socket.remotePort!);
      socket.resume().on('end', () => socket.end('+OK\r\n'));
    });
    config.assign('bind-source-addr', source);
    relay.leadTo(target);
    for (let i = 0; i < 300; i++) expect(await readAll(open().end())).toBe('+OK\r\n');
    expect(ports.size).toBeLessThan(100);
  },
);

test.skipIf(namespaceObstacle() !== undefined)(
  'a client reaches a named primary of either IP family',
  async () => {
    const program = [process.execPath, 'scripts/run.mjs', 'test/unit/group/relay-families.ts'];
    const { stdout } = await promisify(execFile)('unshare', ['--net', ...program]);
    expect(stdout).toBe('+OK\n'.repeat(4));
  },
);

test('after a stall, the last write of a client that has logged in runs if the client closed at once', async () => {
  const received: string[] = [];
  const { relay, open, target, native } = await start(async (socket) => {
    received.push(await readAll(socket.once('data', () => socket.write('+OK\r\n'))));
    socket.end();
  });
  relay.leadTo(target);
  const [quick, impatient] = [open(), open()];
  for (const client of [quick, impatient]) client.write('AUTH x\r\n');
  await Promise.all([quick, impatient].map((client) => once(client, 'data')));
  native.testing.setFrozen(true);
  quick.end('SET a 1\r\n');
  impatient.write('SET b old\r\n');
  // The client's timeout.
  await sleep(400);
  await once(impatient.end('SET b older\r\n'), 'finish');
  native.testing.setFrozen(false);
  await expect.poll(() => received.sort()).toEqual(['AUTH x\r\n', 'AUTH x\r\nSET a 1\r\n']);
});

test.each([10, 100_000])(
  'the next primary gets all %i requests of a client that waits, and none of one that has given up',
  async (count) => {
    let received = '';
    const { relay, open, target } = await start((socket) =>
      socket.on('data', (bytes) => (received += bytes)),
    );
    const requests = sets(count);
    open().write(requests);
    expect(await readAll(open().end(`DEL a\r\n${requests}`))).toMatch(/^-MASTERDOWN/);
    relay.leadTo(target);
    await expect.poll(() => received.length).toBe(requests.length);
    expect(received).toBe(requests);
  },
);

test('a hang-up counts even if the primary appears before the poller has reported it', async () => {
  let connections = 0;
  const { relay, open, target, clients } = await start(() => connections++);
  const client = open();
  await new Promise((resolve) => client.write('DEL a\r\n', resolve));
  await expect.poll(clients).toEqual({ relayed: 0, waiting: 1 });
  client.destroy();
  relay.leadTo(target);
  expect([clients(), connections]).toEqual([{ relayed: 0, waiting: 0 }, 0]);
});

test.each(['a new', 'an open'])(
  'after a stall, the requests on %s connection run unless its client has given up',
  async (kind) => {
    const received: string[] = [];
    const { relay, open, target, clients, native } = await start(async (socket) => {
      received.push(await readAll(socket));
      socket.end();
    });
    relay.leadTo(target);
    if (kind === 'a new') native.testing.setFrozen(true);
    const [impatient, halfClosed] = [open(), open()];
    await Promise.all([impatient, halfClosed].map((client) => once(client, 'connect')));
    if (kind === 'an open') await expect.poll(clients).toEqual({ relayed: 2, waiting: 0 });
    native.testing.setFrozen(true);
    await new Promise((resolve) => impatient.write('SET a old\r\n', resolve));
    halfClosed.end('SET b 1\r\n');
    // The client's timeout.
    await sleep(400);
    await once(impatient.destroy(), 'close');
    native.testing.setFrozen(false);
    await readAll(halfClosed);
    await expect.poll(clients).toEqual({ relayed: 0, waiting: 0 });
    expect(received.filter(Boolean)).toEqual(['SET b 1\r\n']);
  },
);

test.each([false, true])(
  'a client waits only as long as a failover may take (a primary refuses it: %s)',
  async (hasTarget) => {
    const { relay, open, target } = await start(() => {}, 1);
    if (hasTarget) relay.leadTo({ ...target, port: await freePort() });
    const client = open();
    client.write('PING\r\n');
    expect(await readAll(client)).toMatch(/^-MASTERDOWN/);
  },
);

test('a client that has closed its side gets the remaining replies', async () => {
  const { relay, open, target, clients } = await start(async (socket) => socket.end(await readAll(socket)));
  relay.leadTo(target);
  expect(await readAll(open().end(sets(50_000)))).toBe(sets(50_000));
  await expect.poll(clients).toEqual({ relayed: 0, waiting: 0 });
});

test('the error of a primary that closes reaches a client that is still sending', async () => {
  const { relay, open, target } = await start((socket) =>
    socket.once('data', () => socket.write('-ERR no\r\n', () => socket.destroy())),
  );
  relay.leadTo(target);
  const client = open();
  client.write(sets(1000));
  expect(await readAll(client)).toBe('-ERR no\r\n');
});

test.each(['requests', 'replies'])(
  '%s stay with their sender while the other side does not read',
  async (way) => {
    let upstream: Socket | undefined;
    const { relay, open, target } = await start((socket) => (upstream = socket));
    relay.leadTo(target);
    const client = open();
    await expect.poll(() => upstream).toBeDefined();
    const [from, to] = way === 'requests' ? [client, upstream!] : [upstream!, client];
    const bytes = randomBytes(32 << 20);
    let isSent = false;
    from.end(bytes, () => (isSent = true));

    // Other clients are served meanwhile, which also gives the relay many turns.
    for (let i = 0; i < 50; i++) {
      upstream = undefined;
      const other = open();
      await expect.poll(() => upstream, { interval: 0 }).toBeDefined();
      other.destroy();
      upstream!.destroy();
    }
    expect(isSent).toBe(false);
    const hash = createHash('sha256');
    await once(
      to.on('data', (chunk) => hash.update(chunk)),
      'end',
    );
    expect(hash.digest('hex')).toBe(createHash('sha256').update(bytes).digest('hex'));
  },
);

test('a primary is found by its name, and one without such a port is reported', async () => {
  const { relay, open, target } = await start((socket) => socket.end('+OK\r\n'));
  relay.leadTo({ ...target, host: 'localhost' });
  expect(await readAll(open())).toBe('+OK\r\n');
  relay.leadTo({ ...target, port: 0 });
  expect(await readAll(open())).toMatch(/^-MASTERDOWN/);
});

test.each(['another takes over', 'it listens again'])(
  'a client whose primary refuses it waits until %s',
  async (end) => {
    const echo = (socket: Socket) => socket.once('data', (bytes) => socket.end(bytes));
    const { relay, open, target, clients } = await start(echo);
    const port = await freePort();
    relay.leadTo({ ...target, port });
    const client = open();
    client.write('PING\r\n');
    await expect.poll(clients).toEqual({ relayed: 0, waiting: 1 });
    if (end === 'another takes over') relay.leadTo(target);
    else {
      const restarted = createServer(echo).listen(port, '127.0.0.1');
      onTestFinished(() => void restarted.close());
    }
    expect(await readAll(client)).toBe('PING\r\n');
  },
);

test('a client does not wait for ever for a primary that does not accept its connection', async () => {
  const { relay, open, target } = await start(() => {}, 1);
  // Its accept queue is full, so the kernel drops further SYNs.
  const script = `require('net').createServer().listen({ port: 0, host: '127.0.0.1', backlog: 1 }, function () {
    require('fs').writeSync(1, String(this.address().port)); process.kill(process.pid, 'SIGSTOP'); })`;
  const stalled = spawn(process.execPath, ['-e', script]);
  onTestFinished(() => void stalled.kill('SIGKILL'));
  const port = Number(await once(stalled.stdout, 'data'));
  for (let i = 0; i < 2; i++)
    await once(
      connect(port, '127.0.0.1').on('error', () => {}),
      'connect',
    );
  relay.leadTo({ ...target, port });
  expect(await readAll(open())).toMatch(/^-MASTERDOWN/);
});
