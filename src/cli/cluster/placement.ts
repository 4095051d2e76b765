/** Where the nodes run, and whether replicas would be safer with other primaries: `check` and its --repair-placement. */

import { counted } from '../../base/counted.js';
import { readController } from '../../client/cluster/controller.js';
import { describeExposures } from '../../client/cluster/exposures.js';
import { peerAddress } from '../../client/cluster/peer-address.js';
import type { ClusterView, Member } from '../../client/cluster/view.js';
import { ToolError } from '../../client/errors.js';
import { readSetting } from '../../client/info.js';
import { domainOf, type Site } from '../../controller/metadata/domains.js';
import type { Context } from './context.js';
import { improvePlaces, type Sites } from './plan-replicas.js';
import { waitForDurability, waitForReplicas, waitForSync } from './waiting.js';

/** Automatic replica migration may undo a move while a shard has no replica. The move is then repeated. */
const MAX_PASSES = 3;

interface NodeSites extends Sites<Member> {
  readonly siteOf: (node: Member) => Site;
}

export interface Move {
  readonly replica: Member;
  readonly from: Member;
  readonly to: Member;
}

/**
 * A node's host is its `machine-name`. Without one it is its peer address, because all nodes may be behind one load balancer.
 * @param peers as for peerAddress()
 * @throws NodeError
 */
export async function readSites(nodes: readonly Member[], peers: readonly Member[] = []): Promise<NodeSites> {
  const sites = new Map<string, Site>();
  const read = async (node: Member): Promise<void> => {
    const zone = (await readSetting(node.connection, 'availability-zone')) ?? '';
    const machine =
      (await readSetting(node.connection, 'machine-name')) || (await peerAddress(node, peers)).host;
    sites.set(node.id, { zone, machine });
  };
  await Promise.all(nodes.map(read));
  const siteOf = ({ id }: Member) => sites.get(id)!;
  const zones = new Map([...sites.values()].map((site) => [domainOf(site, 'machine'), site.zone]));
  return { siteOf, hostOf: (node) => domainOf(siteOf(node), 'machine'), zoneOf: (host) => zones.get(host)! };
}

/** The moves that spread the shards best. Each shard keeps its number of replicas. */
function planMoves(view: ClusterView, { hostOf, zoneOf }: Sites<Member>): Move[] {
  const { primaries } = view;
  const replicas = primaries.flatMap(({ id }) => view.replicasOf(id));
  const present = replicas.map(({ primaryId }) => primaries.findIndex(({ id }) => id === primaryId));
  const better = improvePlaces(primaries.map(hostOf), replicas.map(hostOf), zoneOf, present);
  const left = replicas
    .map((replica, i) => ({ replica, from: primaries[present[i]!]!, to: primaries[better[i]!]! }))
    .filter(({ from, to }) => from !== to);
  // A shard gets its new replica before it gives one up, except the first of a cycle. Let that be one whose replica is of
  // least use.
  const isBeside = ({ replica, from }: Move): number => Number(hostOf(replica) === hostOf(from));
  left.sort((a, b) => isBeside(b) - isBeside(a));
  const ordered: Move[] = [];
  while (left.length > 0) {
    const next = left.findIndex(({ from }) => from === ordered.at(-1)?.to);
    ordered.push(...left.splice(Math.max(next, 0), 1));
  }
  return ordered;
}

/** The primaries that have slots and no replica, not even one that is down. */
export function unreplicated({ absent, members, primaries }: ClusterView): Member[] {
  const followed = new Set([...members, ...absent].map(({ primaryId }) => primaryId));
  return primaries.filter(({ id, slots }) => slots.count > 0 && !followed.has(id));
}

/** Warns of missing replicas, and of those that would fail with their primary, unless all nodes would. Returns the moves that help. */
export async function showPlacement({ report }: Context, view: ClusterView): Promise<Move[]> {
  const { members } = view;
  if (!members.some(({ replica }) => replica)) return [];
  for (const { name } of unreplicated(view)) report.warning(`${name} has no replica.`);
  const sites = await readSites(members, members);
  const levels = { host: sites.hostOf, zone: (node: Member) => sites.zoneOf(sites.hostOf(node)) };
  for (const primary of view.primaries) {
    for (const replica of view.replicasOf(primary.id)) {
      const [level] =
        Object.entries(levels).find(
          ([, of]) =>
            of(replica) !== '' &&
            of(replica) === of(primary) &&
            members.some((node) => of(node) !== of(primary)),
        ) ?? [];
      if (level !== undefined)
        report.warning(
          `${replica.name} is ${level === 'host' ? 'on' : 'in'} the same ${level} as its primary ${primary.name}.`,
        );
    }
  }
  const moves = planMoves(view, sites);
  if (moves.length > 0)
    report.warning(
      `Moving ${counted(moves.length, 'replica')} would spread the shards better. Run "kvasir cluster check --repair-placement".`,
    );
  return moves;
}

/** Returns false if a durable cluster would not survive a loss that it could. `moves` are those of showPlacement(). */
export async function showExposures(
  { report }: Context,
  view: ClusterView,
  moves: readonly Move[],
): Promise<boolean> {
  const { members } = view;
  const controller = view.absent.length === 0 ? await readController(members) : null;
  if (controller === null) return true;
  const { siteOf } = await readSites(members, members);
  const shards = view.primaries
    .filter((primary) => primary.slots.count > 0 && moves.some(({ to }) => to === primary))
    .map((primary) => ({
      name: `the shard of ${primary.name}`,
      copies: [primary, ...view.replicasOf(primary.id)].map(siteOf),
      remedy: 'Run "kvasir cluster check --repair-placement".',
    }));
  const voters = members.filter(({ id }) => controller.voters.includes(id)).map(siteOf);
  const { errors, warnings } = describeExposures({ all: members.map(siteOf), voters, shards });
  for (const text of warnings) report.warning(text);
  for (const text of errors) report.error(text);
  return errors.length === 0;
}

/** Moves one replica at a time, and waits for its sync. @throws ToolError */
export async function repairPlacement(
  context: Context,
  view: ClusterView,
  moves: readonly Move[],
): Promise<void> {
  await requireWritable(view, moves);
  if (context.dryRun) {
    for (const move of moves) context.report.step(describe(move));
    return;
  }
  for (let pass = 0; ; pass++) {
    const now = await view.refresh();
    const left = moves.filter(({ replica, to }) => now.member(replica.id).primaryId !== to.id);
    if (left.length === 0) return context.report.ok('The shards are spread as well as their nodes allow.');
    if (pass === MAX_PASSES)
      throw new ToolError(`${left[0]!.replica.name} keeps changing its primary. Run "kvasir cluster check".`);
    for (const move of left) await applyMove(context, view, move);
  }
}

const describe = ({ replica, to }: Move): string => `${replica.name} becomes a replica of ${to.name}`;

/** @throws ToolError */
export async function applyMove(context: Context, view: ClusterView, move: Move): Promise<void> {
  const { replica, to } = move;
  if (context.dryRun) return context.report.step(describe(move));
  if (!(await waitForSync(context, view)))
    throw new ToolError('Timed out waiting for all replicas to be in sync. Run "kvasir cluster check".');
  const now = await view.refresh();
  if (!now.member(replica.id).replica || now.member(to.id).replica)
    throw new ToolError('A failover has changed the roles. Run this command again.');
  context.report.step(describe(move));
  await replica.connection.ask(['CLUSTER', 'REPLICATE', to.id]);
  const isDone =
    (await waitForReplicas(context, view, [{ replica: replica.id, primary: to.id }])) &&
    (await waitForSync(context, view)) &&
    (await waitForDurability(context, view));
  if (!isDone)
    throw new ToolError(
      `Timed out waiting for ${replica.name} to synchronize with ${to.name}. A shard may lack a replica: run "kvasir cluster check".`,
    );
}

/** @throws ToolError if a shard would refuse writes while it lacks a replica */
async function requireWritable(view: ClusterView, moves: readonly Move[]): Promise<void> {
  const counts = new Map(view.primaries.map((primary) => [primary, view.replicasOf(primary.id).length]));
  for (const { from, to } of moves) {
    counts.set(from, counts.get(from)! - 1).set(to, counts.get(to)! + 1);
    if (counts.get(from)! < Number(await readSetting(from.connection, 'min-replicas-to-write')))
      throw new ToolError(
        `Nothing was changed: ${from.name} would refuse writes meanwhile. Lower min-replicas-to-write, or add a replica first.`,
      );
  }
}
