/**
 * Nodes that die, stop or are cut off at every step of an atomic slot migration. After recovery, all nodes agree on one owner for
 * every slot, and every acknowledged write exists in exactly one place.
 * KVASIR_FAULTS=all runs the whole matrix (minutes), KVASIR_FAULTS=TEXT the cases whose names contain the text.
 */
import { afterAll, describe, expect, test } from 'vitest';
import { FaultyCluster, type FaultyNode, until, Writers } from '../../support/faulty-cluster.js';
import type { Hold } from '../../support/relays.js';

/** The slot of {b}, initially owned by the first shard. */
const SLOT = 3300;
const FILLERS = 200;
/** The number of lists written during a case. */
const LISTS = 2;
const filler = (i: number) => `{b}filler:${String(i).padStart(3, '0')}`;

/** Where a migration is held: before a protocol message arrives, or by a DEBUG switch. */
const STEPS = {
  'before ESTABLISH': { by: 'from', word: 'ESTABLISH' },
  'before OK': { by: 'to', word: '+OK' },
  'before ACK': { by: 'from', word: '$3\r\nACK' },
  'in the snapshot': { by: 'from', word: ':150' },
  'before SNAPSHOT-EOF': { by: 'from', word: 'SNAPSHOT-EOF' },
  'before REQUEST-PAUSE': { by: 'to', word: 'REQUEST-PAUSE' },
  'before PAUSED': { by: 'from', word: 'PAUSED' },
  'before REQUEST-FAILOVER': { by: 'to', word: 'REQUEST-FAILOVER' },
  'before FAILOVER-GRANTED': { by: 'from', word: 'FAILOVER-GRANTED' },
  'before the slot is taken': 'PREVENT-FAILOVER',
  'at the end': 'end',
} as const;

type Step = keyof typeof STEPS;
type Victim = 'source' | 'target' | "source's replica" | "target's replica" | 'link';
type Fault = 'killed' | 'stopped' | 'cut';
/**
 * How long a fault lasts. `blink`: a moment. `short`: until the node is detected as failed. `long`: until the
 * other nodes run no migration.
 */
type Length = 'blink' | 'short' | 'long';
interface Case {
  step: Step;
  victim: Victim;
  fault: Fault;
  length: Length;
}

const VICTIMS: Victim[] = ['source', 'target', "source's replica", "target's replica"];
const FAULT_KINDS: [Fault, Length][] = [
  ['killed', 'blink'],
  ['killed', 'short'],
  ['stopped', 'short'],
  ['stopped', 'long'],
  ['cut', 'short'],
  ['cut', 'long'],
];

const name = ({ step, victim, fault, length }: Case) => `${victim} ${fault} (${length}) ${step}`;

function matrix(): Case[] {
  const cases: Case[] = [];
  for (const step of Object.keys(STEPS) as Step[]) {
    for (const victim of VICTIMS) {
      for (const [fault, length] of FAULT_KINDS) cases.push({ step, victim, fault, length });
    }
    cases.push({ step, victim: 'link', fault: 'cut', length: 'long' });
  }
  return cases;
}

/** The default cases cover every step, victim, fault and length at least once. */
const DEFAULT_CASES = new Set([
  'source killed (blink) before ESTABLISH',
  'target cut (short) before OK',
  "target's replica killed (short) before ACK",
  'target killed (short) in the snapshot',
  'target stopped (long) before SNAPSHOT-EOF',
  "source's replica stopped (short) before REQUEST-PAUSE",
  'source cut (long) before PAUSED',
  'source stopped (short) before REQUEST-FAILOVER',
  'target stopped (long) before FAILOVER-GRANTED',
  'link cut (long) before FAILOVER-GRANTED',
  'source killed (short) before the slot is taken',
  "target's replica cut (short) before the slot is taken",
  'target killed (short) at the end',
]);

const wanted = process.env.KVASIR_FAULTS ?? '';
const CASES = matrix().filter((one) =>
  wanted === '' ? DEFAULT_CASES.has(name(one)) : wanted === 'all' || name(one).includes(wanted),
);
const LANES = 3;
const TIMEOUT = wanted === '' ? 110_000 : 3_600_000;

/** Idle clusters, reused by later cases. */
const idle: FaultyCluster[] = [];
const queue: (() => void)[] = [];
let lanes = 0;

async function withCluster(run: (cluster: FaultyCluster) => Promise<void>): Promise<void> {
  while (lanes === LANES) await new Promise<void>((resolve) => queue.push(resolve));
  lanes++;
  let cluster: FaultyCluster | undefined;
  try {
    cluster = idle.pop() ?? (await begin());
    await run(cluster);
    idle.push(cluster);
  } catch (error) {
    await cluster?.end();
    throw error;
  } finally {
    lanes--;
    queue.shift()?.();
  }
}

async function begin(): Promise<FaultyCluster> {
  const cluster = await FaultyCluster.start();
  const { primary } = await cluster.shard(0);
  for (let i = 0; i < FILLERS; i++) expect(await primary.ask('SET', filler(i), 'x'.repeat(500))).toBe('OK');
  return cluster;
}

/** Injects the fault of a case, and then lifts it. */
async function injectFault(cluster: FaultyCluster, { step, victim, fault, length }: Case, number: number) {
  const { network } = cluster;
  const at = await cluster.shardOf(SLOT);
  const [source, target] = [await cluster.shard(at), await cluster.shard(at === 0 ? 1 : 0)];
  const [from, to] = [source.primary, target.primary];
  const members: Record<Exclude<Victim, 'link'>, [FaultyNode, FaultyNode | null]> = {
    source: [from, source.replica],
    target: [to, target.replica],
    "source's replica": [source.replica, null],
    "target's replica": [target.replica, null],
  };
  const [node, successor] = victim === 'link' ? [null, null] : members[victim];
  const lists = Array.from({ length: LISTS }, (_, n) => `{b}case:${number}:${n}`);
  // Writes wait for a replica only in cases where a primary may be replaced.
  const writers = new Writers(cluster, lists, from, successor === null ? 0 : 1);
  try {
    await until(
      'writes',
      async () => writers.history.count,
      (count) => count > 10,
    );
    const hold = STEPS[step];
    if (hold === 'PREVENT-FAILOVER') await to.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-FAILOVER', '1');
    else if (hold !== 'end') network.hold({ from: from.name, to: to.name, ...hold } satisfies Hold);
    expect(await from.ask('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', SLOT, SLOT, 'NODE', to.id)).toBe('OK');
    await until(
      step,
      async () => {
        if (hold === 'PREVENT-FAILOVER') return (await to.migrations())[0]?.state === 'failover-granted';
        if (hold !== 'end') return network.holding;
        // State that has not reached the target's replica is lost with the target.
        return (await target.replica.migrations())[0]?.state === 'success';
      },
      (reached) => reached,
    );

    if (node === null) network.cut(from.name, to.name);
    else if (fault === 'killed') await node.kill();
    else if (fault === 'stopped') node.stop();
    else network.isolate(node.name);
    network.release();
    // A target that takes the slots while it is cut off wins when it reconnects, even if the source has accepted writes after its
    // pause. So the takeover must happen in time.
    if (node !== to) await to.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-FAILOVER', '0');
    if (length !== 'blink' && node !== null) await cluster.missed(node, successor);
    if (length === 'long') {
      const others = cluster.nodes.filter((one) => one !== node && one.running);
      await until(
        'an end of what goes on',
        async () => (await Promise.all(others.map((one) => one.busy()))).some((busy) => busy),
        (busy) => !busy,
      );
    }
    await cluster.heal();
    await cluster.whole();
    const before = writers.history.count;
    await until(
      'writes afterwards',
      async () => writers.history.count,
      (count) => count > before + 10,
    );
  } finally {
    await writers.end();
  }
  return writers.history;
}

async function checkCluster(
  cluster: FaultyCluster,
  history: Writers['history'],
  keys: number,
): Promise<void> {
  const at = await cluster.shardOf(SLOT);
  const [owner, other] = [await cluster.shard(at), await cluster.shard(at === 0 ? 1 : 0)];
  const faults: string[] = [];
  for (const list of history.lists) {
    const elements = (await owner.primary.send('LRANGE', list, '0', '-1')) as string[];
    faults.push(...history.faults(list, elements));
  }
  expect(faults).toEqual([]);
  for (let i = 0; i < FILLERS; i += 50) {
    expect(await owner.primary.send('STRLEN', filler(i))).toBe(500);
  }
  const inSlot = (node: FaultyNode) => () => node.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT);
  for (const [node, count] of [
    [owner.primary, keys],
    [owner.replica, keys],
    [other.primary, 0],
    [other.replica, 0],
    [cluster.nodes[4]!, 0],
  ] as const) {
    await until(`keys of the slot in ${node.name}`, inSlot(node), (n) => n === count);
    // No keys of an unfinished import, which clients cannot see, remain.
    await until(
      `keys of ${node.name}`,
      () => node.send('DBSIZE'),
      (n) => n === count,
    );
  }
  const digest = (node: FaultyNode) => node.ask('DEBUG', 'DIGEST');
  await until(
    'the same data in primary and replica',
    async () => (await digest(owner.primary)) === (await digest(owner.replica)),
    (same) => same,
  );
}

describe('faults in the middle of a slot migration', () => {
  const caseResult = new Map<FaultyCluster, number>();
  afterAll(async () => {
    for (const cluster of idle) await cluster.end();
  });

  test.concurrent.each(CASES.map((one) => [name(one), one] as const))(
    '%s',
    { timeout: TIMEOUT },
    async (_name, one) => {
      await withCluster(async (cluster) => {
        const number = (caseResult.get(cluster) ?? 0) + 1;
        caseResult.set(cluster, number);
        const logs = cluster.nodes.map(({ log }) => log.length);
        try {
          const history = await injectFault(cluster, one, number);
          await checkCluster(cluster, history, FILLERS + LISTS * number);
        } catch (error) {
          const nodeLogs = cluster.nodes.map((node, i) => `---- ${node.name}\n${node.log.slice(logs[i])}`);
          throw new Error(`${(error as Error).message}\n${nodeLogs.join('\n')}`, { cause: error });
        }
      });
    },
  );
});
