/**
 * The end of a walk (walk.ts): all faults stop, and the nodes must recover, agree, and leave their final
 * state on disk.
 */
import { addExpiringKeys } from '../expiring-stop.js';
import { assertSameState, readKeys } from '../state.js';
import { VOLATILE_PREFIX } from './clients.js';
import type { Node } from './node.js';
import { guaranteeEverything } from './operator.js';
import { waitForAof } from './probes.js';
import { eventually, Finding } from './process.js';
import type { Walk } from './walk.js';

/** More full syncs than this without any fault mean that the replica is in a resync loop. */
const MAX_FULL_SYNCS = 6;

const NO_LIMITS = {
  'client-output-buffer-limit': 'normal 0 0 0 replica 0 0 0',
  'min-replicas-to-write': 0,
  'rdb-key-save-delay': 0,
};

const summary = ({ name, info }: Node): string =>
  `${name} (${Object.entries(info)
    .filter(([field]) =>
      /^(loading|master_link_status|slave\d)$|_(in_progress|scheduled|status)$/.test(field),
    )
    .filter(([, value]) => value !== '0' && value !== 'ok')
    .map((field) => field.join(':'))
    .join(' ')})`;

/** Polls while doing what an operator would: restarting nodes, and repeating saves and rewrites that have failed. */
function waitUntil(walk: Walk, what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
  const describe = (): string => `${what}: ${walk.nodes.map(summary).join(', ')} ${walk.writer.refusal}`;
  return eventually(describe, walk.settings.patienceMs, async () => {
    await walk.recover();
    for (const node of walk.nodes) {
      if (!(await node.observe())) return false;
      const { info } = node;
      await walk.repairLink(node);
      if (info.rdb_bgsave_in_progress === '1' || info.aof_rewrite_in_progress === '1') continue;
      if (info.rdb_last_bgsave_status === 'err') await walk.command(node, 'BGSAVE');
      else if (info.aof_last_bgrewrite_status === 'err') await walk.command(node, 'BGREWRITEAOF');
    }
    return holds();
  });
}

async function configureAll(walk: Walk, parameters: Record<string, string | number>): Promise<void> {
  await waitUntil(walk, 'CONFIG SET is refused', async () => {
    for (const node of walk.nodes) {
      for (const [name, value] of Object.entries(parameters)) {
        if ((await node.configure(name, value)) !== 'OK') return false;
      }
    }
    return true;
  });
}

const offsetOf = ({ info }: Node): number => Number(info.slave_repl_offset ?? info.master_repl_offset);

const allLinked = ({ nodes, primary }: Walk): boolean =>
  nodes.every(
    (node) =>
      node === primary ||
      (node.info.master_link_status === 'up' && node.info.master_replid === primary.info.master_replid),
  );

/** Every replica must receive a write that was made after its link came up. */
async function waitForReplicas(walk: Walk, underLoad: boolean): Promise<void> {
  const fullSyncs = (): number => walk.nodes.reduce((sum, { info }) => sum + Number(info.sync_full), 0);
  const limit = fullSyncs() + MAX_FULL_SYNCS * (walk.nodes.length - 1);
  let goal: number | undefined;
  await waitUntil(walk, 'the replicas do not catch up', async () => {
    if (underLoad) walk.writer.resume();
    if (fullSyncs() > limit)
      throw new Finding(`full syncs repeat without a fault: ${walk.nodes.map(summary)}`);
    if (!allLinked(walk)) {
      goal = undefined;
      return false;
    }
    if (goal !== undefined) return walk.nodes.every((node) => offsetOf(node) >= goal!);
    if ((await walk.writer.confirm('PING')) && (await walk.primary.observe())) goal = offsetOf(walk.primary);
    return false;
  });
}

export function checkEvictions(walk: Walk): void {
  const evicting = walk.nodes.find(({ info }) => Number(info.evicted_keys) > 0);
  if (walk.exact && evicting !== undefined)
    throw new Finding(
      `${evicting.name} evicted ${evicting.info.evicted_keys} keys of a data set far below maxmemory`,
    );
}

async function compareReplicas(walk: Walk): Promise<void> {
  const read = (node: Node) => readKeys([node.process], (key) => !key.startsWith(VOLATILE_PREFIX));
  const expected = await read(walk.primary);
  for (const node of walk.nodes) {
    if (node !== walk.primary)
      assertSameState(`${node.name} differs from its primary`, expected, await read(node));
  }
}

async function shutDown(walk: Walk, node: Node): Promise<void> {
  const { process } = node;
  await addExpiringKeys(process, VOLATILE_PREFIX);
  process.signal('SIGTERM');
  await eventually(
    () => `${node.name} does not shut down: ${process.lastWarnings}`,
    walk.settings.patienceMs,
    () => !process.alive,
  );
  if (process.ending !== 0 || process.defect !== undefined)
    throw new Finding(
      `${node.name} ended with ${process.ending} on SIGTERM: ${process.defect ?? process.lastWarnings}`,
    );
  guaranteeEverything(walk, node);
  await walk.checkFilesAfterExit(node, 'the final shutdown', walk.random.chance(0.5), walk.random);
}

export async function settle(walk: Walk): Promise<void> {
  const { writer, nodes } = walk;
  walk.trace('all faults end');
  walk.endFaults();
  await walk.backgroundTasksEnded();
  await configureAll(walk, { ...NO_LIMITS, ...(!walk.exact && { maxmemory: 0 }) });
  checkEvictions(walk);
  await waitUntil(walk, 'writes stay refused', async () => (await writer.confirm('PING')) !== undefined);
  await waitForReplicas(walk, true);

  // Raise the timeouts, so that a slow machine does not cause another sync from here on.
  await writer.pause();
  await configureAll(walk, {
    'repl-timeout': 3600,
    'key-load-delay': 0,
    'auto-aof-rewrite-min-size': '64mb',
  });
  await waitForReplicas(walk, false);
  await waitUntil(walk, 'an AOF stays incomplete', () =>
    nodes.every(
      ({ hasAof, aofComplete, info }) => !hasAof || (aofComplete && info.aof_last_write_status === 'ok'),
    ),
  );
  const { primary } = walk;
  if (primary.hasAof && primary.parameters.appendfsync !== 'no')
    await waitUntil(walk, 'a write is never synced', () => waitForAof(walk, 1, 0, 2500));
  await waitForReplicas(walk, false);
  await waitUntil(walk, 'a rewrite does not end', () =>
    nodes.every(({ info }) => info.aof_rewrite_in_progress === '0' && info.aof_rewrite_scheduled === '0'),
  );

  await walk.attachWriter('at the end', writer.head);
  await compareReplicas(walk);
  // A primary waits for its replicas when it shuts down, so stop it last.
  for (const node of [...nodes.filter((node) => node !== primary), primary]) await shutDown(walk, node);
}
