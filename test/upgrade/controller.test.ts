/** Groups and durable clusters of the previous release are upgraded node by node under writes, and then restarted again. */
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { type GroupNode, groupNodes, groupOptions } from '../support/group.js';
import { History } from '../support/history.js';
import { releasedServer } from './releases.js';

const KEYS = Number(process.env.KVASIR_UPGRADE_KEYS ?? 1_000_000);
const BATCH = 10_000;
const AOF = ['--appendonly', 'yes', '--save', '', '--repl-diskless-sync-delay', '0'];

async function formGroup(nodes: GroupNode[]) {
  await Promise.all(nodes.map((node) => node.start(groupOptions(nodes, ...AOF))));
}

async function formCluster(nodes: GroupNode[]) {
  const options = [...AOF, '--cluster-enabled', 'yes', '--durable-replication', 'yes'];
  await Promise.all(nodes.map((node) => node.start(options)));
  const [primary, ...replicas] = nodes as [GroupNode, ...GroupNode[]];
  await primary.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  const id = `${await primary.send('CLUSTER', 'MYID')}`;
  for (const replica of replicas) {
    await replica.send('CLUSTER', 'MEET', '127.0.0.1', primary.port, primary.busPort);
    await expect.poll(() => replica.send('CLUSTER', 'REPLICATE', id)).toBe('OK');
  }
}

/** Waits until both replicas are in sync and vote, and returns the primary. */
async function whole(nodes: GroupNode[]): Promise<GroupNode> {
  let primary: GroupNode | undefined;
  const isWhole = async () => {
    const infos = await Promise.all(nodes.map((node) => node.info()));
    primary = nodes[infos.findIndex((info) => info.durable_in_sync_replicas === '2')];
    return primary && infos.every((info) => info.durable_voters?.split(',').length === 3);
  };
  await expect.poll(isWhole).toBe(true);
  return primary!;
}

/** Returns a function that stops the writer. */
function write(nodes: GroupNode[], history: History): () => Promise<void> {
  let isWriting = true;
  const writing = (async () => {
    for (let turn = 0; isWriting; await pause(20)) {
      const element = history.next('list');
      const reply = await nodes[turn % nodes.length]!.send('RPUSH', 'list', element).catch(() => null);
      if (typeof reply === 'number') history.acknowledged('list', element);
      else turn++;
    }
  })();
  return () => {
    isWriting = false;
    return writing;
  };
}

test.each([
  ['group', formGroup],
  ['durable cluster', formCluster],
])('a %s loses no write, and then restarts without a full sync', { timeout: 600_000 }, async (_, form) => {
  const nodes = await groupNodes(3);
  for (const node of nodes) node.program = releasedServer();
  await form(nodes);
  const history = new History();
  const stopWriting = write(nodes, history);
  onTestFinished(stopWriting);
  const restartAll = async () => {
    for (const node of nodes) {
      await whole(nodes);
      await node.kill('SIGTERM');
      node.program = undefined;
      await node.start();
    }
    return whole(nodes);
  };
  const upgraded = await restartAll();
  for (let first = 0; first < KEYS; first += BATCH) {
    const pairs = Array.from({ length: BATCH }, (_, i) => [`{${first}}${i}`, i]);
    expect(await upgraded.send('MSET', ...pairs.flat())).toBe('OK');
  }
  const primary = await restartAll();
  await stopWriting();
  for (const node of nodes) expect(node.process!.log).not.toMatch(/Full resync/);
  expect(await primary.send('DBSIZE')).toBe(KEYS + 1);
  expect(history.faults('list', (await primary.send('LRANGE', 'list', 0, -1)) as string[])).toEqual([]);
});
