/** Whether every shard of a group or cluster has a current backup. A node knows only of its own. */
import { type Fields, parseInfo } from '../../base/info-text.js';
import { NodeError } from '../errors.js';
import type { ComparedNode } from './differences.js';
import type { SettingFindings } from './settings.js';

/** A new primary has this long to store its first copy. */
const STARTING_SECONDS = 60;

export interface BackupNode extends ComparedNode {
  /** A primary that has slots. */
  readonly shouldWrite: boolean;
}

const isConfigured = (info: Fields | null): boolean => (info?.backup_state ?? 'off') !== 'off';

/** Finds nothing in a deployment in which no node has `backup-to`. */
export async function checkBackups(nodes: readonly BackupNode[]): Promise<SettingFindings> {
  const errors: string[] = [];
  const warnings: string[] = [];
  const infos = await Promise.all(nodes.map(readBackupInfo));
  if (!infos.some(isConfigured)) return { errors, warnings };
  for (const [i, { name, shouldWrite }] of nodes.entries()) {
    const info = infos[i];
    if (info?.backup_warning) warnings.push(`${name}: ${info.backup_warning}`);
    if (info?.backup_conflict) errors.push(`The backup of ${name} is ambiguous. ${info.backup_conflict}`);
    if (!shouldWrite || info?.backup_state === 'ok') continue;
    if (!info) warnings.push(`The backup of ${name} was not checked, because INFO failed.`);
    else if (
      info.backup_state === 'standby' ||
      (info.backup_state === 'starting' && Number(info.backup_age_seconds ?? 0) < STARTING_SECONDS)
    )
      warnings.push(`${name} has not stored its first backup yet.`);
    else errors.push(`${name} has no current backup: ${describeProblem(info)}`);
  }
  return { errors, warnings };
}

function describeProblem(info: Fields): string {
  if (!isConfigured(info)) return 'it lacks backup-to, which other nodes have';
  return info.backup_state === 'failing'
    ? info.backup_last_error!
    : `the last ${info.backup_age_seconds} s are not stored`;
}

async function readBackupInfo({ connection }: BackupNode): Promise<Fields | null> {
  try {
    const reply = await connection.request(['INFO', 'backup']);
    return typeof reply === 'string' ? parseInfo(reply) : null;
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    return null;
  }
}
