/** Who may join a cluster whose nodes have no setting for the bus. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { keyFor, opensBus } from '../../support/bus-keys.js';
import { Certificates } from '../../support/certificates.js';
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

/** Returns the log of a start on this nodes.conf and the keys of these passwords, once it serves or has ended. */
async function tryStart(text: string, options: string[], stored?: string[]): Promise<string> {
  const directory = temporaryDirectory();
  const busPort = await freePort();
  if (stored)
    writeFileSync(
      join(directory, 'nodes.conf.keys'),
      `kvasir-bus-keys 2 ${busPort} 127.0.0.1\n${stored.map(keyFor).join('\n')}\n`,
    );
  writeFileSync(join(directory, 'nodes.conf'), text, 'latin1');
  const node = await KvasirProcess.launch(directory, [...memberOptions(busPort), ...options]);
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

test.each([
  ['may only read', ['on', '>app', '~*', '+@read']],
  ['is off', ['off']],
])('beside primaryauth, the requirepass of a default user that %s admits no node', async (_, rules) => {
  const bus = await freePort();
  const server = await startKvasir([
    ...memberOptions(bus),
    ...['--requirepass', 'app', '--user', 'default', ...rules],
    ...['--primaryuser', 'repl', '--primaryauth', 'secret', '--user', 'repl', 'on', '>secret', '+@all'],
  ]);
  onTestFinished(() => server.kill());
  expect([await opensBus(bus, 'app'), await opensBus(bus, 'secret')]).toEqual([false, true]);
});

test('with TLS, a certificate does not replace the password', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const secure = async (...options: string[]) =>
    start(...certificates.memberOptions(await freePort()), ...options);
  const [member, other, stranger] = [await secure(...PASSWORD), await secure(...PASSWORD), await secure()];
  await meet(stranger, member);
  await member.server.logged(/Refusing 127.0.0.1 on the bus/);
  await meet(other, member);
  await waitUntilAllKnown([member, other]);
  expect(await nodesOf(member)).not.toContain(stranger.id);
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

test('a node whose default user is turned off keeps its key', async () => {
  const member = await start(...PASSWORD);
  await member.client.pipeline([
    ['ACL', 'SETUSER', 'default', 'off'],
    ['CLUSTER', 'SAVECONFIG'],
  ]);
  const other = await start(...PASSWORD);
  await meet(other, member);
  await waitUntilAllKnown([member, other]);
  expect(nodesConf(member)).toContain(' busPassword 1');
});

test('a node refuses to start if it would be cut off, and each remedy works', async () => {
  const port = await freePort();
  const line = (id: string, ip: string, flags: string) =>
    `${id.repeat(40)} ${ip}:${port}@${port} ${flags} - 0 0 0 connected\n`;
  const alone = `${line('a', '127.0.0.1', 'myself,master')}vars currentEpoch 0 lastVoteEpoch 0\n`;
  const open = line('b', '127.0.0.1', 'master') + alone;
  // It counts as another host, but would lead to this one.
  const remote = line('b', '0.0.0.0', 'master') + alone;
  const starts = /Ready to accept/;
  const rows: [string, string[], RegExp, string[]?][] = [
    [alone, PASSWORD, starts],
    [alone, ['--user', 'default', 'on', '>secret'], /no password to prove.*cluster-bus-password/],
    [alone, ['--user', 'default', 'on', '>secret', '--primaryauth', 'secret'], starts],
    [alone, ['--protected-mode', 'no', '--user', 'default', 'on', 'nopass', '+ping'], /no password to prove/],
    [open, PASSWORD, starts],
    [open, ['--user', 'default', 'on', '>secret'], starts],
    [open, [...PASSWORD, '--cluster-bus-password', 'secret nopass'], starts],
    [open, [...PASSWORD, '--cluster-bus-password', ''], starts],
    [open.replace(/\n$/, ' busPassword 1\n'), PASSWORD, starts],
    [remote, [], /Protected mode would refuse.*protected-mode no/],
    [remote, PASSWORD, /Protected mode would refuse.*until all nodes have restarted/],
    [remote, PASSWORD, /until all nodes have restarted/, ['']],
    // The last start lacked the password by mistake.
    [remote, PASSWORD, starts, ['', 'secret']],
  ];
  for (const [text, options, expected, stored] of rows)
    expect(await tryStart(text, options, stored), `${options}`).toMatch(expected);
});
