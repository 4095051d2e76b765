/**
 * A standalone server may change the data in the directory of a group's member or a durable cluster's node. On the node's
 * return they would pass for its copy of the shard, and could overwrite the real one. Such a start prevents that.
 */
import { existsSync, readFileSync, renameSync } from 'node:fs';
import { dirname } from 'node:path';
import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { syncDirectory } from '../base/sync-directory.js';
import { readTextFile, replaceTextFile } from '../base/text-file.js';
import type { Config } from '../config/config.js';
import { joinPath } from '../config/directory.js';
import { groupFileName } from '../config/group.js';
import type { NativeServer } from '../native/addon.js';
import { durabilityVariable, OTHER_SHARD, USED_STANDALONE } from '../node/durability.js';
import { lockPathOf } from '../node/nodes-file.js';

const SUFFIX = '.left';

export function disownData(config: Config, native: NativeServer, log: Log): void {
  if (config.directory.scratch !== null) return;
  endMembership(config, native, log);
  markIncomplete(config, native, log);
}

/** Overwrites the variable of nodes.conf that says that the files have every write (node/durability.ts). */
function markIncomplete(config: Config, native: NativeServer, log: Log): void {
  const name = config.str('cluster-config-file');
  const path = joinPath(config.directory.path, name);
  if (!existsSync(toPath(`${path}.controller`)) || !existsSync(toPath(path))) return;
  const advice = `Put "${durabilityVariable(USED_STANDALONE).trim()}" at the end of the "vars" line of ${name} before this node returns to its cluster.`;
  try {
    const text = readTextFile(path);
    const marked = text.replace(/^vars .*/m, (line) =>
      line.includes(durabilityVariable(OTHER_SHARD))
        ? line
        : line.replace(/ durability \S+/, '') + durabilityVariable(USED_STANDALONE),
    );
    if (marked === text || native.cluster.lockFile(lockPathOf(path)) === 'busy') return;
    const failure = replaceTextFile(path, marked, { temporary: `${path}.tmp` });
    log.warning(
      failure === null
        ? "This directory is that of a durable cluster's node, but cluster-enabled is not set. The cluster will prefer any other complete copy to its data."
        : `Could not ${failure.step} ${name}: ${failure.reason}. ${advice}`,
    );
  } catch (error) {
    log.warning(`Could not read ${name}: ${strerror(error)}. ${advice}`);
  }
}

/** The node returns to its group as a newcomer. */
function endMembership(config: Config, native: NativeServer, log: Log): void {
  const name = groupFileName(config);
  const path = joinPath(config.directory.path, name);
  if (!existsSync(toPath(path))) return;
  try {
    const files = [`${path}.controller`, path].filter((file) => existsSync(toPath(file)));
    const text = readFileSync(toPath(path), 'latin1');
    const isMember = text === '' ? files.length > 1 : text.startsWith('node ');
    // A member that runs in the same directory keeps its files.
    if (!isMember || native.cluster.lockFile(lockPathOf(path)) === 'busy') return;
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
