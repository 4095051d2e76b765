/**
 * A server outside a group may change the data in a member's directory. Back in the group they would pass for a copy of its
 * own, and one side's writes would be overwritten. So such a start ends the membership, and the node returns as a newcomer.
 */
import { existsSync, readFileSync, renameSync } from 'node:fs';
import { dirname } from 'node:path';
import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { syncDirectory } from '../base/sync-directory.js';
import type { Config } from '../config/config.js';
import { joinPath } from '../config/directory.js';
import { groupFileName } from '../config/group.js';
import type { NativeServer } from '../native/addon.js';

const SUFFIX = '.left';

export function endMembership(config: Config, native: NativeServer, log: Log): void {
  if (config.directory.scratch !== null) return;
  const name = groupFileName(config);
  const path = joinPath(config.directory.path, name);
  if (!existsSync(toPath(path))) return;
  try {
    const files = [`${path}.controller`, path].filter((file) => existsSync(toPath(file)));
    const text = readFileSync(toPath(path), 'latin1');
    const isMember = text === '' ? files.length > 1 : text.startsWith('node ');
    // A member that runs in the same directory keeps its files.
    if (!isMember || native.cluster.lockFile(path) === 'busy') return;
    for (const file of files) renameSync(toPath(file), toPath(file + SUFFIX));
    syncDirectory(toPath(dirname(path)));
    log.warning(
      `This directory was that of a group's member, but failover-group is not set, so ${name} and ${name}.controller now end in ` +
        `${SUFFIX}. If no client writes here, stop the server and rename them back to return as that member.`,
    );
  } catch (error) {
    log.warning(
      `Could not rename ${name}: ${strerror(error)}. Remove it before this node returns to a group.`,
    );
  }
}
