/** `kvasir cluster backup`: an RDB file of each primary, and nodes.json. Names and fields are valkey-cli's. */
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Address } from '../../client/address.js';
import { formatSlots } from '../../client/cluster/node-state.js';
import { ClusterView, type Member, reopen } from '../../client/cluster/view.js';
import { readWholeLayout } from '../../client/cluster/whole-databases.js';
import { Connection } from '../../client/connection.js';
import { ToolError } from '../../client/errors.js';
import { downloadRdb } from '../../client/rdb-download.js';
import { readText } from '../read-text.js';
import { type FileContent, writeFiles } from '../write-files.js';
import { showFindings } from './command-check.js';
import type { Context } from './context.js';

const INDEX = 'nodes.json';

/**
 * Returns false if the cluster has errors. It is saved anyway, because the operator may want a backup before
 * a repair, but it never replaces an earlier backup.
 */
export function runBackup(context: Context, seed: Address, given: string): Promise<boolean> {
  const { report, access } = context;
  return ClusterView.use(seed, access, async (view) => {
    const errors = showFindings(context, view).errors.length;
    const stamp = new Date().toISOString().replace(/[-:.]/g, '');
    const directory =
      errors > 0 && existsSync(join(given, INDEX)) ? join(given, `incomplete-${stamp}`) : given;
    if (directory !== given)
      report.warning(`The earlier backup in ${given} is kept. This one goes to ${directory}`);
    mkdirSync(directory, { recursive: true });
    const snapshots = view.primaries.map((primary): FileContent => {
      const { name, address, id } = primary;
      const file = `valkey-node-${address.host}-${address.port}-${id}.rdb`.replaceAll('/', '_');
      report.step(`Saving ${name} to ${file}`);
      const open = () => reopen(primary, (at) => Connection.open(at, access));
      return [join(directory, file), downloadRdb(open)];
    });
    const kept = foreignIndex(view, join(directory, INDEX));
    const keptFile = join(directory, `nodes-${stamp}.json`);
    const layout = await readWholeLayout(view.members);
    const whole = layout && { first_whole_database: layout.firstWhole };
    const nodes = JSON.stringify(
      view.members.map((member) => ({ ...describeNode(member, errors), ...whole })),
      null,
      2,
    );
    const indexes: FileContent[] = [[join(directory, INDEX), `${nodes}\n`]];
    if (kept !== null) indexes.unshift([keptFile, kept]);
    await writeFiles([...snapshots, ...indexes], async () => {
      // The primaries are saved at different times, so a slot that moved meanwhile may be in no snapshot.
      if (slotLayout(view) !== (await ClusterView.use(seed, access, async (now) => slotLayout(now)))) {
        throw new ToolError('Backup discarded: slots moved while it was taken. Try again.');
      }
    });
    if (kept !== null)
      report.warning(
        `${directory} held a backup of another cluster. To restore that, rename ${keptFile} to ${INDEX}.`,
      );
    if (errors === 0) report.ok(`Backup written to ${directory}`);
    else report.error(`The backup in ${directory} may lack keys, because the cluster has errors.`);
    return errors === 0;
  });
}

/**
 * The text of an index that names none of this cluster's nodes, or null. After a cluster was lost and created anew, it
 * belongs to the only copy of the old data.
 */
function foreignIndex({ members, absent }: ClusterView, file: string): string | null {
  if (!existsSync(file)) return null;
  const text = readText(file);
  return [...members, ...absent].some(({ id }) => text.includes(id)) ? null : text;
}

function slotLayout({ primaries }: ClusterView): string {
  return primaries
    .map(({ id, slots, migrating }) => `${id} ${formatSlots(slots)} [${[...migrating.keys()]}]`)
    .sort()
    .join();
}

function describeNode(member: Member, errors: number): object {
  const { id, address, primaryId, slots, replica, epoch, migrating, importing } = member;
  return {
    name: id,
    host: address.host,
    port: address.port,
    replicate: primaryId,
    slots: slots.ranges(),
    slots_count: slots.count,
    flags: replica ? 'slave' : 'master',
    current_epoch: epoch,
    ...(errors > 0 && { cluster_errors: errors }),
    ...(migrating.size > 0 && { migrating: Object.fromEntries(migrating) }),
    ...(importing.size > 0 && { importing: Object.fromEntries(importing) }),
  };
}
