/**
 * An operator's actions in a healthy group, while workers wait in BRPOP on both ports of every node. Nothing fails, so each job
 * must reach one worker or stay in its list.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { isComplete, parseGroup } from '../../../src/client/cluster/group.js';
import type { Random } from '../../interop/differential/random.js';
import { FAILOVER_PORT, PORT } from '../../support/namespaces.js';
import { JOBS_KEY, PopWorkers } from '../../support/pop-workers.js';
import { eventually, Finding } from '../walk/process.js';
import type { Cluster, Node } from './cluster.js';
import { visitGroup } from './group-guest.js';
import { GROUP_NAME } from './plan.js';
import { ask, DEFAULT_NODE_TIMEOUT } from './single-fault.js';

const ACTIONS = 4;
const WORKERS = { [PORT]: 1, [FAILOVER_PORT]: 4 };
const WORK_MS = 300;
/** With the round's short timeouts, a slow machine could turn a planned action into a failure. */
const DEFAULT_TIMEOUTS = { 'cluster-node-timeout': DEFAULT_NODE_TIMEOUT, 'shutdown-timeout': 10 };

/** Returns the primary, once every node sees the group whole. */
async function awaitHealth({ nodes, settings }: Cluster): Promise<Node> {
  const read = ({ process }: Node) => process.info('group').then(parseGroup, () => null);
  let primary: Node | undefined;
  await eventually(
    () => 'the group does not become whole',
    settings.patienceMs,
    async () => {
      const views = await Promise.all(nodes.map(read));
      primary = nodes.find(({ id }) => views.every((view) => view?.primary?.id === id));
      return primary !== undefined && views.every((view) => isComplete(view!, nodes.length));
    },
  );
  return primary!;
}

export async function runPlannedActions(cluster: Cluster, random: Random): Promise<void> {
  const { nodes, plan, settings } = cluster;
  const configure = async (some: readonly Node[], values: Record<string, unknown>) => {
    const words = Object.keys(DEFAULT_TIMEOUTS).flatMap((name) => [name, `${values[name]}`]);
    for (const node of some) await ask(node, ['CONFIG', 'SET', ...words]);
  };
  const addressOf = ({ address }: Node, port: number) => ({
    host: address,
    port,
    timeoutMs: settings.patienceMs,
  });
  const addWorkers = (workers: PopWorkers, node: Node) => {
    for (const [port, count] of Object.entries(WORKERS)) workers.work(addressOf(node, Number(port)), count);
  };
  const restart = async (node: Node) => {
    await cluster.shutDown(node);
    await cluster.start(node);
    await configure([node], DEFAULT_TIMEOUTS);
  };
  const actions: Record<string, (primary: Node, workers: PopWorkers) => Promise<void>> = {
    'a restart of the primary': restart,
    'a restart of another node': (primary) => restart(random.pick(nodes.filter((node) => node !== primary))),
    'a switchover': async (primary) => {
      await cluster.order(primary, 'SENTINEL', 'FAILOVER', GROUP_NAME);
      await sleep(WORK_MS);
    },
    'the removal of a node': (_, workers) =>
      visitGroup(cluster, random, 3 * WORK_MS, (guest) => addWorkers(workers, guest)),
  };

  await configure(nodes, DEFAULT_TIMEOUTS);
  for (let i = 0; i < ACTIONS; i++) {
    const [name, act] = random.pick(Object.entries(actions));
    const workers = new PopWorkers();
    const before = await awaitHealth(cluster);
    workers.produce(nodes.map((node) => addressOf(node, FAILOVER_PORT)));
    for (const node of nodes) addWorkers(workers, node);
    await sleep(WORK_MS);
    cluster.note(`${name}, with workers`);
    await act(before, workers);
    await workers.stop();
    const primary = await awaitHealth(cluster);
    const left = await ask(primary, ['LRANGE', JOBS_KEY, 0, -1]);
    if (!Array.isArray(left)) throw new Finding(`${primary.name} does not serve after ${name}: ${left}`);
    const { lost, repeated } = workers.check(left as string[]);
    if (lost.length + repeated.length > 0)
      throw new Finding(`${name} has lost the jobs [${lost}], and repeated [${repeated}]`);
    cluster.note(`the workers have taken ${workers.taken.size} jobs`);
    await ask(primary, ['DEL', JOBS_KEY]);
  }
  await configure(nodes, plan.parameters);
}
