/** `durable-replication` in createCluster(), the cluster commands, the metrics and the console's API. */
import { createCluster } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import {
  awaitedDurability,
  type DurableNode,
  parseDurableState,
} from '../../../src/client/cluster/durable.js';
import type { Member } from '../../support/cluster.js';
import { httpClient } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { addressOf, createCluster as createProcesses, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const PRIMARY = { mode: 'in-force', inSyncReplicas: 1 };
const REPLICA = { mode: 'in-force', inSync: true };

test('createCluster() resolves with the mode in force, and the tools show its state', async () => {
  const port = await freePort();
  const cluster = await createCluster({
    shards: 2,
    replicas: 1,
    'durable-replication': true,
    'http-port': port,
  });
  onTestFinished(() => cluster.close());
  const infos = await Promise.all(cluster.servers.map((server) => server.call('INFO', 'replication')));
  expect(infos.map((info) => parseDurableState(`${info}`))).toMatchObject([
    PRIMARY,
    PRIMARY,
    REPLICA,
    REPLICA,
  ]);

  const [seed, , , last] = cluster.nodes.map((node) => `${node.host}:${node.port}`) as [string, ...string[]];
  await cluster.call('SET', 'b', 1);
  for (const command of ['check', 'info']) {
    const output = await tool(0, command, seed);
    expect(output).toMatch(
      new RegExp(`${seed}: in-force, 1 of 1 replicas in sync, [\\d.]+ ms added latency`),
    );
    expect(output).toContain('durable-replication is in force.');
    expect(output).toMatch(/voters: [\d.:]+, [\d.:]+, [\d.:]+\n {2}leader: [\d.:]+, generation 0\n/);
    expect(output).not.toContain('failover is manual');
  }
  const { get, api } = httpClient(port);
  const metrics = (await get('/metrics')).body;
  expect(metrics).toContain('kvasir_durable_replication{state="in-force"} 1\n');
  expect(metrics).toContain('kvasir_durable_in_sync_replicas 1\n');
  expect(metrics).toMatch(/^kvasir_durable_replica_in_sync\{.*\} 1$/m);
  expect(Number(/^kvasir_durable_wait_seconds_total (.*)$/m.exec(metrics)![1])).toBeGreaterThan(0);
  expect(metrics).toContain('kvasir_durable_majority 1\n');
  expect(metrics).toContain('kvasir_durable_voters 3\n');
  expect(metrics).toContain('kvasir_durable_generation 0\n');
  const { nodes, controller } = await api('cluster', { migrations: false });
  expect(controller.voters).toHaveLength(3);
  expect(controller.voters).toContain(controller.leader);
  expect(metrics.match(/^kvasir_durable_voter_is_leader.* 1$/gm)).toHaveLength(1);
  expect(nodes.find(({ myself }: { myself: boolean }) => myself).durable).toMatchObject(PRIMARY);

  await cluster.servers[3]!.call('CONFIG', 'SET', 'durable-replication', 'no');
  const mixed = `not in force: it is on for 3 of 4 nodes, and off or unsupported on ${last}`;
  expect(await tool(1, 'check', seed)).toContain(mixed);
  expect(await tool(0, 'info', seed)).toContain(mixed);
  for (const server of cluster.servers) await server.call('CONFIG', 'SET', 'durable-replication', 'no');
  expect(await tool(0, 'check', seed)).toContain('durable-replication is off.');
  expect((await get('/metrics')).body.match(/^kvasir_durable.* [^0].*$/gm)).toEqual([
    'kvasir_durable_replication{state="off"} 1',
  ]);
});

test('cluster start is ready when the mode is in force, also on a later run', async () => {
  let ports: number[];
  do ports = [await freePort(), await freePort(), await freePort(), await freePort()];
  while (ports.some((port, i) => port !== ports[0]! + i));
  const start = [...KVASIR, 'cluster', 'start', '--dir', temporaryDirectory()];
  const shape = ['--shards', 1, '--replicas', 1, '--port', ports[0]!];
  for (const args of [[...shape, '--', '--cluster-port', ports[2]!, '--durable-replication', 'yes'], []]) {
    const supervisor = new ToolProcess([...start, ...args]);
    await supervisor.printed('Cluster ready');
    expect(supervisor.stdout).toMatch(
      /1 of 1 replicas in sync.*failover is manual.*durable-replication is in force/s,
    );
    await supervisor.kill('SIGINT');
  }
});

async function restartReplica(code: number, primary: Member, replica: Member): Promise<string> {
  const restarted = replica.server.exit().then(() => replica.server.restart({ crash: true }));
  const options = ['--command', 'kill {pid}', '--nodes', replica.id, '--yes'];
  const output = await tool(code, 'restart', addressOf(primary), ...options);
  await restarted;
  return output;
}

test('cluster restart waits until the node is in the in-sync set again', async () => {
  const [primary, replica] = (await createProcesses(1, 1, '--durable-replication', 'yes')) as [
    Member,
    Member,
  ];
  await restartReplica(0, primary, replica);
  expect(parseDurableState(`${await primary.client.send('INFO', 'replication')}`)).toMatchObject(PRIMARY);
  expect(await infoField(await replica.server.connect(), 'durable_in_sync')).toBe('1');
});

test('cluster restart stops at a node that comes back with the mode off', async () => {
  const members = (await createProcesses(1, 1)) as [Member, Member];
  for (const { client } of members) await client.send('CONFIG', 'SET', 'durable-replication', 'yes');
  expect(await restartReplica(1, ...members)).toContain('came back with durable-replication off');
});

test('readiness needs the mode in force on every node, and both ends to agree that a replica is in sync', () => {
  const awaited = (primary: Partial<DurableNode>, replica: Partial<DurableNode>) =>
    awaitedDurability([
      { ...parseDurableState(''), ...PRIMARY, id: 'p', name: 'P', primaryId: null, ...primary },
      { ...parseDurableState(''), ...REPLICA, id: 'r', name: 'R', primaryId: 'p', ...replica },
    ]);
  expect(awaited({}, {})).toBeNull();
  expect(awaited({}, { mode: 'pending', reason: 'why' })).toBe(
    'durable-replication is not in force on R: why',
  );
  expect(awaited({}, { inSync: false })).toBe('R is not in the in-sync set of P');
  expect(awaited({ inSyncReplicas: 0 }, {})).toBe('P has 0 of 1 replicas in sync');
  const voters = (leader: string | null, ...ids: string[]) => ({
    controller: { voters: ids, wantedVoters: 1, leader, generation: 0 },
  });
  expect(awaited(voters('p', 'p'), voters('p', 'p'))).toBeNull();
  expect(awaited(voters('p', 'p'), voters(null, 'p'))).toBe('R does not reach a majority of the voters');
  expect(awaited(voters('r', 'r'), {})).toBe('the only voter is still the replica R');
  expect(awaited(voters('p', 'p', 'r'), {})).toContain('the controller should have 1');
  expect(awaited({ mode: 'not-in-force' }, { mode: 'off' })).toBeNull();
});
