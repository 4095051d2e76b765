/**
 * The ways in which a shard's primary can restart before it is replaced. The shard takes four numbered writes:
 *
 *   write 1 · [failover] · write 2 · write 3 · write 4 · restart
 *
 * A replica is cut off early after write 1, or late after write 3. Its old files end with write 1, and the primary's with write 2.
 * Before a failover, the former primary takes a large write that is lost, so its offset is the higher until it has synchronized.
 * In some rows the restarted primary crashes before its replica has answered, and starts once more.
 */
import { until } from '../../support/replication.js';
import { type Files, Node, type Stop } from './node.js';

interface Replica {
  readonly link: 'in sync' | 'cut off early' | 'cut off late';
  /** What it restarts with; null: it keeps running. */
  readonly files: Files | null;
}

/** What a restarted primary does before it crashes. */
type Interlude = 'nothing' | 'a rewrite' | 'a start with appendonly';

export interface Row {
  readonly name: string;
  readonly files: Files;
  readonly stop: Stop;
  readonly replica: Replica;
  readonly failover: boolean;
  readonly interlude?: Interlude;
}

const WRITES = 4;
const FILES: Files[] = [
  'no file',
  'complete RDB',
  'complete RDB journal',
  'old RDB',
  'complete AOF',
  'old AOF',
];
const REPLICAS: Replica[] = [
  { link: 'in sync', files: null },
  { link: 'cut off early', files: null },
  { link: 'cut off late', files: null },
  ...FILES.map((files) => ({ link: 'in sync' as const, files })),
  { link: 'cut off early', files: 'complete RDB' },
];

/** Only the record of an AOF in use tells a reboot from a crash. A clean stop leaves no journal. */
function stopsOf(files: Files): Stop[] {
  if (files.endsWith('journal')) return ['crash'];
  return files.endsWith('AOF') ? ['clean stop', 'crash', 'reboot'] : ['clean stop', 'crash'];
}

const SINGLE_RESTARTS: Row[] = [...FILES, 'AOF turned off' as const].flatMap((files) =>
  stopsOf(files).flatMap((stop) =>
    REPLICAS.flatMap((replica) =>
      [false, true].map((failover) => {
        const restarted = replica.files === null ? '' : ` and restarted with ${replica.files}`;
        const name = `${files}, ${stop}, replica ${replica.link}${restarted}${failover ? ', after a failover' : ''}`;
        return { name, files, stop, replica, failover };
      }),
    ),
  ),
);

function interludesOf({ files, stop, replica, failover }: Row): Interlude[] {
  if (replica.files !== null || failover || stop !== stopsOf(files).at(-1)) return [];
  return ['nothing', files.includes('AOF') ? 'a rewrite' : 'a start with appendonly'];
}

export const ROWS: Row[] = SINGLE_RESTARTS.flatMap((row) => [
  row,
  ...interludesOf(row).map((interlude) => ({
    ...row,
    name: `${row.name}, ${interlude} before a second crash`,
    interlude,
  })),
]);

const writesIn = (files: Files, old: number): number =>
  files === 'no file' ? 0 : files.startsWith('complete') ? WRITES : old;

/** The last write that Kvasir keeps, as docs/reference/guarantees.md states it. */
export function promised({ files, stop, replica }: Row): number {
  const own = writesIn(files, 2);
  const received = { 'in sync': WRITES, 'cut off early': 1, 'cut off late': 3 }[replica.link];
  const isAofInUse = files.endsWith('AOF');
  if (isAofInUse && stop !== 'reboot') return own;
  if (replica.files === null) return Math.max(own, received);
  if (isAofInUse || !replica.files.includes('RDB')) return own;
  return Math.max(own, Math.min(received, writesIn(replica.files, 1)));
}

/** Returns the writes that both nodes have after the restart. */
export async function keptWrites(command: readonly string[], row: Row): Promise<number[]> {
  const primary = await Node.create(command, row.files);
  const replica = await Node.create(command, row.replica.files ?? 'no file');
  try {
    await Promise.all([primary.start(), replica.start()]);
    await takeWrites(row, primary, replica);
    await primary.stop(row.stop);
    if (row.replica.files !== null) {
      await replica.stop('crash');
      await replica.start();
    }
    const { interlude } = row;
    if (interlude === undefined) await primary.start();
    else await replica.frozenDuring(() => startTwice(primary, interlude));
    return await commonWrites([primary, replica]);
  } catch (error) {
    throw new Error(`${command.at(-1)}: ${error}\n--- primary\n${primary.log}--- replica\n${replica.log}`);
  } finally {
    await Promise.all([primary.remove(), replica.remove()]);
  }
}

async function startTwice(primary: Node, interlude: Interlude): Promise<void> {
  if (interlude === 'a start with appendonly') primary.appendsOnly = true;
  await primary.start();
  if (interlude === 'a rewrite') await primary.send('BGREWRITEAOF');
  await primary.settleAof();
  await primary.kill();
  await primary.start();
}

async function takeWrites({ replica: { link }, failover }: Row, primary: Node, replica: Node): Promise<void> {
  const [first, second] = failover ? [replica, primary] : [primary, replica];
  await first.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await second.send('CLUSTER', 'MEET', '127.0.0.1', first.port, first.bus);
  await until(
    'the meeting',
    () => second.try('CLUSTER', 'REPLICATE', first.id),
    (reply) => reply === 'OK',
  );
  await second.shows('master_link_status', 'up');
  await knowsReplica(first);
  await write(first, 1, true);
  if (failover) {
    await cutOff(first);
    await first.send('SET', 'lost', 'x'.repeat(10_000));
    if (link === 'cut off early') await cutOff(primary);
    await primary.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
    await knowsReplica(primary);
    await first.send('ACL', 'SETUSER', 'default', '+@all');
    if (link !== 'cut off early') await replica.shows('master_link_status', 'up');
  } else if (link === 'cut off early') {
    await cutOff(primary);
  }
  await replica.ageFiles();
  await write(primary, 2, link !== 'cut off early');
  await primary.ageFiles();
  await write(primary, 3, link !== 'cut off early');
  if (link === 'cut off late') await cutOff(primary);
  await write(primary, 4, link === 'in sync');
  for (const node of [primary, replica]) await node.send('CLUSTER', 'SAVECONFIG');
}

async function knowsReplica(primary: Node): Promise<void> {
  await until(
    'a known replica',
    () => primary.send('CLUSTER', 'NODES'),
    (nodes) => String(nodes).includes(`slave ${primary.id}`),
  );
  await primary.shows('cluster_state', 'ok');
}

/** The node refuses replicas until it restarts. */
async function cutOff(primary: Node): Promise<void> {
  await primary.send('ACL', 'SETUSER', 'default', '-psync', '-sync');
  await primary.send('CLIENT', 'KILL', 'TYPE', 'replica');
}

async function write(primary: Node, number: number, isReplicated: boolean): Promise<void> {
  await primary.send('SET', `{write}${number}`, number);
  if (isReplicated) await primary.send('WAIT', 1, 0);
}

/** Waits until one node has synchronized with the other. */
async function commonWrites(nodes: readonly Node[]): Promise<number[]> {
  await until(
    'a sync',
    () => Promise.all(nodes.map((node) => node.field('master_link_status'))),
    (links) => links.includes('up'),
  );
  const keysOf = async (node: Node) => ((await node.send('KEYS', '{write}*')) as string[]).sort();
  const [keys] = await until(
    'equal copies',
    () => Promise.all(nodes.map(keysOf)),
    ([a, b]) => `${a}` === `${b}`,
  );
  return keys!.map((key) => Number(key.at(-1)));
}
