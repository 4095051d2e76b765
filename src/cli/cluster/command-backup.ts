/** `kvasir cluster backup`: an RDB file of each primary, and nodes.json. Names and fields are valkey-cli's. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Address } from '../../client/address.js';
import { ToolError } from '../../client/errors.js';
import { formatSlots } from '../../client/node-state.js';
import { ClusterView, type Member } from '../../client/view.js';
import { downloadRdb } from '../rdb-download.js';
import { type FileContent, writeFiles } from '../write-files.js';
import { showFindings } from './command-check.js';
import type { Context } from './context.js';

/**
 * Returns false if the cluster has errors. It is saved anyway, because the operator may want a backup before
 * a repair.
 */
export function runBackup(context: Context, seed: Address, directory: string): Promise<boolean> {
  const { report, access } = context;
  return ClusterView.use(seed, access, async (view) => {
    const errors = showFindings(context, view).errors.length;
    mkdirSync(directory, { recursive: true });
    const snapshots = view.primaries.map(({ name, address, id }): FileContent => {
      const file = `valkey-node-${address.host}-${address.port}-${id}.rdb`.replaceAll('/', '_');
      report.step(`Saving ${name} to ${file}`);
      return [join(directory, file), downloadRdb(address, access)];
    });
    const nodes = JSON.stringify(
      view.members.map((member) => describeNode(member, errors)),
      null,
      2,
    );
    await writeFiles([...snapshots, [join(directory, 'nodes.json'), `${nodes}\n`]], async () => {
      // The primaries are saved at different times, so a slot that moved meanwhile may be in no snapshot.
      if (slotLayout(view) !== (await ClusterView.use(seed, access, async (now) => slotLayout(now)))) {
        throw new ToolError('Backup discarded: slots moved while it was taken. Try again.');
      }
    });
    if (errors === 0) report.ok(`Backup written to ${directory}`);
    else report.error(`The backup in ${directory} may lack keys, because the cluster has errors.`);
    return errors === 0;
  });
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
