/** Who may join a cluster whose nodes have no setting for the bus. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  clusterInfoField,
  type Member,
  meet,
  memberOptions,
  nodesOf,
  waitUntilAllKnown,
} from '../../support/cluster.js';
import { runCli } from '../../support/cluster-cli.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const PASSWORD = ['--requirepass', 'secret'];

async function start(...options: string[]): Promise<Member> {
  const bus = await freePort();
  const server = await startKvasir([...memberOptions(bus), ...options]);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  await client.send('AUTH', 'default', 'secret');
  return { server, client, bus, id: String(await client.send('CLUSTER', 'MYID')) };
}

async function pair(...options: string[]): Promise<[Member, Member]> {
  const members = await Promise.all([start(...options), start(...options)]);
  await meet(...members);
  await waitUntilAllKnown(members);
  return members;
}

const nodesConf = ({ server }: Member) => readFileSync(join(server.directory, 'nodes.conf'), 'latin1');

/** Returns the log of a start on this nodes.conf, once it serves or has ended. */
async function tryStart(text: string, ...options: string[]): Promise<string> {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'nodes.conf'), text, 'latin1');
  const node = await KvasirProcess.launch(directory, [...memberOptions(await freePort()), ...options]);
  await node.ready().catch(() => {});
  await node.kill();
  return node.log;
}

test.each([[[]], [['--requirepass', 'other']]])(
  'a node with %j cannot join, and the log and the tools say why',
  async (options) => {
    const [member] = await pair(...PASSWORD);
    const stranger = await start(...options);
    await stranger.client.send('AUTH', 'other');
    await meet(stranger, member);
    await member.server.logged(/Refusing 127.0.0.1 on the bus.*cluster-bus-password nopass/);
    const { stdout } = await runCli(['check', `127.0.0.1:${member.server.port}`, '-a', 'secret']);
    expect(stdout).toMatch(/cannot prove a common password.*cluster-bus-password nopass/);
    await meet(member, stranger);
    await stranger.server.logged(/password (for|on) the bus|Refusing/);
    expect(await nodesOf(member)).not.toContain(stranger.id);
    expect(await nodesOf(stranger)).not.toContain(member.id);
  },
);

test('with cluster-bus-password nopass, a node without a password joins', async () => {
  const members = await Promise.all([start(...PASSWORD, '--cluster-bus-password', 'nopass'), start()]);
  await meet(...members);
  await waitUntilAllKnown(members);
  expect(await clusterInfoField(members[0], 'cluster_bus_password_mismatch')).toBe('');
});

test('nodes meet by requirepass if only some have the login of a replica', async () => {
  const options = [...PASSWORD, '--user', 'repl', 'on', '>other', '+psync'];
  const members = await Promise.all([
    start(...options),
    start(...options, '--primaryuser', 'repl', '--primaryauth', 'other'),
  ]);
  await meet(...members);
  await waitUntilAllKnown(members);
});

test('a password that is set node by node closes no link, and nodes.conf records it', async () => {
  const members = await pair();
  const [first, second] = members;
  const links = async () =>
    ((await first.client.send('CLUSTER', 'LINKS')) as unknown[][]).map((link) => link.slice(0, 6));
  await expect.poll(links).toHaveLength(2);
  const before = await links();
  expect(await tryStart(nodesConf(first).replaceAll(/@\d+/g, `@${await freePort()}`), ...PASSWORD)).toMatch(
    /"PASSWORD nopass"/,
  );
  for (const password of ['one', 'two']) {
    for (const { client } of members) {
      await client.send('CONFIG', 'SET', 'requirepass', password);
      const pongs = () => clusterInfoField(second, 'cluster_stats_messages_pong_received').then(Number);
      await expect.poll(pongs).toBeGreaterThan((await pongs()) + 1);
    }
  }
  expect(await links()).toEqual(before);
  expect(nodesConf(first)).toMatch(/ busPassword 1\n$/);
  const third = await start('--requirepass', 'two');
  await third.client.send('AUTH', 'two');
  await meet(third, first);
  await waitUntilAllKnown([...members, third]);
});

test('nodes whose password ACL SETUSER has changed still make new links', async () => {
  const members = await pair(...PASSWORD);
  for (const rule of ['>new', '<secret'])
    for (const { client } of members) await client.send('ACL', 'SETUSER', 'default', rule);
  await members[0].server.logged(/only until a restart/);
  const third = await start('--requirepass', 'new');
  await third.client.send('AUTH', 'new');
  await meet(third, members[0]);
  await waitUntilAllKnown([...members, third]);
});

test('a container with KVASIR_BUS_PASSWORD starts on a nodes.conf that does not record it', async () => {
  const [member] = await pair(...PASSWORD);
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'nodes.conf'), nodesConf(member).replace(' busPassword 1', ''));
  const options = [
    '--dir',
    directory,
    '--bind',
    '127.0.0.1',
    '--port',
    await freePort(),
    '--http-port',
    0,
    ...memberOptions(await freePort()),
  ];
  const node = new ToolProcess([...KVASIR, 'container', ...options], {
    KVASIR_PASSWORD: 'a',
    KVASIR_BUS_PASSWORD: 'b',
  });
  await node.printed('Ready to accept connections');
});

test('a node whose default user is turned off keeps its key, and says what a restart needs', async () => {
  const member = await start(...PASSWORD);
  await member.client.pipeline([
    ['ACL', 'SETUSER', 'default', 'off'],
    ['CLUSTER', 'SAVECONFIG'],
  ]);
  await member.server.logged(/cannot start again without primaryauth/);
  const other = await start(...PASSWORD);
  await meet(other, member);
  await waitUntilAllKnown([member, other]);
  expect(nodesConf(member)).toContain(' busPassword 1');
});

test('a node refuses to start if it would be cut off, and each remedy works', async () => {
  const line = (id: string, ip: string, flags: string) =>
    `${id.repeat(40)} ${ip}:1@1 ${flags} - 0 0 0 connected\n`;
  const alone = `${line('a', '127.0.0.1', 'myself,master')}vars currentEpoch 0 lastVoteEpoch 0\n`;
  const open = line('b', '127.0.0.1', 'master') + alone;
  const starts = /Ready to accept/;
  const rows: [string, string[], RegExp][] = [
    [alone, PASSWORD, starts],
    [alone, ['--user', 'default', 'on', '>secret'], /no password to prove.*cluster-bus-password/],
    [alone, ['--user', 'default', 'on', '>secret', '--primaryauth', 'secret'], starts],
    [alone, ['--protected-mode', 'no', '--user', 'default', 'on', 'nopass', '+ping'], /no password to prove/],
    [open, PASSWORD, /ran without one/],
    [open, [...PASSWORD, '--cluster-bus-password', 'secret nopass'], starts],
    [open, [...PASSWORD, '--cluster-bus-password', ''], starts],
    [open.replace(/\n$/, ' busPassword 1\n'), PASSWORD, starts],
    // The address is never dialled, because the node does not start.
    [line('b', '192.0.2.1', 'master') + alone, [], /Protected mode would refuse.*protected-mode no/],
  ];
  for (const [text, options, expected] of rows)
    expect(await tryStart(text, ...options), `${options}`).toMatch(expected);
});
