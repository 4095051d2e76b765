/** Clusters of Kvasir nodes, each a process of its own. */
import { parseInfo } from '../../src/base/info-text.js';
import { freePort, type RunningKvasir, startKvasir } from './kvasir.js';
import { until } from './replication.js';
import type { RespClient } from './resp-client.js';

export const NODE_TIMEOUT = 1000;

export interface Member {
  server: RunningKvasir;
  client: RespClient;
  id: string;
  bus: number;
}

export const memberOptions = (bus: number): string[] => [
  ...['--cluster-enabled', 'yes', '--cluster-port', `${bus}`, '--cluster-node-timeout', `${NODE_TIMEOUT}`],
  ...['--repl-diskless-sync-delay', '0', '--enable-debug-command', 'yes', '--save', ''],
];

export async function startMember(...options: string[]): Promise<Member> {
  const bus = await freePort();
  const server = await startKvasir([...memberOptions(bus), ...options]);
  const client = await server.connect();
  return { server, client, id: String(await client.send('CLUSTER', 'MYID')), bus };
}

/** Kills the server, starts it again, and replaces the member's client. */
export async function crash(member: Member): Promise<void> {
  await member.server.restart({ crash: true });
  member.client = await member.server.connect();
}

export const nodesOf = (member: Member): Promise<string> =>
  member.client.send('CLUSTER', 'NODES').then(String);

export async function clusterInfoField(member: Member, name: string): Promise<string> {
  const info = String(await member.client.send('CLUSTER', 'INFO'));
  return parseInfo(info)[name] ?? '';
}

export async function meet(from: Member, to: Member): Promise<void> {
  await from.client.send('CLUSTER', 'MEET', '127.0.0.1', to.server.port, to.bus);
}

/** Repeats CLUSTER REPLICATE until the replica knows the primary. Does not wait for the sync. */
export async function replicate(replica: Member, primary: Member): Promise<void> {
  await until(
    'a primary that can be followed',
    () => replica.client.send('CLUSTER', 'REPLICATE', primary.id),
    (reply) => reply === 'OK',
  );
}

/** Joins a new node to the cluster as a replica. */
export async function addReplica(replica: Member, primary: Member): Promise<void> {
  await meet(replica, primary);
  await replicate(replica, primary);
}

/** Waits until all nodes know each other and have finished the handshake. */
export async function waitUntilAllKnown(members: readonly Member[]): Promise<void> {
  for (const member of members) {
    await until(
      'acquaintance',
      () => nodesOf(member),
      (nodes) => {
        const lines = nodes.split('\n').filter((line) => line !== '');
        return lines.length === members.length && lines.every((line) => !line.includes('handshake'));
      },
    );
  }
}

export async function up(members: readonly Member[], state = 'ok'): Promise<void> {
  for (const member of members) {
    await until(
      'cluster state',
      () => clusterInfoField(member, 'cluster_state'),
      (now) => now === state,
    );
  }
}

/** Returns the primaries, which share the slots equally, followed by `replicas` replicas for each, assigned round-robin. */
export async function startCluster(
  primaries: number,
  replicas = 0,
  options: readonly string[] = [],
): Promise<Member[]> {
  const members: Member[] = [];
  for (let i = 0; i < primaries * (1 + replicas); i++) members.push(await startMember(...options));
  // A node refuses this once it knows another.
  for (const [i, member] of members.slice(0, primaries).entries()) {
    await member.client.send('CLUSTER', 'SET-CONFIG-EPOCH', i + 1);
  }
  for (const member of members.slice(1)) await meet(members[0]!, member);
  await waitUntilAllKnown(members);
  const first = (i: number) => Math.floor((i * 16384) / primaries);
  for (const [i, member] of members.slice(0, primaries).entries()) {
    await member.client.send('CLUSTER', 'ADDSLOTSRANGE', first(i), first(i + 1) - 1);
  }
  for (const [i, member] of members.slice(primaries).entries())
    await replicate(member, members[i % primaries]!);
  await up(members);
  return members;
}
