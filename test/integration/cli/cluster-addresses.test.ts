/** `kvasir cluster` where operators, clients and peers reach a node at different addresses. */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { type Member, nodesOf } from '../../support/cluster.js';
import { groupNodes } from '../../support/group.js';
import { addressOf, createCluster, route, slotCount, startNode, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const OUTSIDE = '127.0.0.9';

/** A load balancer that forwards the client port, to each of `nodes` in turn. It does not forward the bus. */
async function balancer(...nodes: Member[]) {
  const sockets: Socket[] = [];
  const state = { address: '', port: 0, seen: '', close: () => {} };
  const server = createServer((client) => {
    const upstream = connect(nodes[(sockets.length / 2) % nodes.length]!.server.port, '127.0.0.1');
    sockets.push(client, upstream);
    client.on('data', (chunk) => {
      state.seen += chunk.toString('latin1');
    });
    for (const socket of [client, upstream]) socket.setNoDelay().on('error', () => {});
    client.pipe(upstream).pipe(client);
  }).listen(0, OUTSIDE);
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const close = () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(close);
  return Object.assign(state, { address: `${OUTSIDE}:${port}`, port, close });
}

/** A node that gives its clients the address of a node port. */
async function exposedNode() {
  const node = await startNode();
  const outside = await balancer(node);
  const settings = ['cluster-announce-client-ipv4', OUTSIDE, 'cluster-announce-client-port', outside.port];
  expect(await node.client.send('CONFIG', 'SET', ...settings)).toBe('OK');
  return { ...node, outside };
}

test('nodes meet and migrate at their peer addresses, whichever address names them', async () => {
  const [a, b, c] = await Promise.all([exposedNode(), exposedNode(), exposedNode()]);
  await tool(0, 'create', a.outside.address, b.outside.address, '--yes');
  await expect.poll(() => nodesOf(a)).toContain(b.outside.address);
  await expect.poll(() => nodesOf(b)).toContain(a.outside.address);
  await tool(0, 'add-node', c.outside.address, addressOf(a));
  await expect.poll(() => nodesOf(a)).toContain(c.outside.address);
  expect(await tool(0, 'fix', ...[a, b, c].map(({ outside }) => outside.address))).toContain(
    'nothing to fix',
  );

  // This key is in slot 0.
  await a.client.send('SET', '{06S}', 'kept');
  const move = ['--from', addressOf(a), '--to', addressOf(c), '--slots', 1, '--legacy', '--yes'];
  await tool(0, 'reshard', addressOf(b), ...move);
  expect(await c.client.send('GET', '{06S}')).toBe('kept');
  expect(c.outside.seen).not.toContain('RESTORE-ASKING');

  const restart = ['--command', 'ssh {host} stop {port}', '--nodes', addressOf(b), '--allow-downtime'];
  expect(await tool(0, 'restart', addressOf(a), ...restart, '--dry-run')).toContain(
    `ssh 127.0.0.1 stop ${b.server.port}`,
  );
});

test('a cluster is created through forwarded ports that its nodes do not know of', async () => {
  const [a, b] = await Promise.all([startNode(), startNode()]);
  await tool(0, 'create', (await balancer(a)).address, (await balancer(b)).address, '--yes');
  expect(await nodesOf(b)).toContain(`${a.id} ${addressOf(a)}`);
});

test('client addresses that are out of reach do not stop form, and do not make fix give slots away', async () => {
  const [a, b, c] = await Promise.all([exposedNode(), exposedNode(), exposedNode()]);
  for (const { outside } of [a, b, c]) outside.close();
  await tool(0, 'form', addressOf(a), addressOf(b));
  await expect.poll(() => nodesOf(a)).toContain(b.outside.address);
  await tool(0, 'form', ...[a, b, c].map(addressOf), '--replicas', 1);
  expect(await nodesOf(c)).toContain('myself,slave');
  expect(await tool(1, 'fix', addressOf(a), '--with-unreachable-primaries', '--yes', '--wait', 1)).toContain(
    'has not found it to be down',
  );
  expect([await slotCount(a), await slotCount(b)]).toEqual([8192, 8192]);
});

test('backup and call reach each node once through an address that leads to any node', async () => {
  const [nodes, [fresh]] = await Promise.all([createCluster(2), createCluster(1)]);
  await route(nodes, [
    ['SET', 'a', 1],
    ['SET', 'b', 2],
  ]);
  const directory = temporaryDirectory();
  await tool(0, 'backup', (await balancer(...nodes)).address, directory);
  await tool(0, 'restore', addressOf(fresh!), directory);
  expect(await fresh!.client.send('DBSIZE')).toBe(2);
  const output = await tool(0, 'call', (await balancer(...nodes)).address, 'CLUSTER', 'MYID');
  for (const { id } of nodes) expect(output).toContain(id);
});

test('fix reconnects a durable cluster whose stale records show every node as connected', async () => {
  const nodes = await groupNodes(3);
  const start = (host: string) =>
    Promise.all(
      nodes.map((node) => {
        node.host = host;
        const mode = '--cluster-enabled yes --durable-replication yes --appendonly yes';
        return node.start(
          `${mode} --bind ${host} --bind-source-addr ${host} --cluster-announce-client-ipv4 ${OUTSIDE}`.split(
            ' ',
          ),
        );
      }),
    );
  await start('127.0.0.1');
  await tool(0, 'form', ...nodes.map(({ address }) => address));
  for (const node of nodes) node.signal('SIGSTOP');
  await Promise.all(nodes.map((node) => node.kill()));
  await start('127.0.0.2');
  expect(await tool(0, 'fix', ...nodes.map(({ address }) => address), '--yes')).toContain(
    "know each other's addresses",
  );
  for (const node of nodes) expect((await node.info()).durable_majority).toBe('1');
});
