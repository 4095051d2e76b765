/** A node's announced address can lead to an unrelated server, as behind a tunnel. No tool may change that server. */
import { connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { Member } from '../../support/cluster.js';
import { startGroup } from '../../support/group.js';
import { httpClient } from '../../support/http.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import type { RespArgument } from '../../support/resp-client.js';
import { createCluster } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

const run = (...args: RespArgument[]) => new ToolProcess([...KVASIR, ...args.map(String)]).finish();
const remove = (port: number, ...args: RespArgument[]) =>
  run('cli', '-p', port, '--delete', '--pattern', '*', '--yes', ...args);
const failure = (text: RegExp) => ({ code: 1, stderr: expect.stringMatching(text) });
const WRONG_NODE = /another node answers there/;

async function startServer() {
  const server = await startKvasir();
  onTestFinished(() => server.stop());
  const client = await server.connect();
  await client.send('SET', 'key', 1);
  return { port: server.port, client };
}

async function startConsole(address: string) {
  const { port, api } = httpClient(await freePort());
  await new ToolProcess([...KVASIR, 'console', address, '--http-port', port, '--allow-writes']).printed(
    'Console for',
  );
  return api;
}

/** Leads to `port`, and shows its client `seen` wherever the server names the port `announced`. */
async function tunnel(port: number, announced: number, seen: number): Promise<number> {
  expect(`${seen}`).toHaveLength(`${announced}`.length);
  const naming = new RegExp(`(?<=:|port=)${announced}\\b`, 'g');
  const sockets: Socket[] = [];
  const listener = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    for (const socket of [near, far]) sockets.push(socket.on('error', () => {}));
    near.pipe(far);
    far.on('data', (bytes) => near.write(bytes.toString('latin1').replace(naming, `${seen}`), 'latin1'));
  });
  const entry = await freePort();
  await new Promise<void>((resolve) => listener.listen(entry, '127.0.0.1', resolve));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    listener.close();
  });
  return entry;
}

test('in a cluster', async () => {
  const [seed, second] = (await createCluster(2, 0)) as [Member, Member];
  const [stranger] = (await createCluster(1, 0)) as [Member];
  const source = await startServer();
  // The slot of this key belongs to the second primary.
  for (const { client } of [second, stranger]) await client.send('SET', 'key', 'kept');

  await seed.client.send('ACL', 'SETUSER', 'blind', 'on', '>pw', '~*', '+@all');
  await second.client.send(
    'ACL',
    'SETUSER',
    'blind',
    'on',
    '>pw',
    '~*',
    '+@all',
    '-cluster|nodes',
    '-cluster|myid',
  );
  expect(await remove(seed.server.port, '--user', 'blind', '-a', 'pw')).toMatchObject(
    failure(/cannot check which node.*\+cluster\|nodes\nNothing was deleted/),
  );

  const port = await tunnel(seed.server.port, second.server.port, stranger.server.port);
  const address = `127.0.0.1:${port}`;
  expect(await remove(port)).toMatchObject(failure(WRONG_NODE));
  expect(await run('import', `127.0.0.1:${source.port}`, address, '--flush', '--no-follow')).toMatchObject(
    failure(/disagrees .* on slot ownership/),
  );
  expect(await run('functions', 'delete', 'lib', '-p', port)).toMatchObject(failure(/Nothing was changed/));
  await expect((await startConsole(address))('delete', { db: 0, key: 'key' })).rejects.toThrow(WRONG_NODE);
  expect(await second.client.send('GET', 'key')).toBe('kept');
  expect((await run('cluster', 'call', address, 'FLUSHALL')).code).toBe(1);
  expect(await stranger.client.send('GET', 'key')).toBe('kept');
});

test('in a group', async () => {
  const [primary, replica] = await startGroup();
  const stranger = await startServer();
  await primary!.send('SET', 'key', 1);
  const port = await tunnel(replica!.port, primary!.port, stranger.port);
  const address = `127.0.0.1:${port}`;
  expect(await remove(port, '-c')).toMatchObject(failure(WRONG_NODE));
  expect(await run('group', 'failover', address)).toMatchObject(failure(WRONG_NODE));
  expect(await run('group', 'call', address, 'FLUSHALL')).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(WRONG_NODE),
  });
  await expect((await startConsole(address))('delete', { db: 0, key: 'key' })).rejects.toThrow(WRONG_NODE);
  expect(await stranger.client.send('DBSIZE')).toBe(1);
  expect((await remove(replica!.port, '-c')).stdout).toMatch(/^Deleted 1 key/);
});

test('behind a replica', async () => {
  const [primary, replica, stranger] = await Promise.all([startServer(), startServer(), startServer()]);
  await primary.client.send('CONFIG', 'SET', 'repl-diskless-sync-delay', 0, 'shutdown-timeout', 0);
  await replica.client.send('REPLICAOF', '127.0.0.1', primary.port);
  await expect.poll(() => replica.client.send('INFO').then(String)).toContain('master_link_status:up');
  const port = await tunnel(replica.port, primary.port, stranger.port);
  expect(await remove(port, '-c')).toMatchObject(failure(WRONG_NODE));
  expect(await stranger.client.send('DBSIZE')).toBe(1);
});
