/** Waits until the cluster agrees and its replicas equal their primaries, and reads its data. */
import { parseGroup } from '../../../src/client/cluster/group.js';
import { PORT } from '../../support/namespaces.js';
import { RespError, type RespValue } from '../../support/resp-client.js';
import { parseInfo, toRecord } from '../server.js';
import { assertSameState, readKeys, type State } from '../state.js';
import { eventually } from '../walk/process.js';
import { BARRIER_KEYS, type Cluster, EXPIRING_PREFIX, type Node } from './cluster.js';
import { confirmation, GROUP_NAME, isConfirmed, isDurable } from './plan.js';

/** A line of CLUSTER NODES. */
interface Member {
  readonly id: string;
  readonly flags: string[];
  readonly primaryId: string;
  readonly epoch: string;
  readonly connected: boolean;
  readonly slots: string[];
}

function clusterMembers(reply: RespValue): Member[] {
  const lines = String(reply).trim().split('\n').sort();
  return lines.map((line) => {
    const [id, , flags = '', primaryId, , , epoch, link, ...slots] = line.split(' ');
    const connected = link === 'connected';
    return { id: id!, flags: flags.split(','), primaryId: primaryId!, epoch: epoch!, connected, slots };
  });
}

/** The primary of a group counts as the owner of all slots. */
function groupMembers(reply: RespValue): Member[] {
  const { nodes, term } = parseGroup(parseInfo(reply))!;
  const primary = nodes.find(({ role }) => role === 'primary');
  return nodes.map(({ id, role, health }) => ({
    id,
    flags: [role === 'replica' ? 'slave' : 'master'],
    primaryId: role === 'replica' ? primary!.id : '-',
    epoch: `${term}`,
    connected: health === 'up',
    slots: role === 'primary' ? ['0-16383'] : [],
  }));
}

/** The command from whose reply a View is made. */
export const viewCommand = ({ isGroup }: Cluster): string[] =>
  isGroup ? ['INFO', 'group'] : ['CLUSTER', 'NODES'];

/** One node's view of the cluster. */
export class View {
  readonly members: Member[];

  constructor(
    private readonly cluster: Cluster,
    reply: RespValue,
  ) {
    this.members = cluster.isGroup ? groupMembers(reply) : clusterMembers(reply);
  }

  /** The nodes that have slots. */
  get primaries(): Node[] {
    return this.cluster.nodesAndGuests.filter((node) => this.slotsOf(node).length > 0);
  }

  primaryOf(shard: number): Node | undefined {
    return this.primaries.find((node) => node.shard === shard);
  }

  ownerOf(slot: number): Node | undefined {
    const covers = (range: string): boolean => {
      const [first, last = first] = range.split('-').map(Number);
      return first! <= slot && slot <= last!;
    };
    return this.cluster.nodesAndGuests.find((node) => this.slotsOf(node).some(covers));
  }

  /** The roles, slots and epochs as text. Nodes that agree give the same string. */
  toString(): string {
    const describe = ({ id, primaryId, epoch, slots }: Member): string =>
      primaryId === '-'
        ? `${this.nameOf(id)} epoch ${epoch} slots ${slots}`
        : `${this.nameOf(id)} follows ${this.nameOf(primaryId)}`;
    return this.members.map(describe).sort().join('; ');
  }

  nameOf(id: string): string {
    return this.cluster.hosts.find((node) => node.id === id)?.name ?? id;
  }

  /** Ranges as in CLUSTER NODES. */
  slotsOf(node: Node): string[] {
    return this.members.find(({ id }) => id === node.id)?.slots ?? [];
  }
}

const FINISHED_JOB = /^(success|failed|cancelled)$/;

async function checkClusterNode({ name, process }: Node): Promise<void> {
  const { cluster_state, cluster_slots_assigned, cluster_slots_in_doubt } = parseInfo(
    await process.call('CLUSTER', 'INFO'),
  );
  if (cluster_state !== 'ok' || cluster_slots_assigned !== '16384' || Number(cluster_slots_in_doubt) > 0)
    throw new Error(
      `${name} is in state ${cluster_state}, with ${cluster_slots_assigned} slots assigned and ${cluster_slots_in_doubt} in doubt`,
    );
  for (const job of ((await process.call('CLUSTER', 'GETSLOTMIGRATIONS')) as RespValue[]).map(toRecord)) {
    if (!FINISHED_JOB.test(String(job.state))) throw new Error(`${name} has a migration in ${job.state}`);
  }
}

/** @throws unless the node knows exactly the round's nodes, and sends Sentinel clients to the primary */
async function checkGroupNode({ nodes }: Cluster, { name, process }: Node, view: View): Promise<void> {
  const { group_state, group_reason } = await process.info('group');
  if (group_state !== 'ok') throw new Error(`${name} is in state ${group_state}: ${group_reason}`);
  const sorted = (all: readonly { id: string }[]) => `${all.map(({ id }) => id).sort()}`;
  if (sorted(view.members) !== sorted(nodes)) throw new Error(`${name} has other members: ${view}`);
  const address = await process.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', GROUP_NAME);
  if (`${address}` !== `${view.primaryOf(0)?.address},${PORT}`)
    throw new Error(`${name} sends clients to ${address}, but sees "${view}"`);
}

/** @throws unless every node is healthy, has no migration under way, and has the same view */
async function agreedView(cluster: Cluster): Promise<View> {
  let agreed: View | undefined;
  for (const node of cluster.nodes) {
    const { name, process } = node;
    const view = new View(cluster, await process.call(...viewCommand(cluster)));
    for (const { id, flags, connected } of view.members) {
      if (!connected || !flags.every((flag) => ['myself', 'master', 'slave'].includes(flag)))
        throw new Error(`${name} sees ${view.nameOf(id)} as ${flags}${connected ? '' : ', disconnected'}`);
    }
    agreed ??= view;
    if (`${view}` !== `${agreed}`) throw new Error(`n0 sees "${agreed}", but ${name} sees "${view}"`);
    await (cluster.isGroup ? checkGroupNode(cluster, node, view) : checkClusterNode(node));
  }
  if (
    cluster.nodes.some(({ shard }) => agreed!.primaryOf(shard) === undefined) ||
    agreed!.primaries.length > cluster.shardCount
  )
    throw new Error(`not one primary per shard: ${agreed}`);
  return agreed!;
}

/** @throws unless all nodes name the same leader and up to five voters, of the first generation */
async function checkController({ nodes }: Cluster): Promise<void> {
  const reports = new Set<string>();
  const wanted = Math.min(nodes.length, 5);
  for (const { name, process } of nodes) {
    const info = await process.info('replication');
    const voters = info.durable_voters?.split(',').sort() ?? [];
    const report = `leader ${info.durable_leader}, voters ${voters}, generation ${info.durable_generation}`;
    const hasVoters =
      nodes.filter(({ id }) => voters.includes(id)).length === wanted && voters.length === wanted;
    if (!hasVoters || info.durable_majority !== '1' || info.durable_generation !== '0')
      throw new Error(`${name} has ${report}`);
    reports.add(report);
  }
  if (reports.size > 1) throw new Error(`the nodes differ: ${[...reports].join('; ')}`);
}

/**
 * Checks that every replica of the shard confirms a new write to `primary`. Returns a time from before the
 * confirmations.
 * @throws unless all replicas confirm and are in sync
 */
export async function confirmCopies({ plan, settings }: Cluster, primary: Node): Promise<number> {
  const client = await primary.process.connect();
  const sentAt = Date.now();
  const [written, confirmed, info] = await client
    .pipeline([['INCR', BARRIER_KEYS[primary.shard]!], confirmation(plan, 1000), ['INFO', 'replication']])
    .finally(() => client.close());
  if (written instanceof RespError) throw new Error(`${primary.name} refuses writes: ${written.message}`);
  if (!isConfirmed(plan, confirmed))
    throw new Error(`the replicas of ${primary.name} do not confirm a write: ${JSON.stringify(confirmed)}`);
  const { durable_replication: state, durable_in_sync_replicas: inSync } = parseInfo(info!);
  if (isDurable(settings.mode) && (state !== 'in-force' || Number(inSync) !== plan.replicas))
    throw new Error(
      `${primary.name} has durable_replication:${state} and durable_in_sync_replicas:${inSync}`,
    );
  return sentAt;
}

/** @throws unless each replica equals its primary */
async function readConverged(
  cluster: Cluster,
  view: View,
  isWanted: (key: string) => boolean,
): Promise<State> {
  const state: State = new Map();
  for (const primary of view.primaries) {
    await confirmCopies(cluster, primary);
    // Valkey is run only to count its lost writes, so its replicas are not compared.
    if (cluster.settings.mode === 'valkey') continue;
    const expected = await readKeys([primary.process], isWanted);
    for (const { name, process } of cluster
      .shard(primary.shard)
      .filter((node) => node !== primary && !node.isWitness)) {
      await process.call('READONLY');
      assertSameState(`${name} differs from ${primary.name}`, expected, await readKeys([process], isWanted));
    }
    for (const [label, value] of expected) state.set(label, value);
  }
  return state;
}

export interface Checkpoint<Readings> {
  /**
   * When the successful attempt to settle began. Faults and failovers before this time do not count as a
   * reason for losing a later write (see excuses.ts).
   */
  readonly time: number;
  readonly view: View;
  /** Every node of the owning shard has this data. */
  readonly state: State;
  readonly readings: Readings;
}

/**
 * Waits until the nodes agree and the replicas equal their primaries, and returns the data. On a loaded
 * machine a failover can happen at any time, so an attempt counts only if the view is the same before and
 * after it. `read` runs before the replicas confirm a write, so the replicas hold all the data that `read`
 * saw.
 */
export async function settle<Readings>(
  cluster: Cluster,
  isWanted: (key: string) => boolean,
  read: (view: View) => Promise<Readings>,
  check: (state: State, view: View) => Promise<void>,
): Promise<Checkpoint<Readings>> {
  const { patienceMs } = cluster.settings;
  const began = Date.now();
  let obstacle = '';
  let relaxed = false;
  let checkpoint: Checkpoint<Readings> | undefined;
  const attempt = async (): Promise<boolean> => {
    const time = Date.now();
    try {
      if (!relaxed && time - began > patienceMs / 4) {
        cluster.note(`raising the timeouts, in case the machine is too slow for them: ${obstacle}`);
        await scaleTimeouts(cluster, 5);
        relaxed = true;
      }
      if (cluster.settings.mode === 'valkey') await reattachEmptyPrimaries(cluster);
      const view = await agreedView(cluster);
      if (isDurable(cluster.settings.mode)) await checkController(cluster);
      const readings = await read(view);
      const state = await readConverged(
        cluster,
        view,
        (key) => !key.startsWith(EXPIRING_PREFIX) && isWanted(key),
      );
      await check(state, view);
      if (`${await agreedView(cluster)}` !== `${view}`) throw new Error('the roles keep changing');
      checkpoint = { time, view, state, readings };
      return true;
    } catch (error) {
      obstacle = (error as Error).message;
      return false;
    }
  };
  await eventually(() => `the cluster does not settle: ${obstacle}`, patienceMs, attempt);
  if (relaxed) await scaleTimeouts(cluster, 1);
  return checkpoint!;
}

/**
 * Turns primaries without slots into replicas. Valkey leaves a replaced primary as a primary without slots if
 * its successor has migrated a slot meanwhile.
 */
async function reattachEmptyPrimaries(cluster: Cluster): Promise<void> {
  for (const node of cluster.nodes) {
    const view = new View(cluster, await node.process.call('CLUSTER', 'NODES'));
    const primary = view.primaryOf(node.shard);
    const isPrimary = view.members.some(({ id, primaryId }) => id === node.id && primaryId === '-');
    if (isPrimary && primary !== undefined && !view.primaries.includes(node))
      await node.process.call('CLUSTER', 'REPLICATE', primary.id);
  }
}

async function scaleTimeouts({ nodes, plan }: Cluster, factor: number): Promise<void> {
  const values = ['cluster-node-timeout', 'repl-timeout'].flatMap((name) => [
    name,
    factor * Number(plan.parameters[name]),
  ]);
  for (const { process } of nodes) await process.call('CONFIG', 'SET', ...values);
}
