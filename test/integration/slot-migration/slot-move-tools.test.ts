/**
 * Tools that move slots key by key trust a source's report that a slot is empty, and need a target that
 * accepts the keys.
 */
import { afterEach, expect, test } from 'vitest';
import { crash, type Member, nodesOf, startCluster } from '../../support/cluster.js';
import { cliNode, runCli } from '../../support/cluster-cli.js';
import { linked, until } from '../../support/replication.js';
import { SLOT } from '../../support/slot-migration.js';

const OPTIONS = ['--cluster-node-timeout', '120000'];

let members: Member[] = [];
afterEach(async () => {
  for (const { server } of members.splice(0)) await server.kill();
});

const setSlot = ({ client }: Member, ...words: string[]) => client.send('CLUSTER', 'SETSLOT', SLOT, ...words);
const fix = (seed: Member) => runCli(['fix', cliNode(seed).address, '--yes', '--wait', '10']);

async function openSlot(source: Member, target: Member): Promise<void> {
  expect(await setSlot(target, 'IMPORTING', source.id)).toBe('OK');
  expect(await setSlot(source, 'MIGRATING', target.id, 'TIMEOUT', '0')).toBe('OK');
}

test('a restarted primary gives away no slot whose keys only its replica has', {
  timeout: 120_000,
}, async () => {
  members = await startCluster(2, 1, [...OPTIONS, '--save', '']);
  const [source, target, replica] = members as [Member, Member, Member];
  await linked(replica.client);
  await until(
    'a known replica',
    () => nodesOf(source),
    (nodes) => nodes.includes(`slave ${source.id}`),
  );
  await source.client.pipeline([
    ['SET', 'b', 'value'],
    ['WAIT', 1, 0],
    ['CLUSTER', 'SAVECONFIG'],
  ]);
  await openSlot(source, target);
  await replica.client.send('DEBUG', 'DROP-CLUSTER-PACKET-FILTER', -2);
  await crash(source);

  const { stdout, stderr } = await fix(target);
  expect(stdout + stderr).toContain('waiting for its replicas');
  expect(JSON.stringify(await setSlot(source, 'NODE', target.id))).toContain('waiting for its replicas');
  expect(await nodesOf(target)).toMatch(new RegExp(`^${source.id} .* 0-8191`, 'm'));
});

test('fix returns keys to an owner that is still migrating the slot', { timeout: 120_000 }, async () => {
  members = await startCluster(2, 0, OPTIONS);
  const [source, target] = members as [Member, Member];
  await source.client.send('SET', 'b', 'value');
  await openSlot(source, target);
  expect(await source.client.send('MIGRATE', '127.0.0.1', cliNode(target).port, 'b', 0, 30_000)).toBe('OK');
  expect(await setSlot(target, 'STABLE')).toBe('OK');

  expect(await fix(source)).toMatchObject({ code: 0, stderr: expect.not.stringContaining('ASK') });
  expect(await source.client.send('GET', 'b')).toBe('value');
});
