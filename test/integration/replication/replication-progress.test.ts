/** Replication makes progress when one side is slow or busy, and notices at once when its link is cut. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { freePort, type KvasirSettings, type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';

interface Node {
  server: RunningKvasir;
  client: RespClient;
}

async function start(options: string[] = [], settings: KvasirSettings = {}): Promise<Node> {
  const common = ['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0'];
  const server = await startKvasir([...common, ...options], settings);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

const follow = (replica: Node, port: number) => replica.client.send('REPLICAOF', '127.0.0.1', port);
const count = async ({ client }: Node, name: string) => Number(await infoField(client, name));

describe.concurrent('a replica that loads for longer than repl-timeout comes online', () => {
  test.for([
    { load: 'disabled', diskless: 'no', dual: 'no' },
    { load: 'disabled', diskless: 'yes', dual: 'no' },
    { load: 'swapdb', diskless: 'yes', dual: 'no' },
    { load: 'flush-before-load', diskless: 'yes', dual: 'yes' },
  ])('%j', async ({ load, diskless, dual }, { expect, onTestFinished }) => {
    const options = [
      ...['--repl-timeout', '4', '--repl-ping-replica-period', '1', '--repl-diskless-sync-delay', '0'],
      ...['--repl-diskless-sync', diskless, '--repl-diskless-load', load, '--enable-debug-command', 'yes'],
      ...['--dual-channel-replication-enabled', dual, '--loading-process-events-interval-bytes', '1024'],
    ];
    const servers = await Promise.all([
      startKvasir(options),
      startKvasir([...options, '--key-load-delay', '16000']),
    ]);
    onTestFinished(async () => void (await Promise.all(servers.map((server) => server.kill()))));
    const [primary, replica] = await Promise.all([servers[0].connect(), servers[1].connect()]);
    // Eight seconds of loading.
    await primary.send('DEBUG', 'POPULATE', 500, 'key', 100);
    await replica.send('REPLICAOF', '127.0.0.1', servers[0].port);
    await linked(replica);
    await same(primary, replica);
    expect(await infoField(primary, 'sync_full')).toBe('1');
    expect(servers[0].log).not.toContain('Disconnecting timedout replica');
  });
});

/** Makes `commands` arrive in one iteration of the server's loop. */
async function inOneIteration(node: Node, connections: number, commands: string[][]): Promise<void> {
  const clients = await Promise.all(Array.from({ length: connections }, () => node.server.connect()));
  await Promise.all(clients.map((client) => client.send('PING')));
  process.kill(node.server.pid, 'SIGSTOP');
  const replies = Promise.all(clients.map((client) => client.pipeline(commands)));
  await new Promise(setImmediate);
  process.kill(node.server.pid, 'SIGCONT');
  await replies;
}

test('a primary feeds its replica while a long iteration runs', async () => {
  const [primary, replica] = await Promise.all([start(), start()]);
  await follow(replica, primary.server.port);
  await linked(replica.client);
  // Each connection writes 30 KB, 9 MB in all, and then waits a little: the replica has time to read.
  await primary.client.send('CONFIG', 'SET', 'client-output-buffer-limit', 'replica 6mb 0 0');
  await inOneIteration(primary, 300, [
    ['SET', 'k', 'v'.repeat(30_000)],
    ['DEBUG', 'SLEEP', '0.005'],
  ]);
  await same(primary.client, replica.client);
  expect(await count(primary, 'client_output_buffer_limit_disconnections')).toBe(0);
});

test('a replica with slow iterations reads more of the log in each', async () => {
  const [primary, replica] = await Promise.all([start(), start()]);
  await follow(replica, primary.server.port);
  await linked(replica.client);
  await same(primary.client, replica.client);
  process.kill(replica.server.pid, 'SIGSTOP');
  await primary.client.pipeline(Array(800).fill(['SET', 'k', 'v'.repeat(10_000)]));
  const offset = await count(primary, 'master_repl_offset');
  process.kill(replica.server.pid, 'SIGCONT');
  // Two busy clients take turns, so that every loop iteration serves at least one of them.
  const clients = await Promise.all([replica.server.connect(), replica.server.connect()]);
  const before = await count(replica, 'eventloop_cycles');
  const busy = async (client: RespClient): Promise<void> => {
    for (;;) {
      const [, info] = await client.pipeline([
        ['DEBUG', 'SLEEP', '0.02'],
        ['INFO', 'replication'],
      ]);
      if (Number(/slave_repl_offset:(\d+)/.exec(String(info))![1]) >= offset) return;
    }
  };
  await Promise.all(clients.map(busy));
  // With one 32 KB read per iteration, this would take 250 iterations.
  expect((await count(replica, 'eventloop_cycles')) - before).toBeLessThan(100);
});

test('the backlog of a large value shrinks to about repl-backlog-size', async () => {
  const [primary, replica] = await Promise.all([
    start(['--repl-backlog-size', '1mb']),
    start(['--repl-backlog-size', '1mb']),
  ]);
  await follow(replica, primary.server.port);
  await linked(replica.client);
  const idle = [await count(primary, 'used_memory'), await count(replica, 'used_memory')];
  await primary.client.pipeline([
    ['SET', 'k', Buffer.alloc(24 << 20)],
    ['FLUSHALL', 'SYNC'],
    ['WAIT', 1, 0],
  ]);
  for (const [i, node] of [primary, replica].entries()) {
    await expect.poll(async () => (await count(node, 'used_memory')) - idle[i]!).toBeLessThan(8 << 20);
  }
});

describe('a TLS link that ends inside a record is noticed at once', () => {
  /**
   * Relays the first connection to a TLS server until `passBytes` have come back, then sends the start of the next
   * record and EOF. The client is stopped meanwhile, so that it sees both in one event.
   */
  async function cuttingRelay(client: Node, port: number, passBytes: number) {
    const sockets: Socket[] = [];
    const relay = createServer({ allowHalfOpen: true }, (down) => {
      down.on('error', () => {});
      if (sockets.push(down) > 1) return void down.destroy();
      const up = connect(port, '127.0.0.1').on('error', () => {});
      onTestFinished(() => void up.destroy());
      down.pipe(up);
      let held = Buffer.alloc(0);
      let passed = 0;
      up.on('data', (chunk: Buffer) => {
        held = Buffer.concat([held, chunk]);
        while (held.length >= 10 && passed < passBytes) {
          const size = 5 + held.readUInt16BE(3);
          if (held.length < size) return;
          down.write(held.subarray(0, size));
          held = held.subarray(size);
          passed += size;
        }
        if (held.length < 10) return;
        up.pause();
        process.kill(client.server.pid, 'SIGSTOP');
        down.end(held.subarray(0, 10), () => process.kill(client.server.pid, 'SIGCONT'));
      });
    });
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => {
      relay.close();
      for (const socket of sockets) socket.destroy();
    });
    return { port: (relay.address() as AddressInfo).port, connections: () => sockets.length };
  }

  async function tlsPair() {
    const certificates = new Certificates();
    onTestFinished(() => certificates.remove());
    const ports = [await freePort(), await freePort()];
    const options = [
      '--tls-replication',
      'yes',
      '--tls-cluster',
      'yes',
      '--repl-timeout',
      '3600',
      '--rdbcompression',
      'no',
    ];
    const [remote, local] = await Promise.all(
      ports.map((port) => start([...certificates.serverOptions(port), ...options])),
    );
    return { remote: remote!, local: local!, port: ports[0]! };
  }

  test.each([
    ['the handshake', 0],
    ['a full sync', 50_000],
  ])('in %s', async (_name, passBytes) => {
    const { remote, local, port } = await tlsPair();
    await remote.client.send('DEBUG', 'POPULATE', 200, 'key', 1000);
    const relay = await cuttingRelay(local, port, passBytes);
    await follow(local, relay.port);
    await expect.poll(relay.connections).toBeGreaterThan(1);
  });

  test('in MIGRATE', async () => {
    const { local, port } = await tlsPair();
    await local.client.send('SET', 'k', 'v');
    const relay = await cuttingRelay(local, port, 0);
    expect(await local.client.send('MIGRATE', '127.0.0.1', relay.port, 'k', 0, 3_600_000)).toBeInstanceOf(
      RespError,
    );
    expect(await local.client.send('GET', 'k')).toBe('v');
  });
});

test('with repl-mptcp on a kernel without Multipath TCP, a replica uses TCP and says so', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const library = join(directory, 'no-mptcp.so');
  execFileSync('cc', [
    '-shared',
    '-fPIC',
    join(import.meta.dirname, '../../support/no-mptcp.c'),
    '-o',
    library,
  ]);
  const env = { LD_PRELOAD: `${process.env.LD_PRELOAD ?? ''} ${library}` };
  const [primary, replica] = await Promise.all([start(), start(['--repl-mptcp', 'yes'], { env })]);
  await follow(replica, primary.server.port);
  await linked(replica.client);
  await replica.server.logged(/repl-mptcp is enabled, but this kernel has no Multipath TCP/);
});
