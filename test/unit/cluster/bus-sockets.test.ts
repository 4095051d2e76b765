/** BusSockets on the core's sockets. */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ErrorBoundary } from '../../../src/base/error-boundary.js';
import { Log } from '../../../src/base/log.js';
import { NO_PASSWORD } from '../../../src/bus/bus-password.js';
import { BusSockets } from '../../../src/bus/bus-sockets.js';
import { MessageType } from '../../../src/bus/wire/wire.js';
import { newLink } from '../../../src/cluster/view/node.js';
import { Config } from '../../../src/config/config.js';
import { openAddon } from '../../../src/native/addon.js';
import { lightMessage } from '../../support/bus-messages.js';
import { freePort } from '../../support/kvasir.js';

vi.mock('node:dns', async (original) => {
  const dns = await original<typeof import('node:dns')>();
  const both = [{ address: '127.0.0.2' }, { address: '127.0.0.1' }];
  return {
    lookup: (name, ...rest) =>
      name === 'two' ? process.nextTick(rest.at(-1), null, both) : dns.lookup(name, ...rest),
  };
});

function start(keys: string[] = []) {
  const received: Buffer[] = [];
  const link = (inbound: boolean) => newLink({ node: null, inbound, createdAt: 0, peerIp: '' });
  const links = {
    ...{ linkUp: vi.fn(), linkDown: vi.fn(), linkFailed: vi.fn(), invalidFrame: vi.fn() },
    accepted: () => link(true),
    received: (_link: unknown, bytes: Buffer) => received.push(Buffer.from(bytes)),
    receivedPublishes: () => 0,
  };
  const native = new (openAddon().NativeServer)(
    { databases: 1, clustered: false, ownsThread: false },
    {
      upcall: vi.fn(),
      program: vi.fn(),
      task: vi.fn(),
      log: vi.fn(),
      event: vi.fn(),
      offsets: new Int32Array(1),
    },
  );
  const config = new Config();
  config.assign('bind', '127.0.0.1');
  const rules = {
    offered: keys.length === 0 ? [NO_PASSWORD] : keys,
    shutsOut: () => false,
    isStored: () => false,
    isWithheld: () => false,
    connectedFrom: vi.fn(),
    warn: vi.fn(),
  };
  const sockets = new BusSockets(
    links,
    vi.fn(),
    { boundary: new ErrorBoundary(new Log(), vi.fn()), config, native },
    rules,
  );
  onTestFinished(() => {
    sockets.end();
    native.stop();
  });
  const connect = (host: string, port: number) => {
    const outbound = link(false);
    sockets.connect(outbound, host, port);
    return outbound;
  };
  return { sockets, links, config, rules, received, connect };
}

async function listen(serve: (socket: Socket) => unknown): Promise<number> {
  const peer = createServer(serve).listen(0, '127.0.0.1');
  onTestFinished(() => void peer.close());
  await once(peer, 'listening');
  return (peer.address() as AddressInfo).port;
}

test.each([[[]], [['key']]])(
  'messages survive the reuse of both buffers and a full socket (passwords: %j)',
  async (keys) => {
    const [from, to] = [start(keys), start(keys)];
    const port = await freePort();
    await to.sockets.listenOnAll(port, 'cluster');
    const link = from.connect('127.0.0.1', port);
    const sent: Buffer[] = [];
    const send = (length: number) => {
      const message = lightMessage(MessageType.module, randomBytes(length));
      sent.push(message);
      from.sockets.send(link, from.sockets.arena.allocate(message.length).fill(message));
      from.sockets.flush();
    };
    for (const length of [10, 3000]) send(length);
    await expect.poll(() => to.received.length).toBe(2);
    while (from.sockets.buffered(link) < 500_000) send(70_001);
    for (const length of [5, 3_000_000, 7]) send(length);
    await expect.poll(() => to.received.length).toBe(sent.length);
    expect(Buffer.concat(to.received).equals(Buffer.concat(sent))).toBe(true);
    expect(from.sockets.memory).toBe(0);
  },
);

test.each([[[]], [['key']]])(
  'other messages overtake published ones, which keep their order (passwords: %j)',
  async (keys) => {
    const [from, to] = [start(keys), start(keys)];
    const port = await freePort();
    await to.sockets.listenOnAll(port, 'cluster');
    const link = from.connect('127.0.0.1', port);
    const published = Array.from({ length: 3000 }, (_, i) =>
      lightMessage(MessageType.module, randomBytes(i % 2 === 0 ? 10_000 : 100)),
    );
    const [first, urgent] = ['first', 'urgent'].map((text) =>
      lightMessage(MessageType.module, Buffer.from(text)),
    );
    for (const message of published) from.sockets.sendPublished(link, message);
    from.sockets.send(link, first);
    from.sockets.flush();
    await expect.poll(() => to.received).toEqual([first]);
    // The link has had no answer yet.
    expect(from.sockets.backlog(link)).toMatchObject({
      bytes: Buffer.concat(published).length,
      sinceDrain: Infinity,
    });
    link.pongs = 1;
    from.sockets.flush();
    from.sockets.send(link, urgent);
    from.sockets.flush();
    await expect.poll(() => to.received.length).toBe(published.length + 2);
    const at = to.received.findIndex((message) => message.equals(urgent));
    expect(Buffer.concat(to.received.slice(0, at)).length).toBeLessThan(1_000_000);
    expect(Buffer.concat(to.received.toSpliced(at, 1).slice(1)).equals(Buffer.concat(published))).toBe(true);
    expect([from.sockets.memory, from.sockets.backlog(link)]).toEqual([0, null]);
  },
);

test.each([[[]], [['key']]])(
  'the end hands waiting published messages to the kernel (passwords: %j)',
  async (keys) => {
    const [from, to] = [start(keys), start(keys)];
    const port = await freePort();
    await to.sockets.listenOnAll(port, 'cluster');
    const link = from.connect('127.0.0.1', port);
    const message = lightMessage(MessageType.module, randomBytes(10_000));
    from.sockets.send(link, message);
    from.sockets.flush();
    await expect.poll(() => to.received.length).toBe(1);
    link.pongs = 1;
    for (let i = 0; i < 80; i++) from.sockets.sendPublished(link, message);
    from.sockets.flush();
    expect(from.sockets.backlog(link)!.bytes).toBeGreaterThan(0);
    from.sockets.sendPublished(link, message);
    from.sockets.end();
    await expect.poll(() => to.received.length).toBe(82);
  },
);

test('messages that wait for several links count once, until the last link closes', async () => {
  const { sockets, connect } = start();
  const port = await listen((socket) => socket.unref());
  const links = [connect('127.0.0.1', port), connect('127.0.0.1', port)];
  for (let i = 0; i < 5000; i++) {
    const message = sockets.arena.allocate(i === 0 ? 200_000 : 100);
    for (const link of links) sockets.sendPublished(link, message);
    sockets.flush();
  }
  const { memory } = sockets;
  expect(memory / sockets.buffered(links[0])).toSatisfy((ratio) => ratio >= 1 && ratio < 1.1);
  sockets.close(links[0]);
  expect(sockets.memory).toBe(memory);
  sockets.close(links[1]);
  expect(sockets.memory).toBe(0);
});

test('a large message shows its progress', async () => {
  const { sockets, connect } = start();
  const link = connect('127.0.0.1', await listen((socket) => socket.unref()));
  const message = Buffer.alloc(64 * 2 ** 20);
  sockets.send(link, message);
  sockets.flush();
  await expect.poll(() => sockets.buffered(link)).toBeLessThan(message.length);
  expect(sockets.buffered(link)).toBeGreaterThan(0);
});

test('each address of a name is tried, and a last message arrives before the end', async () => {
  const { links, received, connect } = start();
  const message = lightMessage(MessageType.module, Buffer.from('last'));
  connect('two', await listen((socket) => socket.end(message)));
  await expect.poll(() => links.linkDown).toHaveBeenCalledOnce();
  expect([received, links.linkFailed.mock.calls]).toEqual([[message], []]);
  const refused = connect('two', await freePort());
  await expect
    .poll(() => links.linkFailed)
    .toHaveBeenCalledWith(refused, expect.stringContaining('ECONNREFUSED'));
});

test('a closed handshake counts as a refused password only if a retry is closed too', async () => {
  const { sockets, links, rules, connect } = start(['key']);
  const port = await listen((socket) => socket.resume().end());
  for (let i = 0; i < 2; i++) connect('127.0.0.1', port);
  await expect.poll(() => links.linkDown).toHaveBeenCalledTimes(2);
  expect([rules.warn.mock.calls, sockets.refusedPeer]).toEqual([[], null]);
  connect('127.0.0.1', port);
  await expect
    .poll(() => rules.warn)
    .toHaveBeenCalledWith(expect.stringContaining('does not accept our password'));
});

test('a host is probed although bind-source-addr is a host name', async () => {
  const { sockets, links, config, connect } = start();
  const port = await listen((socket) => socket.resume());
  config.assign('bind-source-addr', 'localhost');
  connect('127.0.0.1', port);
  await expect.poll(() => links.linkUp).toHaveBeenCalled();

  const attempt = sockets.attemptConnection('127.0.0.1', port);
  expect(attempt.isAccepted).toBe(false);
  await expect.poll(() => attempt.isAccepted).toBe(true);
});
