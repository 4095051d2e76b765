/** `kvasir cluster restart` refuses an unsafe restart and stops at a failure. cluster-maintenance.test.ts runs a whole one. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { expandCommand } from '../../../src/cli/cluster/restart/node-command.js';
import type { Member } from '../../support/cluster.js';
import { infoField, linked } from '../../support/replication.js';
import { addressOf, createCluster, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

test('no node is touched after a failure', async () => {
  const [primary, replica] = (await createCluster(1, 1)) as [Member, Member];
  await linked(replica.client);
  const log = join(temporaryDirectory(), 'log');
  const restart = (code: number, command: string, ...options: (string | number)[]) =>
    tool(
      code,
      'restart',
      addressOf(primary),
      '--command',
      `echo $KVASIR_NODE_PORT >> ${log}; ${command}`,
      ...options,
    );
  expect(await restart(0, 'up {host} {id}', '--dry-run')).toContain(`up 127.0.0.1 ${replica.id}\n`);
  expect(await restart(1, 'true')).toContain('Nothing was changed');
  expect(existsSync(log)).toBe(false);

  const failed = await restart(1, 'exit 3', '--yes');
  expect(failed).toContain('exit code 3');
  expect(failed).toContain(`--nodes ${addressOf(replica)},${addressOf(primary)}`);
  expect(await restart(1, 'true', '--yes', '--wait', 1)).toContain('is still the same process');
  expect(await restart(1, 'exec sleep 60', '--yes', '--wait', 1)).toContain('did not end within 1 s');
  await replica.client.send('ACL', 'SETUSER', 'default', '-cluster|failover');
  expect(await restart(1, 'true', '--yes', '--nodes', primary.id)).toContain('NOPERM');
  expect(await restart(1, 'kill {pid}', '--yes', '--wait', 1)).toMatch(/Timed out.*\nStopped at/);
  expect(await restart(1, 'true', '--yes', '--wait', 1)).toMatch(
    new RegExp(`Nothing was restarted.*"kvasir cluster del-node \\S+ ${replica.id}"`),
  );
  expect(readFileSync(log, 'utf8')).toBe(`${replica.server.port}\n`.repeat(4));
  expect(await infoField(primary.client, 'role')).toBe('master');
});

test('a primary without a replica needs --allow-downtime and persistence', async () => {
  const [node] = (await createCluster(1)) as [Member];
  const restart = ['restart', addressOf(node), '--command', 'kill {pid}', '--yes'];
  await node.client.send('SET', 'a', 1);
  expect(await tool(1, ...restart)).toContain('has no replica');
  expect(await tool(1, ...restart, '--allow-downtime')).toContain('would lose its keys');
  await node.client.send('CONFIG', 'SET', 'save', '3600 1');
  const restarted = node.server.exit().then(() => node.server.restart({ crash: true }));
  await tool(0, ...restart, '--allow-downtime');
  await restarted;
  expect(await (await node.server.connect()).send('GET', 'a')).toBe('1');
});

/** Two primaries with one key each, and only save points. */
async function savingCluster(): Promise<[Member, Member]> {
  const nodes = (await createCluster(
    2,
    0,
    '--save',
    '3600 1',
    '--journal',
    'no',
    '--enable-protected-configs',
    'yes',
  )) as [Member, Member];
  await nodes[0].client.send('SET', 'b', 1);
  await nodes[1].client.send('SET', 'a', 1);
  return nodes;
}

test('a primary with only save points keeps its writes if the command kills it', async () => {
  const [node] = await savingCluster();
  const restart = ['restart', addressOf(node), '--nodes', node.id, '--yes', '--allow-downtime', '--command'];
  expect(await tool(1, ...restart, 'exit 3')).toContain('exit code 3');
  expect(await infoField(node.client, 'paused_actions')).toBe('none');
  await node.client.send('SET', 'b', 2);
  const restarted = node.server.exit().then(() => node.server.restart({ crash: true }));
  await tool(0, ...restart, 'kill -9 {pid}');
  await restarted;
  expect(await (await node.server.connect()).send('GET', 'b')).toBe('2');
});

test('no further node is restarted after one has come back without its keys', async () => {
  const [first, second] = await savingCluster();
  // As with a container without a volume, the next start does not find the file.
  await first.client.send('CONFIG', 'SET', 'dbfilename', 'elsewhere.rdb');
  const restarted = first.server.exit().then(() => first.server.restart({ crash: true }));
  const options = ['--yes', '--allow-downtime', '--command', 'kill {pid}'];
  expect(await tool(1, 'restart', addressOf(first), ...options)).toContain('had 1 key, and came back with 0');
  await restarted;
  expect(await second.client.send('DBSIZE')).toBe(1);
});

test('what a node reports cannot change the shell command', () => {
  const facts = { host: '::1', port: '1', id: 'a', pid: '2' };
  expect(expandCommand('ssh {host} kill {pid} {other}', facts)).toBe('ssh ::1 kill 2 {other}');
  for (const host of ['a;b', '$(a)', '-oOption', ''])
    expect(() => expandCommand('true', { ...facts, host })).toThrow('invalid host');
});
