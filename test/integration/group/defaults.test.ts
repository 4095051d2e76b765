/** What a group keeps without any setting for it. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { errorOf, groupNodes, groupOptions, settled, startGroup, startWith } from '../../support/group.js';
import { freePort } from '../../support/kvasir.js';
import { RespClient } from '../../support/resp-client.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const SAVE = ['--save', '3600 1'];

/** freePort() counts up. */
async function threePorts(): Promise<number> {
  for (;;) {
    const [first, , last] = [await freePort(), await freePort(), await freePort()];
    if (last === first + 2) return first;
  }
}

test('a group keeps its writes when all nodes are killed, and a witness has no AOF', async () => {
  const nodes = await groupNodes(3);
  await Promise.all(
    nodes.map((node, i) =>
      node.start(groupOptions(nodes, ...SAVE, '--failover-witness', i === 2 ? 'yes' : 'no')),
    ),
  );
  await (await settled(nodes))[0]!.send('SET', 'order', 'paid');
  await Promise.all(nodes.map((node) => node.kill()));
  await Promise.all(nodes.map((node) => node.start()));
  expect(await (await settled(nodes))[0]!.send('GET', 'order')).toBe('paid');
  expect(nodes.map(({ directory }) => existsSync(join(directory, 'appendonlydir')))).toEqual([
    true,
    true,
    false,
  ]);
});

test('a group that had only snapshots begins its AOF with them', async () => {
  const nodes = await startGroup(3, ...SAVE, '--appendonly', 'no');
  await nodes[0]!.send('SET', 'order', 'paid');
  await Promise.all(nodes.map((node) => node.kill('SIGTERM')));
  await Promise.all(nodes.map((node) => node.start(groupOptions(nodes, ...SAVE))));
  expect(await (await settled(nodes))[0]!.send('GET', 'order')).toBe('paid');
});

test('without shared users, failover-port refuses a change of users, and `kvasir group call` makes it', async () => {
  let hosts = 1;
  const { nodes, ports } = await startWith('--failover-port', () => {
    // A primary knows a relayed client by its address.
    const source = `127.0.0.${++hosts}`;
    return [
      '--user',
      'app',
      'on',
      '>secret',
      '--bind',
      source,
      '127.0.0.1',
      '--bind-source-addr',
      source,
      '--cluster-announce-ip',
      source,
    ];
  });
  for (const port of ports.values()) {
    const client = await RespClient.connect({ port });
    for (const command of ['ACL DELUSER app', 'CONFIG SET requirepass new'])
      expect(errorOf(await client.send(...command.split(' ')))).toMatch(/shared-users.*kvasir group call/);
    client.close();
  }
  const { code } = await new ToolProcess([
    ...KVASIR,
    'group',
    'call',
    nodes[0].address,
    'ACL',
    'DELUSER',
    'app',
  ]).exited;
  expect(code).toBe(0);
  for (const node of nodes) expect(await node.send('ACL', 'USERS')).toEqual(['default']);
});

test('`kvasir group start` shares users, and applies those that a later run gives', async () => {
  const [dir, port, bus] = [temporaryDirectory(), await threePorts(), await threePorts()];
  const start = async (password: string, ...parameters: string[]) => {
    const options = [
      '--dir',
      dir,
      '--port',
      port,
      '-a',
      password,
      '--',
      '--cluster-port',
      bus,
      ...parameters,
    ];
    const tool = new ToolProcess([...KVASIR, 'group', 'start', ...options]);
    await tool.printed('Group ready');
    return tool;
  };
  const send = async (node: number, ...commands: string[]) => {
    const client = await RespClient.connect({ port: port + node });
    return (await client.pipeline(commands.map((line) => line.split(' '))).finally(() => client.close())).at(
      -1,
    );
  };
  const first = await start('one', '--user', 'app', 'on', '>leaked');
  expect(await send(1, 'AUTH one', 'ACL SETUSER added on')).toBe('OK');
  await first.kill('SIGTERM');
  await start('two', '--role', 'reader', '+@read', '--user', 'other', 'on', '>new', 'role=reader');
  for (const node of [0, 1, 2]) {
    expect(await send(node, 'AUTH two', 'ACL USERS')).toEqual(['added', 'default', 'other']);
    expect(errorOf((await send(node, 'AUTH one'))!)).toMatch(/^WRONGPASS/);
  }
});
