/** Actions that request or check a durability guarantee in the middle of a walk (walk.ts). */
import { RespError } from '../../support/resp-client.js';
import { type Action, needsReplica } from './action.js';
import { checkImage, imageAfterPowerLoss, loadJournal } from './files.js';
import { type Entry, includes, POSITION_KEY } from './history.js';
import type { Node } from './node.js';
import { Finding } from './process.js';
import type { Walk } from './walk.js';

/** Timeouts to pick from. The longest leaves time for the next fsync of `appendfsync everysec`. */
const WAIT_TIMES_MS = [20, 200, 1200];

const replicasOf = (walk: Walk): Node[] => walk.nodes.filter((node) => node !== walk.primary);

/**
 * Whether the primary gives its next write a replication offset. Valkey does not before it has a backlog, and
 * then counts every replica that is online for that write, even one that has no AOF or is still loading.
 */
async function tracksWrites(primary: Node): Promise<boolean> {
  return primary.kind === 'kvasir' || ((await primary.observe()) && primary.info.repl_backlog_active === '1');
}

/**
 * Sends WAITAOF and checks its reply against the disk. The writer stays paused, so that no later fsync hides
 * a false confirmation.
 */
export async function waitForAof(
  walk: Walk,
  local: number,
  replicas: number,
  timeoutMs: number,
): Promise<boolean> {
  const { primary, writer } = walk;
  await writer.pause();
  const countsReplicas = await tracksWrites(primary);
  const withAof = walk.nodes.filter((node) => node.hasAof && node.aofComplete);
  const saving = walk.nodes.filter((node) => node.parameters.save !== '');
  const confirmed = await writer.confirm('WAITAOF', local, replicas, timeoutMs);
  walk.traceReply(primary, ['WAITAOF', local, replicas, timeoutMs], confirmed?.reply);
  if (confirmed === undefined) return false;
  const { entry } = confirmed;
  const [onPrimary, counted] = confirmed.reply as [number, number];
  const onReplicas = countsReplicas ? counted : 0;
  const imageOf = (node: Node) => ({ node, image: imageAfterPowerLoss(walk, node) });
  /** A node with save points and without an AOF is counted for its journal, which turning them off deletes. */
  const isInJournal = async ({ node, image }: ReturnType<typeof imageOf>) => {
    if (withAof.includes(node) && node.hasAof) return false;
    if (includes(await loadJournal(walk, image, entry), entry)) return true;
    return saving.includes(node) && node.parameters.save === '';
  };
  const own = onPrimary === 1 && primary.kind === 'kvasir' ? imageOf(primary) : undefined;
  const copies = (onReplicas > 0 ? replicasOf(walk) : []).map((node) =>
    node.kind === 'kvasir' ? imageOf(node) : undefined,
  );
  if (onPrimary === 1 && !(own && (await isInJournal(own)))) {
    primary.guarantees.aofAfterCrash = primary.guarantees.aofAfterPowerLoss = entry;
    if (own) own.image.promised.AOF = entry;
  }
  if (own) await checkImage(walk, own.image);
  let holders = 0;
  for (const copy of copies) {
    const isJournalled = copy === undefined || (await isInJournal(copy));
    const inAof = copy && (await checkImage(walk, copy.image));
    if (isJournalled || includes(inAof, entry)) holders++;
  }
  if (holders < onReplicas)
    throw new Finding(
      `lost write: WAITAOF counted ${onReplicas} replicas for write ${entry.id}, ${holders} have it on disk`,
    );
  return onPrimary >= local && onReplicas >= replicas;
}

/** Whether the node has the write or may have had it, for example before it began another full sync. */
async function mayHaveReceived(node: Node, entry: Entry): Promise<boolean> {
  if ((await node.process.send('SELECT', entry.operation.db)) !== 'OK') return true;
  const position = await node.process.send('GET', POSITION_KEY);
  if (position === `${entry.id}` || position instanceof RespError) return true;
  return !(await node.observe()) || node.info.master_link_status !== 'up';
}

export const PROBES: readonly Action[] = [
  {
    name: 'inspect the disk',
    weight: 0.5,
    target: 'kvasir',
    async run(walk, node) {
      const image = imageAfterPowerLoss(walk, node);
      await walk.writer.pause();
      await checkImage(walk, image);
    },
  },
  {
    name: 'WAITAOF',
    target: 'primary',
    run(walk, primary, random) {
      const local = primary.hasAof && random.chance(0.7) ? 1 : 0;
      const replicas = walk.nodes.length > 1 && (local === 0 || random.chance(0.3)) ? 1 : 0;
      return waitForAof(walk, local, replicas, random.pick(WAIT_TIMES_MS));
    },
  },
  {
    name: 'WAIT',
    target: 'primary',
    needs: (plan) => needsReplica(plan) && plan.memory !== 'tight',
    async run(walk, primary, random) {
      await walk.writer.pause();
      if (!(await tracksWrites(primary))) return;
      const confirmed = await walk.writer.confirm(
        'WAIT',
        random.int(1, walk.nodes.length - 1),
        random.int(10, 300),
      );
      walk.traceReply(primary, ['WAIT'], confirmed?.reply);
      if (confirmed === undefined || confirmed.reply === 0) return;
      const { entry, reply } = confirmed;
      const holders = (
        await Promise.all(replicasOf(walk).map((node) => mayHaveReceived(node, entry)))
      ).filter(Boolean);
      if (holders.length < Number(reply))
        throw new Finding(
          `lost write: WAIT counted ${reply} replicas for write ${entry.id}, ${holders.length} have it`,
        );
    },
  },
];
