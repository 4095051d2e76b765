/**
 * One fault in a healthy durable shard with the default node timeout. Writes must resume within a bound, and a primary that is
 * cut off must not show the removal of a key that its successor still has.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../interop/differential/random.js';
import { PORT, partition } from '../../support/namespaces.js';
import { type RespArgument, RespClient, type RespValue } from '../../support/resp-client.js';
import { eventually, Finding } from '../walk/process.js';
import { BARRIER_KEYS, type Cluster, type Node } from './cluster.js';

export const DEFAULT_NODE_TIMEOUT = 15_000;
/** Added to each target, in ms, because the nodes may share a few cores. The sum stays far below the node timeout. */
const ALLOWANCE = 2000;
const TARGETS = { 'frozen replica': 150, 'lost replica': 3000, 'lost primary': 3000 };
/** Outlasts a TTL of 1 ms, also if the timer fires a millisecond early. */
const PAST_TTL_MS = 3;

type Command = RespArgument[];

/** Eviction comes last, because it takes every key that has a TTL. */
const REMOVALS: Record<string, (key: string) => Command[]> = {
  expiry: (key) => [['PEXPIRE', key, 1]],
  transaction: (key) => [['MULTI'], ['DEL', key], ['EXEC']],
  script: (key) => [['EVAL', "return redis.call('DEL', KEYS[1])", 1, key]],
  eviction: () => [['CONFIG', 'SET', 'maxmemory-policy', 'volatile-random', 'maxmemory', 1]],
};

/** The replies; none if the connection ends first. */
async function pipeline({ address }: Node, commands: Command[]): Promise<RespValue[]> {
  const client = await RespClient.connect({ host: address, port: PORT, timeoutMs: 2 * DEFAULT_NODE_TIMEOUT });
  const replies = await client.pipeline(commands).catch(() => []);
  client.close();
  return replies;
}

export const ask = async (node: Node, ...commands: Command[]): Promise<RespValue | undefined> =>
  (await pipeline(node, commands)).at(-1);

/**
 * Waits until the node has run the commands, although it may hold their replies. The connection takes `name`
 * after them, and CLIENT LIST, which is not held, shows that.
 */
async function execute(
  node: Node,
  name: string,
  commands: Command[],
): Promise<{ replies: Promise<RespValue[]> }> {
  let hasEnded = false;
  const replies = pipeline(node, [...commands, ['CLIENT', 'SETNAME', name]]).finally(() => {
    hasEnded = true;
  });
  await eventually(
    () => `${node.name} does not run ${name}`,
    DEFAULT_NODE_TIMEOUT,
    async () => hasEnded || `${await ask(node, ['CLIENT', 'LIST'])}`.includes(` name=${name} `),
  );
  return { replies };
}

/** Returns the node that has acknowledged a write, and how long that took. */
async function awaitWrite(
  nodes: readonly Node[],
  key: string,
): Promise<{ node: Node | undefined; ms: number }> {
  const began = Date.now();
  for (; Date.now() - began < 2 * DEFAULT_NODE_TIMEOUT; await sleep(20))
    for (const node of nodes)
      if ((await ask(node, ['SET', key, 1])) === 'OK') return { node, ms: Date.now() - began };
  return { node: undefined, ms: Date.now() - began };
}

/** Returns the reads that follow the removals. */
async function removeKeys(
  primary: Node,
  prefix: string,
): Promise<[string, Promise<RespValue | undefined>][]> {
  const reads: [string, Promise<RespValue | undefined>][] = [];
  for (const [name, commands] of Object.entries(REMOVALS)) {
    const key = prefix + name;
    await execute(primary, `remove-${name}`, commands(key));
    if (name === 'expiry') await sleep(PAST_TTL_MS);
    const { replies } = await execute(primary, `read-${name}`, [['GET', key]]);
    reads.push([key, replies.then(([value]) => value)]);
  }
  await ask(primary, ['CONFIG', 'SET', 'maxmemory-policy', 'noeviction', 'maxmemory', 0]);
  return reads;
}

export async function runSingleFault(cluster: Cluster, random: Random, primary: Node): Promise<void> {
  const setTimeouts = (ms: number) =>
    Promise.all(cluster.nodes.map((node) => ask(node, ['CONFIG', 'SET', 'cluster-node-timeout', ms])));
  const prefix = `${BARRIER_KEYS[primary.shard]}-`;
  const keys = Object.keys(REMOVALS).map((name) => prefix + name);
  const shard = cluster.shard(primary.shard).filter(({ isWitness }) => !isWitness);
  await setTimeouts(DEFAULT_NODE_TIMEOUT);
  for (const key of keys) await ask(primary, ['SET', key, 'kept', 'EX', 3600]);
  const info = `${await ask(primary, ['INFO'])}`;
  const replicas = shard.filter((node) => node !== primary);
  // The target for a frozen replica assumes a responsive leader, and a second replica.
  const replica = replicas.find(({ id }) => !info.includes(`durable_leader:${id}`)) ?? replicas[0]!;
  const fault = random.pick([
    'lost primary',
    replicas.length > 1 ? 'frozen replica' : 'lost replica',
  ] as const);
  const victim = fault === 'lost primary' ? primary : replica;

  let heal = () => victim.process.signal('SIGCONT');
  if (fault === 'frozen replica') {
    victim.process.signal('SIGSTOP');
  } else {
    const others = cluster.nodes.filter((node) => node !== victim);
    heal = partition(
      others.flatMap(({ host }) => [
        { from: host, to: victim.host },
        { from: victim.host, to: host },
      ]),
    );
  }
  const [{ node, ms }, reads] = await Promise.all([
    awaitWrite(victim === primary ? replicas : [primary], prefix),
    victim === primary ? removeKeys(primary, prefix) : [],
  ]);
  cluster.note(`${fault} ${victim.name}: no write for ${ms} ms`);
  if (node === undefined || ms > TARGETS[fault] + ALLOWANCE)
    throw new Finding(`a ${fault} has stopped writes for ${ms} ms`);
  heal();
  for (const [key, read] of reads)
    if ((await read) === null && (await ask(node, ['GET', key])) !== null)
      throw new Finding(`${primary.name} has shown ${key} as removed, but ${node.name} has it`);
  await ask(node, ['DEL', prefix, ...keys]);
  await setTimeouts(cluster.plan.nodeTimeoutMs);
}
