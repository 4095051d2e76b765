/** Refuses to start on a directory that would harm the group or its data. Each function throws ServerError. */

import { ServerError } from '../base/server-error.js';
import type { Config } from '../config/config.js';
import { groupFileName } from '../config/group.js';
import { NodesFileError } from '../node/nodes-file.js';
import type { Found, GroupFiles } from './files.js';
import type { Member } from './member.js';
import { isWitness } from './roster.js';
import type { GroupSettings } from './world.js';

export function openFiles(files: GroupFiles): Found {
  try {
    return files.open();
  } catch (error) {
    if (!(error instanceof NodesFileError)) throw error;
    throw new ServerError(
      'ERR_KVASIR_CONFIG',
      `Each node of a group needs a dir of its own. ${error.message}`,
    );
  }
}

/** A copied directory would take the seat of its original, and lead its clients to that group. */
export function checkName(config: Config, stored: string | null): void {
  const name = config.str('failover-group');
  if (stored === null || stored === name) return;
  const file = groupFileName(config);
  throw new ServerError(
    'ERR_KVASIR_CONFIG',
    `This directory belongs to the group ${stored}, not ${name}. To start a new group from a copy of its data, remove ` +
      `${file} and ${file}.controller. To rename the group, stop all its nodes and change the name in each ${file}.`,
  );
}

export function checkKind(member: Member | null, settings: GroupSettings): void {
  const store = member?.node.store;
  if (store?.myself === undefined || isWitness(store.state, store.myself) === settings.isWitness) return;
  const kind = settings.isWitness ? 'a data node' : 'a witness';
  throw new ServerError(
    'ERR_KVASIR_CONFIG',
    `This directory belongs to ${kind}. To change failover-witness, start with an empty directory.`,
  );
}
