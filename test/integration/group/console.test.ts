/** The console's endpoints in a group, and the comparison of nodes in every mode. */
import { createCluster, createGroup } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { settled, startWith } from '../../support/group.js';
import { httpClient } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

const library = (result: number) =>
  `#!lua name=lib\nserver.register_function('f', function() return ${result} end)`;

test("a replica's console edits keys on the primary, and switches over", async () => {
  const { nodes, ports } = await startWith('--http-port', () => ['--user', 'reader', 'on', '>pw', '+info']);
  const [primary, home, target] = nodes;
  const { api } = httpClient(ports.get(home)!);
  const to = (await target.info()).group_node_id;
  await expect(api('switch-over', { to })).rejects.toThrow(/^403 This console is read-only/);
  await home.send('CONFIG', 'SET', 'http-console-writes', 'yes');
  await expect(api('switch-over', { to }, { auth: 'reader:pw' })).rejects.toThrow(/^403 NOPERM/);
  await expect(api('switch-over', { to: '' })).rejects.toThrow(/^409/);
  await expect(api('stats', { node: target.address })).rejects.toThrow(/^404/);
  expect((await api('stats', { node: to })).info).toContain(`tcp_port:${target.port}`);

  await primary.send('MSET', 'a', 1, 'b', 2, 'c', 3);
  await api('delete', { db: 0, key: 'a' });
  await api('switch-over', { to });
  expect((await settled(nodes))[0]).toBe(target);
  await api('delete', { db: 0, key: 'b' });

  const remote = httpClient(await freePort());
  await new ToolProcess([
    ...KVASIR,
    'console',
    home.address,
    '--http-port',
    remote.port,
    '--allow-writes',
  ]).printed('Console for');
  await remote.api('delete', { db: 0, key: 'c' });
  expect(await target.send('DBSIZE')).toBe(0);
});

test('a group names what differs, and expects no data or memory settings of a witness', async () => {
  const { port, api } = httpClient(await freePort());
  const group = await createGroup({ replicas: 1, witnesses: 1, 'http-port': port });
  onTestFinished(() => group.close());
  const [primary, replica, witness] = group.servers;
  const [a, b, c] = group.sentinels.map((node) => `${node.host}:${node.port}`);
  await primary!.call('FUNCTION', 'LOAD', library(1));
  await witness!.call('CONFIG', 'SET', 'maxmemory', '1gb');
  for (const server of group.servers)
    await server.call(
      'ACL',
      'SETUSER',
      'app',
      'on',
      '+info',
      ...(server === primary ? ['>x', '>y'] : ['>y', '>x']),
    );
  expect(await api('differences')).toEqual([]);

  await replica!.call('CONFIG', 'SET', 'maxmemory', 2 ** 30);
  await witness!.call('ACL', 'SETUSER', 'app', '<x');
  await primary!.call('ACL', 'SETROLE', 'readers', '+get');
  const texts: string[] = await api('differences');
  expect(texts).toEqual([
    `maxmemory differs: 0 on ${a}; ${2 ** 30} on ${b}`,
    expect.stringContaining(`role readers differs: present on ${a}; missing on`),
    `user app differs: variant 1 on ${a} ${b}; variant 2 on ${c}`,
  ]);
  const status = (server: string) => new ToolProcess([...KVASIR, 'group', 'status', server]).exited;
  const { code, stdout } = await status(b!);
  expect(code).toBe(0);
  for (const text of texts) expect(stdout).toContain(text);
  const limited = (await status(`redis://app:x@${a}`)).stdout;
  expect(limited).toMatch(/Users not compared on .*NOPERM.*acl\|list/);
  expect(limited).toContain(`${c} was not compared: WRONGPASS`);
});

test.each([false, true])('a cluster names what differs, with durable-replication %s', async (isDurable) => {
  const { port, api } = httpClient(await freePort());
  const cluster = await createCluster({ shards: 2, 'durable-replication': isDurable, 'http-port': port });
  onTestFinished(() => cluster.close());
  expect(await api('differences')).toEqual([]);
  for (const [i, server] of cluster.servers.entries()) await server.call('FUNCTION', 'LOAD', library(i));
  await cluster.servers[0]!.call('ACL', 'SETUSER', 'app');
  await cluster.servers[0]!.call('CONFIG', 'SET', 'notify-keyspace-events', 'Ex');
  const { stdout } = await new ToolProcess([
    ...KVASIR,
    'cluster',
    'check',
    `127.0.0.1:${cluster.nodes[0]!.port}`,
  ]).exited;
  for (const text of [stdout, (await api('differences')).join()])
    expect(text).toMatch(/notify-keyspace-events differs.*user app differs.*library lib differs: variant 1/s);
});
