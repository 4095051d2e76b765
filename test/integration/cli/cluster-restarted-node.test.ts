/** What the tools do when a node restarts while they run, or has just restarted. */
import { expect, test } from 'vitest';
import type { Member } from '../../support/cluster.js';
import { runHere } from '../../support/cluster-cli.js';
import { addressOf, createCluster, slotCount, startNode, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const LIBRARY = "#!lua name=lib\nserver.register_function('one', function() return 1 end)";

test('a reshard stops at a restarted node only if a step involves that node', async () => {
  const [source, target, other] = (await createCluster(3)) as [Member, Member, Member];
  const reshard = (restarted: Member) =>
    runHere(
      ['reshard', addressOf(source), '--from', source.id, '--to', target.id, '--slots', '1'].concat(
        '--plan-file',
        `${temporaryDirectory()}/plan`,
      ),
      async () => {
        await restarted.server.restart({ crash: true });
        return 'yes';
      },
    );
  const before = await slotCount(target);
  expect(await reshard(other)).toMatchObject({ code: 0, stderr: '' });
  expect(await reshard(source)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('has restarted meanwhile'),
  });
  expect(await slotCount(target)).toBe(before + 1);
});

test('form goes on if one node restarts while it waits for another', async () => {
  const [early, late] = [await startNode(), await startNode()];
  await late.client.send('SHUTDOWN', 'NOSAVE').catch(() => {});
  await late.server.exit();
  const form = new ToolProcess([...KVASIR, 'cluster', 'form', addressOf(early), addressOf(late)]);
  await form.printed(`waiting: ${addressOf(late)}`);
  await early.server.restart({ crash: true });
  await late.server.restart({ crash: true });
  expect(await form.finish()).toMatchObject({ code: 0, stderr: expect.not.stringContaining('restarted') });
});

test('add-node takes the libraries from a primary, not from a named replica that has yet to synchronize', async () => {
  const [primary] = (await createCluster(1)) as [Member];
  await primary.client.send('FUNCTION', 'LOAD', LIBRARY);
  await primary.client.send('CONFIG', 'SET', 'repl-diskless-sync-delay', 1000);
  const [replica, added] = [await startNode(), await startNode()];
  await tool(0, 'add-node', addressOf(replica), addressOf(primary), '--replica');
  await tool(0, 'add-node', addressOf(added), addressOf(replica));
  expect(await added.client.send('FUNCTION', 'LIST')).toHaveLength(1);
});

test('functions waits for a primary that does not serve yet', async () => {
  const [primary, replica] = (await createCluster(1, 1, '--cluster-node-timeout', '600000')) as [
    Member,
    Member,
  ];
  await primary.client.send('CLUSTER', 'SAVECONFIG');
  await replica.server.kill();
  await primary.server.restart({ crash: true });
  await primary.server.logged(/Not serving until the replicas/);
  const client = await primary.server.connect();
  await client.send('FUNCTION', 'LOAD', LIBRARY);
  const url = `valkey://${addressOf(primary)}`;
  const deletion = new ToolProcess([
    ...KVASIR,
    'functions',
    'delete',
    'lib',
    '-u',
    url,
    '--timeout',
    '60000',
  ]);
  await expect.poll(() => client.send('INFO', 'commandstats')).toMatch(/cluster\|info:calls=([3-9]|\d\d)/);
  await client.send('CLUSTER', 'FORGET', replica.id);
  expect(await deletion.finish()).toMatchObject({ code: 0, stdout: expect.stringContaining('deleted lib') });
});
